/**
 * What a request about subscriptions to lite topics (200071) changes: a client adds or removes
 * some, or says all that it has. In an exclusive group the newest subscriber of a lite topic has it
 * alone, and the others are told (200073).
 */
import {
  asJsonObject,
  choiceMember,
  type JsonObject,
  listMember,
  memberOf,
  numberMember,
  objectsMember,
  RequestCode,
  ResponseCode,
  textMember,
} from '@ringledger/protocol'
import type { BrokerContext } from '../context/context.ts'
import { type BrokerRequest, bodyObject, RequestError } from '../context/request.ts'
import { checkLiteConsumerGroup, invalid } from '../pop/acknowledgements.ts'
import { checkId } from '../pop/pop-request.ts'
import { isLiteName, liteQueueOf, namesIn, takesWholeParent } from '../topics/lite-names.ts'
import { type LiteClient, MAX_CLIENTS } from './lite-clients.ts'
import { checkLiteParent } from './lite-requests.ts'

const MAX_PER_REQUEST = 10_000
/** Both in the order of Apache's enums. */
export const ACTIONS = ['PARTIAL_ADD', 'PARTIAL_REMOVE', 'COMPLETE_ADD', 'COMPLETE_REMOVE'] as const
const OFFSET_TYPES = ['POLICY', 'OFFSET', 'TAIL_N', 'TIMESTAMP'] as const
const FROM_FIRST = 1
const FROM_END = 2

export interface SubscriptionChange {
  /** Undefined: one that is not known here. */
  readonly action: (typeof ACTIONS)[number] | undefined
  readonly clientId: string
  readonly group: string
  readonly parent: string
  readonly queues: readonly string[]
  readonly from: OffsetOption | undefined
}

/** Where a new subscription begins. */
export interface OffsetOption {
  readonly type: (typeof OFFSET_TYPES)[number] | undefined
  readonly value: number
}

/** Where a group goes on in a lite topic. */
export interface Move {
  readonly queueName: string
  readonly group: string
  readonly offset: number
}

export function readChanges(request: BrokerRequest): SubscriptionChange[] {
  const changes = objectsMember(bodyObject(request), 'subscriptionSet', MAX_PER_REQUEST)
  if (changes.length > 0) return changes.map(readChange)
  throw new RequestError(ResponseCode.ILLEGAL_OPERATION, 'the request has no subscriptionSet')
}

function readChange(data: JsonObject): SubscriptionChange {
  const parent = textMember(data, 'topic')
  const names = listMember(data, 'liteTopicSet', MAX_PER_REQUEST) as readonly string[]
  const from = memberOf(data, 'offsetOption')
  return {
    action: choiceMember(data, 'action', ACTIONS, undefined),
    clientId: checkId('clientId', textMember(data, 'clientId')),
    group: textMember(data, 'group'),
    parent,
    queues: liteQueuesOf(parent, names),
    from: from === undefined ? undefined : readOffsetOption(asJsonObject(from, 'offsetOption')),
  }
}

function readOffsetOption(option: JsonObject): OffsetOption {
  const type = choiceMember(option, 'type', OFFSET_TYPES, undefined)
  return { type, value: numberMember(option, 'value', -1) }
}

/** @throws RequestError when a name is illegal, or there are too many */
export function liteQueuesOf(parent: string, names: readonly string[]): string[] {
  if (names.length > MAX_PER_REQUEST) {
    throw invalid(`a request names at most ${MAX_PER_REQUEST} lite topics`)
  }
  const wrong = names.find((name) => typeof name !== 'string' || !isLiteName(name))
  if (wrong !== undefined) throw invalid(`a lite topic cannot be called ${JSON.stringify(wrong)}`)
  return names.map((name) => liteQueueOf(parent, name))
}

/** Returns where the group goes on elsewhere. */
export function applyChange(
  change: SubscriptionChange,
  connectionId: number,
  context: BrokerContext,
): Move[] {
  const { action, clientId, group, parent, queues } = change
  const { liteClients, subscriptionGroups } = context
  if (action === 'COMPLETE_REMOVE') {
    liteClients.remove(clientId)
    return []
  }
  checkLiteParent(parent, context)
  checkLiteConsumerGroup(group, parent, context)
  if (liteClients.clientCount >= MAX_CLIENTS && liteClients.get(clientId) === undefined) {
    throw new RequestError(
      ResponseCode.LITE_SUBSCRIPTION_QUOTA_EXCEEDED,
      `${MAX_CLIENTS} clients subscribe to lite topics here, and there can be no more`,
    )
  }
  const client = liteClients.hear(clientId, group, parent, connectionId)
  if (takesWholeParent(subscriptionGroups.get(group))) {
    subscribeToAll(client, action)
    return []
  }
  switch (action) {
    case 'PARTIAL_ADD':
      return queues.flatMap((queueName) => add(client, queueName, change.from, context))
    case 'COMPLETE_ADD': {
      const wanted = new Set(queues)
      for (const queueName of [...client.queues]) {
        if (!wanted.has(queueName)) liteClients.unsubscribe(client, queueName)
      }
      for (const queueName of queues) subscribe(client, queueName, context)
      return []
    }
    case 'PARTIAL_REMOVE': {
      const known = queues.filter((queueName) => client.queues.has(queueName))
      for (const queueName of known) liteClients.unsubscribe(client, queueName)
      const isReset = has(group, 'lite.sub.reset.offset.unsubscribe', 'true', context)
      return isReset ? known.map((queueName) => ({ queueName, group, offset: 0 })) : []
    }
    default:
      throw invalid(`the action is one of ${ACTIONS.join(', ')}`)
  }
}

/** Its pops get what comes to any lite topic, so it has no subscriptions of its own. */
function subscribeToAll(client: LiteClient, action: SubscriptionChange['action']): void {
  if (action !== 'PARTIAL_ADD') return
  throw new RequestError(
    ResponseCode.ILLEGAL_OPERATION,
    `the group [${client.group}] gets all lite topics (lite.sub.wildcard), so its clients subscribe to none`,
  )
}

function add(
  client: LiteClient,
  queueName: string,
  from: OffsetOption | undefined,
  context: BrokerContext,
): Move[] {
  const { group } = client
  const moves: Move[] = []
  if (has(group, 'lite.sub.model', 'Exclusive', context)) {
    const others = [...context.liteClients.subscribersOf(queueName)].filter(
      (other) => other !== client && other.group === group,
    )
    for (const other of others) exclude(other, queueName, context)
    const isReset = has(group, 'lite.sub.reset.offset.exclusive', 'true', context)
    if (isReset && others.length > 0) moves.push({ queueName, group, offset: 0 })
  }
  const offset = from === undefined ? undefined : offsetOf(from, queueName, group, context)
  if (offset !== undefined) moves.push({ queueName, group, offset })
  subscribe(client, queueName, context)
  return moves.slice(-1)
}

function subscribe(client: LiteClient, queueName: string, context: BrokerContext): void {
  const { liteClients, lightQueues, settings } = context
  if (!lightQueues.isOn) {
    throw new RequestError(
      ResponseCode.ILLEGAL_OPERATION,
      'lite topics need enableLmq=true and enableMultiDispatch=true in the configuration of the broker',
    )
  }
  if (!lightQueues.admits(queueName)) {
    throw new RequestError(
      ResponseCode.LMQ_QUOTA_EXCEEDED,
      `there are ${settings.maxLmqConsumeQueueNum} light queues, as many as maxLmqConsumeQueueNum allows`,
    )
  }
  if (liteClients.subscribe(client, queueName)) return
  throw new RequestError(
    ResponseCode.LITE_SUBSCRIPTION_QUOTA_EXCEEDED,
    `lite subscription quota exceeded ${liteClients.subscriptionCount}`,
  )
}

function exclude(client: LiteClient, queueName: string, context: BrokerContext): void {
  context.liteClients.unsubscribe(client, queueName)
  context.calls.notify(client.connectionId, RequestCode.NOTIFY_UNSUBSCRIBE_LITE, {
    clientId: client.id,
    consumerGroup: client.group,
    liteTopic: namesIn(queueName)?.liteTopic ?? '',
  })
}

/** Undefined: the group goes on where it is. Times are not supported, as in RocketMQ. */
function offsetOf(
  { type, value }: OffsetOption,
  queueName: string,
  group: string,
  { store, offsets }: BrokerContext,
): number | undefined {
  if (!Number.isSafeInteger(value) || value < 0) {
    throw invalid('the value of offsetOption is a number from 0 on')
  }
  const current = offsets.query(queueName, group, 0)
  if (type === 'OFFSET') return value
  if (type === 'TAIL_N') return current < 0 ? undefined : Math.max(0, current - value)
  if (type !== 'POLICY') return undefined
  if (value === FROM_FIRST) return 0
  return value === FROM_END ? store.queues.maxOffset(queueName, 0) : undefined
}

function has(group: string, name: string, value: string, context: BrokerContext): boolean {
  return context.subscriptionGroups.get(group)?.attributes[name] === value
}
