/**
 * Lists a topic's messages for the assertions of a test, with those that are pending and its dead
 * letters. Invariant: a list is complete and from one moment, or else an error.
 */
import { isUtf8 } from 'node:buffer'
import type { MessageView } from '@ringledger/protocol'
import {
  DLQ_TOPIC_PREFIX,
  decodeMessage,
  decompressBody,
  isDlqTopic,
  MessageSysFlag,
  offsetMessageIdOfHost,
  PropertyName,
  ResponseCode,
} from '@ringledger/protocol'
import type { TopicConfig } from '@ringledger/store/state'
import { RequestError } from '../../common/context/request.ts'
import { queuesOf } from '../../common/context/store-view.ts'
import { readWaiting } from '../../common/messages/read-or-repair.ts'
import { poppedTopicOf } from '../../common/topics/pop-retry-topics.ts'
import { remainingIn } from '../../common/topics/removed-messages.ts'
import { pendingMessages } from '../../producing/api.ts'
import type { AdminContext } from '../context.ts'

/** It must fit into one frame. */
const MAX_LIST_MIB = 15
const MAX_LIST_BYTES = MAX_LIST_MIB * 1024 * 1024

interface Found {
  readonly message: MessageView
  readonly state: string
  readonly dueInMs?: number
  readonly group?: string
}

/** A JSON array in the order of the log. Blocks on the disk. @throws RequestError */
export function messageList(context: AdminContext, topic: string, state?: string): Buffer {
  const rows: [physicalOffset: number, json: string][] = []
  let sizeBytes = 0
  for (const { message, ...facts } of messagesOf(context, topic)) {
    if (state !== undefined && facts.state !== state) continue
    const json = JSON.stringify({ ...facts, ...fieldsOf(message) })
    rows.push([message.physicalOffset, json])
    sizeBytes += Buffer.byteLength(json) + 1
    if (sizeBytes <= MAX_LIST_BYTES) continue
    throw new RequestError(
      ResponseCode.SYSTEM_ERROR,
      `the messages of ${topic} exceed ${MAX_LIST_MIB} MiB: select a state, or use a consumer`,
    )
  }
  return Buffer.from(`[${rows.sort(([a], [b]) => a - b).map(([, json]) => json)}]`)
}

function* messagesOf(context: AdminContext, topic: string): Generator<Found> {
  for (const config of context.topics.all()) {
    const { topicName } = config
    if (topicName === topic) {
      for (const message of storedIn(context, config)) yield { message, state: 'stored' }
    } else if (isDlqTopic(topicName)) {
      const group = topicName.slice(DLQ_TOPIC_PREFIX.length)
      for (const message of storedIn(context, config)) {
        const origin = message.properties.get(PropertyName.RETRY_TOPIC) ?? ''
        if (poppedTopicOf(origin, group) === topic) yield { message, state: 'dead', group }
      }
    }
  }
  for (const { topic: target, kind, message, dueMs } of pendingMessages(context)) {
    if (target !== topic) continue
    if (kind === 'half' || kind === 'abandoned') yield { message, state: kind }
    else yield { message, state: 'delayed', dueInMs: Math.max(0, dueMs - context.clock.wallMs()) }
  }
}

function* storedIn(context: AdminContext, config: TopicConfig): Generator<MessageView> {
  for (const queue of queuesOf(context.store.queues, config.topicName)) {
    let last = -1
    for (const [from, to] of remainingIn(queue, config)) {
      for (let offset = from; offset < to; offset++) {
        const message = readWaiting(context, queue.topic, queue.queueId, offset)
        // An inner batch has several offsets.
        if (typeof message === 'string' || message.physicalOffset === last) continue
        last = message.physicalOffset
        yield message
      }
    }
  }
}

function fieldsOf({ bytes, physicalOffset, storeHost }: MessageView): object {
  const stored = decodeMessage(bytes, 0)
  const { properties, sysFlag } = stored
  const isCompressed = (sysFlag & MessageSysFlag.COMPRESSED) !== 0
  const body = (isCompressed && decompressBody(stored.body, sysFlag, MAX_LIST_BYTES)) || stored.body
  return {
    messageId:
      properties.get(PropertyName.UNIQ_KEY) ?? offsetMessageIdOfHost(storeHost, physicalOffset),
    ...(isUtf8(body) ? { body: body.toString() } : { bodyBase64: body.toString('base64') }),
    tag: properties.get(PropertyName.TAGS),
    keys: properties.get(PropertyName.KEYS)?.split(' ').filter(Boolean) ?? [],
    properties: Object.fromEntries(properties),
  }
}
