apiVersion: v2
name: ringledger
description: A RocketMQ-compatible broker on a Raft-replicated commit log, with name servers and a web console
type: application
version: 0.8.0-dev
appVersion: 0.8.0-dev
keywords: [rocketmq, message-queue, raft]
