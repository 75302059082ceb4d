/**
 * Applies LITE_SUBSCRIPTION_CTL (200071): a client adds, removes or replaces its subscriptions to
 * lite topics. In an exclusive consumer group, the newest subscriber of a lite topic displaces the
 * others, which get NOTIFY_UNSUBSCRIBE_LITE (200073).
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
  stringifyJson,
  textMember,
} from '@ringledger/protocol'
import {
  type BrokerRequest,
  bodyObject,
  invalid,
  RequestError,
} from '../../common/context/request.ts'
import {
  isLiteName,
  liteQueueOf,
  namesIn,
  takesWholeParent,
} from '../../common/topics/lite-names.ts'
import type { ConsumingContext, Needs } from '../context.ts'
import { checkLiteConsumerGroup } from '../pop/model/ack-request.ts'
import { checkId } from '../pop/model/pop-request.ts'
import { type LiteClient, MAX_CLIENTS, MAX_SUBSCRIPTIONS } from './lite-clients.ts'
import { checkLiteParent } from './lite-requests.ts'

const MAX_PER_REQUEST = 10_000
/** Both in the order of Apache's enums. */
export const ACTIONS = ['PARTIAL_ADD', 'PARTIAL_REMOVE', 'COMPLETE_ADD', 'COMPLETE_REMOVE'] as const
const OFFSET_TYPES = ['POLICY', 'OFFSET', 'TAIL_N', 'TIMESTAMP'] as const
const FROM_FIRST = 1
const FROM_END = 2

export interface SubscriptionChange {
  /** Undefined for an unknown action. */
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

/** An offset reset of a consumer group in a lite topic. */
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
    throw invalid(`a request may name at most ${MAX_PER_REQUEST} lite topics`)
  }
  const wrong = names.find((name) => typeof name !== 'string' || !isLiteName(name))
  if (wrong !== undefined) throw invalid(`invalid lite topic name ${stringifyJson(wrong)}`)
  return names.map((name) => liteQueueOf(parent, name))
}

/** Returns the offset resets that the change requires. */
export function applyChange(
  change: SubscriptionChange,
  connectionId: number,
  context: ConsumingContext,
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
      `the limit of ${MAX_CLIENTS} lite topic clients on this broker is reached`,
    )
  }
  const client = liteClients.touch(clientId, group, parent, connectionId)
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
      throw invalid(`the action must be one of ${ACTIONS.join(', ')}`)
  }
}

/** A wildcard consumer group receives all lite topics, so its clients have no subscriptions. */
function subscribeToAll(client: LiteClient, action: SubscriptionChange['action']): void {
  if (action !== 'PARTIAL_ADD') return
  throw new RequestError(
    ResponseCode.ILLEGAL_OPERATION,
    `consumer group [${client.group}] receives all lite topics (lite.sub.wildcard), so its clients cannot subscribe to individual ones`,
  )
}

function add(
  client: LiteClient,
  queueName: string,
  from: OffsetOption | undefined,
  context: ConsumingContext,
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

function subscribe(
  client: LiteClient,
  queueName: string,
  context: Needs<'clock' | 'lightQueues' | 'liteClients' | 'settings' | 'stats'>,
): void {
  const { clock, liteClients, lightQueues, settings, stats } = context
  if (!lightQueues.isOn) {
    throw new RequestError(
      ResponseCode.ILLEGAL_OPERATION,
      'lite topics require enableLmq=true and enableMultiDispatch=true in the broker configuration',
    )
  }
  if (!lightQueues.hasCapacityFor(queueName)) {
    stats.rejectedClients.noteLimit(client.group, 'lightQueues', clock.monotonicMs())
    throw new RequestError(
      ResponseCode.LMQ_QUOTA_EXCEEDED,
      `the limit of ${settings.maxLmqConsumeQueueNum} light queues (maxLmqConsumeQueueNum) is reached`,
    )
  }
  if (client.queues.has(queueName) || liteClients.subscriptionCount < MAX_SUBSCRIPTIONS) {
    liteClients.subscribe(client, queueName)
    return
  }
  stats.rejectedClients.noteLimit(client.group, 'liteSubscriptions', clock.monotonicMs())
  throw new RequestError(
    ResponseCode.LITE_SUBSCRIPTION_QUOTA_EXCEEDED,
    `lite subscription quota exceeded ${liteClients.subscriptionCount}`,
  )
}

function exclude(
  client: LiteClient,
  queueName: string,
  context: Needs<'calls' | 'liteClients'>,
): void {
  context.liteClients.unsubscribe(client, queueName)
  context.calls.notify(client.connectionId, RequestCode.NOTIFY_UNSUBSCRIBE_LITE, {
    clientId: client.id,
    consumerGroup: client.group,
    liteTopic: namesIn(queueName)?.liteTopic ?? '',
  })
}

/** Undefined: keep the current offset. Timestamps are not supported, as in RocketMQ. */
function offsetOf(
  { type, value }: OffsetOption,
  queueName: string,
  group: string,
  { store, offsets }: Needs<'offsets' | 'store'>,
): number | undefined {
  if (!Number.isSafeInteger(value) || value < 0) {
    throw invalid('the value of offsetOption must be a non-negative integer')
  }
  const current = offsets.query(queueName, group, 0)
  if (type === 'OFFSET') return value
  if (type === 'TAIL_N') return current < 0 ? undefined : Math.max(0, current - value)
  if (type !== 'POLICY') return undefined
  if (value === FROM_FIRST) return 0
  return value === FROM_END ? store.queues.maxOffset(queueName, 0) : undefined
}

function has(
  group: string,
  name: string,
  value: string,
  context: Needs<'subscriptionGroups'>,
): boolean {
  return context.subscriptionGroups.get(group)?.attributes[name] === value
}
