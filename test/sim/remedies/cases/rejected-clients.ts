/** Consumers and producers whose requests keep being rejected. */

import assert from 'node:assert/strict'
import { ResponseCode } from '@ringledger/protocol'
import { framed } from '../../../../packages/grpc/src/rocketmq/schema.ts'
import { GrpcCode } from '../../../../packages/grpc/src/rocketmq/status.ts'
import { APPLICATION } from '../../broker/settings.ts'
import { GrpcConsumer } from '../../clients/grpc-consumer.ts'
import { consumerHeartbeat } from '../../clients/push-consumer.ts'
import { Client } from '../../clients/script-client.ts'
import { CLUSTER } from '../../model/script.ts'
import { pullRequest } from '../../requests.ts'
import type { Advice } from '../advice.ts'
import { GROUP, TOPIC } from '../applications.ts'
import type { Case, Drill } from '../drill.ts'

/** Resolves with whether the broker has served the request. */
type Attempt = (drill: Drill) => Promise<boolean>

function pull(consumerGroup: string, sysFlag = 4): Attempt {
  return async ({ consumer, broker }) => {
    const request = pullRequest({
      consumerGroup,
      topic: TOPIC,
      maxMsgNums: 1,
      sysFlag,
      subVersion: 1,
    })
    const { code } = await consumer.client.ask(broker.address, request)
    return code === ResponseCode.SUCCESS
  }
}

const broadcast: Attempt = async (drill) => {
  const { client, clientId } = drill.consumer
  const subscriber = { group: 'Caches', topics: [TOPIC], broadcasts: true, subVersion: 1 }
  await client.ask(drill.broker.address, consumerHeartbeat(clientId, subscriber))
  return await pull('Caches', 0)(drill)
}

const receive: Attempt = async ({ consumer, broker }) => {
  const grpc = new GrpcConsumer(consumer.client.callAt(broker.address), 'Audit', 'Idle')
  const wanted = { queue: broker.name, batchSize: 1, invisibleMs: 30_000, pollMs: 1 }
  const { isServed, messages } = await grpc.receive(wanted)
  return isServed && messages.length === 0
}

function send(topic: string): Attempt {
  return async ({ producer, broker }) => (await producer.trySend(broker, { topic })) === ''
}

async function sendGrpc({ producer, broker }: Drill, client = producer.client): Promise<boolean> {
  const message = {
    topic: { name: TOPIC },
    systemProperties: { messageId: 'g' },
    body: Buffer.from('g'),
  }
  const request = framed('SendMessageRequest', { messages: [message] })
  const [response] = await client.call(broker.address, 'SendMessage', request, 'Response')
  return response?.status.code === GrpcCode.OK
}

async function provoke(
  drill: Drill,
  attempt: Attempt,
  problem: RegExp,
  pauseMs = 4_000,
): Promise<Advice> {
  for (let round = 0; round < 5; round++) {
    await drill.pass(pauseMs)
    assert.equal(await attempt(drill), false)
  }
  return await drill.advice(problem)
}

function grantCase(name: string, attempt: Attempt): Case {
  return {
    kind: 'producerRejected',
    name,
    layout: 'replicas=1',
    async run(drill) {
      const user = `-c ${CLUSTER} -s User:${APPLICATION.accessKey}`
      await drill.mqadmin(`createAcl ${user} -r Topic:${TOPIC} -a Sub -d Allow`)
      await drill.mqadmin(`deleteAcl ${user} -r Topic:*`)
      const onBoth = async () =>
        (await attempt(drill)) || (await drill.producer.trySend(drill.other)) === ''
      await drill.follow(await provoke(drill, onBoth, /Pub on Topic:Orders/), 'updateAcl -c')
      assert.ok(await attempt(drill))
      assert.deepEqual((await drill.cluster.doctor()).findings, [])
    },
  }
}

function remedied(
  commands: readonly string[],
  attempt: Attempt,
  problem: RegExp,
  remedy: string,
  pauseMs?: number,
): Pick<Case, 'layout' | 'run'> {
  return {
    layout: 'replicas=1',
    async run(drill) {
      for (const command of commands) await drill.mqadmin(command)
      const advice = await provoke(drill, attempt, problem, pauseMs)
      await drill.follow(advice, remedy)
      assert.ok(await attempt(drill))
    },
  }
}

export const CASES: readonly Case[] = [
  {
    kind: 'consumerRejected',
    name: 'broadcasting is allowed',
    ...remedied(
      [`updateSubGroup -c ${CLUSTER} -g Caches -d false`],
      broadcast,
      /Caches.*5 times in 16 s.*broadcast/,
      '-d true',
    ),
  },
  {
    kind: 'consumerRejected',
    name: "a gRPC consumer's consumer group is enabled",
    ...remedied(
      [`updateTopic -c ${CLUSTER} -t Idle`, `updateSubGroup -c ${CLUSTER} -g Audit -s false`],
      receive,
      /Audit/,
      '-s true',
    ),
  },
  {
    kind: 'consumerRejected',
    name: 'a missing consumer group is created',
    ...remedied(
      [
        `updateBrokerConfig -c ${CLUSTER} -k autoCreateSubscriptionGroup -v false`,
        `updateTopic -c ${CLUSTER} -t Idle`,
      ],
      receive,
      /Audit.*does not exist/,
      'updateSubGroup',
    ),
  },
  {
    kind: 'consumerRejected',
    name: 'a topic is made readable',
    layout: 'replicas=1',
    async run(drill) {
      await drill.mqadmin(`updateTopicPerm -b ${drill.broker.address} -t ${TOPIC} -p 2`)
      await drill.follow(await provoke(drill, pull(GROUP), /forbidden/), 'updateTopicPerm')
    },
  },
  {
    kind: 'consumerRejected',
    name: 'a broker group is made readable',
    layout: 'replicas=1',
    async run(drill) {
      await drill.restartAll({ brokerPermission: '2' })
      await drill.restartAll((await provoke(drill, pull(GROUP), /forbidden/)).settings)
    },
  },
  {
    kind: 'producerRejected',
    name: 'a missing topic is created',
    settings: { autoCreateTopicEnable: false },
    ...remedied([], send('Refunds'), /producer of Refunds/, 'updateTopic', 15_000),
  },
  grantCase('a user gets the permission to send', send(TOPIC)),
  grantCase('a user gets the permission to send with gRPC', sendGrpc),
  {
    kind: 'producerRejected',
    name: 'a gRPC producer gets the right secret key',
    layout: 'replicas=1',
    async run(drill) {
      const client = new Client(drill.cluster, 'mistyped', { ...APPLICATION, secretKey: 'typo' })
      const advice = await provoke(drill, () => sendGrpc(drill, client), /secret key is wrong/)
      advice.says(/give the producer the access key and the secret key/)
      assert.ok(await sendGrpc(drill))
    },
  },
]
