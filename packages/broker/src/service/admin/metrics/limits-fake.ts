/** Requests of applications and operators that use up capacity of a `TestBroker`, or free it. */
import assert from 'node:assert/strict'
import { type LimitName, parseLimitUsages } from '@ringledger/base'
import { RequestCode as Code, type RemotingCommand } from '@ringledger/protocol'
import { exposition } from '../../../metrics/exposition.ts'
import { joinPieces } from '../../../metrics/samples.ts'
import { type Ext, sendHeader } from '../../access/tenants-fake.ts'
import type { TestBroker, TestRequest } from '../../broker-agent-fake.ts'

export function succeed(broker: TestBroker, request: TestRequest): RemotingCommand {
  const response = broker.request(request)
  assert.equal(response?.code, 0, `request ${request.code}: ${response?.remark}`)
  return response as RemotingCommand
}

export function createTopic(topic: string, attributes = '', queues = '1'): TestRequest {
  const ext = { topic, readQueueNums: queues, writeQueueNums: queues, perm: '6', attributes }
  return { code: Code.UPDATE_AND_CREATE_TOPIC, ext }
}

export function deleteTopic(topic: string): TestRequest {
  return { code: Code.DELETE_TOPIC_IN_BROKER, ext: { topic } }
}

export function createGroup(groupName: string, attributes: Ext = {}): TestRequest {
  const body = JSON.stringify({ groupName, attributes })
  return { code: Code.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body }
}

export function deleteGroup(groupName: string): TestRequest {
  return { code: Code.DELETE_SUBSCRIPTIONGROUP, ext: { groupName, cleanOffset: 'true' } }
}

export function sendTo(topic: string, properties: Ext = {}, body = 'x'): TestRequest {
  return { code: Code.SEND_MESSAGE_V2, ext: sendHeader(topic, properties), body }
}

/** `sent`: the response to the send. The level -1 makes it a dead letter. */
export function sendBack(group: string, sent: RemotingCommand, delayLevel: string): TestRequest {
  const offset = String(Number.parseInt(sent.ext.msgId?.slice(-16) ?? '', 16))
  return { code: Code.CONSUMER_SEND_MSG_BACK, ext: { group, offset, delayLevel } }
}

export function heartbeat(groupName: string, messageModel: string, clientID = 'c'): TestRequest {
  const subscriptionDataSet = [{ topic: 'T', subString: '*' }]
  const consumerDataSet = [{ groupName, messageModel, subscriptionDataSet }]
  const producerDataSet = [{ groupName: clientID }]
  const body = JSON.stringify({ clientID, consumerDataSet, producerDataSet })
  return { code: Code.HEART_BEAT, body }
}

/** A long poll of 15 s. */
export function pull(topic: string, consumerGroup: string): TestRequest {
  const queue = { topic, consumerGroup, queueId: '0', queueOffset: '0', commitOffset: '0' }
  const how = { maxMsgNums: '1', sysFlag: '6', suspendTimeoutMillis: '15000' }
  return { code: Code.PULL_MESSAGE, ext: { ...queue, ...how, subscription: '*', subVersion: '0' } }
}

export function commit(topic: string, consumerGroup: string, commitOffset = '1'): TestRequest {
  const ext = { topic, consumerGroup, queueId: '0', commitOffset }
  return { code: Code.UPDATE_CONSUMER_OFFSET, ext }
}

export function reset(topic: string, group: string): TestRequest {
  const ext = { topic, group, timestamp: '0', isForce: 'true' }
  return { code: Code.INVOKE_BROKER_TO_RESET_OFFSET, ext }
}

/** The usage of each limit, as `mqadmin doctor` sees it. */
export function usedLimits(broker: TestBroker): Partial<Record<LimitName, number>> {
  const { body } = succeed(broker, { code: Code.GET_BROKER_RUNTIME_INFO })
  const usages = parseLimitUsages(JSON.parse(String(body)).table.limits)
  return Object.fromEntries(usages.map(({ name, used }) => [name, used]))
}

/** The lines of a scrape, without the comments. */
export function scrapedLines(broker: TestBroker): string[] {
  broker.agent.metrics.request(1_000_000)
  broker.run()
  const text = [...exposition(joinPieces(broker.metricPieces.splice(0)), {})].join('')
  return text.split('\n').filter((line) => line !== '' && !line.startsWith('#'))
}
