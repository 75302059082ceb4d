/**
 * Decodes the heartbeats and queue lock requests that clients send to a broker, for other programs:
 * the broker has a decoder of its own. Owns the checks: in a decoded object every field has its
 * declared type.
 */
import { javaHashCode } from '../message/tags.ts'
import type { MessageQueue, SubscriptionData } from '../remoting/bodies.ts'
import { CONSUME_FROM, CONSUME_TYPES, MESSAGE_MODELS } from '../remoting/consumer-enums.ts'
import { asJsonObject, parseJsonBody } from '../remoting/json.ts'
import {
  booleanMember,
  choiceMember,
  listMember,
  numberMember,
  optionalTextMember,
  textMember,
} from '../remoting/json-fields.ts'
import type { ConsumerData, HeartbeatData, LockBatchBody } from './bodies.ts'

/** Limits what one client can make the broker keep in memory. */
const MAX_MEMBERS = 10_000

/**
 * The tags in a subscription expression such as `a || b`; none for `*` and the empty text.
 * @deprecated
 */
export function tagsOfSubscription(subString: string): string[] {
  if (subString === '' || subString === '*') return []
  return subString
    .split('||')
    .map((tag) => tag.trim())
    .filter((tag) => tag !== '')
}

/**
 * `tagsSet` and `codeSet` are computed from the expression, because Go and ali-ons clients send
 * them empty or with hashes of their own.
 * @deprecated
 */
export function decodeSubscription(value: unknown): SubscriptionData {
  const object = asJsonObject(value, 'a subscription')
  const expressionType = optionalTextMember(object, 'expressionType') ?? 'TAG'
  const subString = optionalTextMember(object, 'subString') ?? '*'
  const tags =
    expressionType === 'TAG' || expressionType === '' ? tagsOfSubscription(subString) : []
  return {
    classFilterMode: booleanMember(object, 'classFilterMode', false),
    codeSet: tags.map(javaHashCode),
    expressionType: expressionType === '' ? 'TAG' : expressionType,
    subString,
    subVersion: numberMember(object, 'subVersion', 0),
    tagsSet: tags,
    topic: textMember(object, 'topic'),
  }
}

function decodeConsumer(value: unknown): ConsumerData {
  const object = asJsonObject(value, 'a consumer of the heartbeat')
  return {
    consumeFromWhere: choiceMember(
      object,
      'consumeFromWhere',
      CONSUME_FROM,
      'CONSUME_FROM_LAST_OFFSET',
    ),
    consumeType: choiceMember(object, 'consumeType', CONSUME_TYPES, 'CONSUME_PASSIVELY'),
    groupName: textMember(object, 'groupName'),
    messageModel: choiceMember(object, 'messageModel', MESSAGE_MODELS, 'CLUSTERING'),
    subscriptionDataSet: listMember(object, 'subscriptionDataSet', MAX_MEMBERS).map(
      decodeSubscription,
    ),
    unitMode: booleanMember(object, 'unitMode', false),
  }
}

/**
 * Decodes the body of a heartbeat (request code 34). Throws `BAD_REQUEST`.
 * @deprecated
 */
export function decodeHeartbeat(body: Buffer): HeartbeatData {
  const object = asJsonObject(parseJsonBody(body), 'the heartbeat')
  return {
    clientID: textMember(object, 'clientID'),
    consumerDataSet: listMember(object, 'consumerDataSet', MAX_MEMBERS).map(decodeConsumer),
    heartbeatFingerprint: numberMember(object, 'heartbeatFingerprint', 0),
    producerDataSet: listMember(object, 'producerDataSet', MAX_MEMBERS).map((producer) => ({
      groupName: textMember(asJsonObject(producer, 'a producer of the heartbeat'), 'groupName'),
    })),
    withoutSub: booleanMember(object, 'withoutSub', false),
  }
}

/** @deprecated */
export function decodeMessageQueue(value: unknown): MessageQueue {
  const object = asJsonObject(value, 'a message queue')
  return {
    brokerName: textMember(object, 'brokerName'),
    queueId: numberMember(object, 'queueId', 0),
    topic: textMember(object, 'topic'),
  }
}

/**
 * Decodes the body of a request to lock or unlock queues (41, 42). Throws `BAD_REQUEST`.
 * @deprecated
 */
export function decodeLockBatch(body: Buffer): LockBatchBody {
  const object = asJsonObject(parseJsonBody(body), 'the lock request')
  return {
    clientId: textMember(object, 'clientId'),
    consumerGroup: textMember(object, 'consumerGroup'),
    mqSet: listMember(object, 'mqSet', MAX_MEMBERS).map(decodeMessageQueue),
    onlyThisBroker: booleanMember(object, 'onlyThisBroker', false),
  }
}
