/**
 * Recall of a timer message before it is due: by RECALL_MESSAGE (370), or by a message with
 * TIMER_DEL_UNIQKEY. Codes, remarks and stored messages match RocketMQ's. A recall by id, without
 * a handle, is RingLedger's extension.
 */
import type { ErrorCode } from '@ringledger/base'
import {
  type Cancellation,
  PropertyName,
  RequestCode,
  ResponseCode,
  requireExt,
  SystemTopic,
} from '@ringledger/protocol'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import { failureResponse } from '../../common/context/failures.ts'
import { RequestError, type Response } from '../../common/context/request.ts'
import {
  appendFailure,
  encodeOutgoing,
  type OutgoingMessage,
} from '../../common/messages/put-message.ts'
import type { Handler, Needs, ProducingContext } from '../context.ts'
import { timerTombstoneMessage } from './timer-copy.ts'
import { type RecallHandle, readRecallHandle, routeTimer } from './timer-message.ts'
import { CROWDED, DELIVERED, MAX_SEARCHED, type OnRecallDone } from './timer-recalls.ts'

const RECALL_TAG = '_RECALL_TAG_'
/** A stored recall needs a time ahead. This one is within every `timerMaxDelaySec`. */
const AHEAD_MS = 1_000

export interface Recall {
  readonly topic: string
  readonly handle: string
  readonly producerGroup: string
}

type RecallContext = Needs<
  'clock' | 'connections' | 'port' | 'recalls' | 'role' | 'settings' | 'storeHost' | 'topics'
>

export type OnRecalled = (failure: RequestError | undefined, messageId: string) => void

const handleRecall: Handler = ({ ext, ticket }, context) => {
  const region = { MSG_REGION: context.settings.regionId }
  const fail = (error: unknown): Response => ({ ...failureResponse(context, error), ext: region })
  try {
    const topic = requireExt(ext, 'topic')
    const { producerGroup = '', uniqKey } = ext
    const respond = (failure: RequestError | undefined, fields: Record<string, string>): void => {
      const done = { code: ResponseCode.SUCCESS, ext: { ...region, ...fields } }
      context.respond(ticket, failure === undefined ? done : fail(failure))
    }
    if (uniqKey)
      recallById({ topic, producerGroup }, uniqKey, ticket.connectionId, context, respond)
    else {
      const wanted = { topic, handle: requireExt(ext, 'recallHandle'), producerGroup }
      recall(wanted, ticket.connectionId, context, (failure, msgId) => respond(failure, { msgId }))
    }
    return undefined
  } catch (error) {
    return fail(error)
  }
}

/** The caller has authorized the topic. @throws RequestError */
export function recall(
  wanted: Recall,
  connectionId: number,
  context: RecallContext,
  onDone: OnRecalled,
): void {
  const handle = checkedHandle(wanted, context)
  const message = recallMessage(wanted, connectionId, handle, context)
  cancelTimer(context, message, connectionId, (result) => {
    onDone(result.ok ? undefined : recallFailure(result.code), handle.uniqueKey)
  })
}

/** A message that is not pending is no failure here, but an outcome. @throws RequestError */
function recallById(
  wanted: Omit<Recall, 'handle'>,
  uniqueKey: string,
  connectionId: number,
  context: RecallContext,
  onDone: (failure: RequestError | undefined, fields: Record<keyof Cancellation, string>) => void,
): void {
  const { topic } = wanted
  checkRecall(topic, context)
  if (uniqueKey.includes('\u0001') || uniqueKey.includes('\u0002')) {
    throw rejected(ResponseCode.ILLEGAL_OPERATION, 'uniqKey contains a separator of properties')
  }
  const timeMs = context.clock.wallMs() + AHEAD_MS
  const message = recallMessage(wanted, connectionId, { topic, uniqueKey, timeMs }, context)
  cancelTimer(context, message, connectionId, (result, earlier) => {
    const failure = result.ok || result.code === DELIVERED ? undefined : recallFailure(result.code)
    const outcome = earlier?.outcome ?? (result.ok ? 'cancelled' : 'delivered')
    onDone(failure, { outcome, outcomeMs: String(earlier?.outcomeMs ?? context.clock.wallMs()) })
  })
}

/**
 * Stores a message with TIMER_DEL_UNIQKEY, and cancels the pending timer message that it names.
 * @throws RequestError when the message exceeds a limit
 */
export function cancelTimer(
  context: Needs<'connections' | 'port' | 'recalls' | 'settings' | 'storeHost' | 'topics'>,
  message: OutgoingMessage,
  connectionId: number,
  onDone: OnRecallDone,
): void {
  // Rejects an oversized message before anything waits for it.
  encodeOutgoing(context, message)
  context.connections.countLookup(connectionId, 1)
  context.recalls.add({
    name: message.properties.get(PropertyName.TIMER_DEL_UNIQKEY) ?? '',
    write: (preparedTransactionOffset, onWritten) => {
      const bytes = encodeOutgoing(context, { ...message, preparedTransactionOffset })
      return context.port.append(
        context.topics.slotOf(SystemTopic.TIMER, 0),
        bytes,
        onWritten,
        'record',
      )
    },
    onDone: (result, earlier) => {
      context.connections.countLookup(connectionId, -1)
      onDone(result, earlier)
    },
  })
}

/** Ends a timer message without delivering it. False: the log has no capacity now. */
export function discardTimer(context: ProducingContext, queueOffset: number): boolean {
  const { port, recalls, store, topics } = context
  if (recalls.isInFlight(queueOffset)) return true
  const onWritten = ({ ok }: AppendResult): void => {
    if (ok) store.timers.add(queueOffset)
    recalls.release(queueOffset)
  }
  const bytes = timerTombstoneMessage(context, queueOffset, '')
  if (!port.append(topics.slotOf(SystemTopic.TIMER, 0), bytes, onWritten, 'record')) return false
  recalls.hold(queueOffset)
  return true
}

function checkRecall(topic: string, { settings, role, topics }: RecallContext): void {
  if (!settings.recallMessageEnable) {
    throw rejected(ResponseCode.NO_PERMISSION, 'operation is forbidden')
  }
  if (!role.serving)
    throw rejected(ResponseCode.SLAVE_NOT_AVAILABLE, 'broker service not available')
  if (topics.get(topic) === undefined) {
    throw rejected(ResponseCode.TOPIC_NOT_EXIST, `the topic[${topic}] not exist`)
  }
}

function checkedHandle({ topic, handle: text }: Recall, context: RecallContext): RecallHandle {
  const { settings, clock } = context
  checkRecall(topic, context)
  const handle = readRecallHandle(text)
  if (handle === undefined) {
    throw new RequestError(ResponseCode.ILLEGAL_OPERATION, 'recall handle is invalid')
  }
  if (handle.topic !== topic) throw rejected(ResponseCode.ILLEGAL_OPERATION, 'topic not match')
  if (handle.brokerName !== settings.brokerName) {
    throw rejected(ResponseCode.ILLEGAL_OPERATION, 'broker service not available')
  }
  const leftMs = handle.timeMs - clock.wallMs()
  if (leftMs <= 0 || leftMs >= settings.timerMaxDelaySec * 1000) {
    throw rejected(ResponseCode.ILLEGAL_OPERATION, 'timestamp invalid')
  }
  return handle
}

function recallFailure(code: ErrorCode): RequestError {
  if (code === CROWDED) {
    const reason = `${MAX_SEARCHED} or more timer messages have this id; give each topic its own ids`
    return rejected(ResponseCode.ILLEGAL_OPERATION, reason)
  }
  return code === DELIVERED
    ? rejected(ResponseCode.ILLEGAL_OPERATION, 'timestamp invalid')
    : appendFailure(code)
}

function rejected(code: number, reason: string): RequestError {
  return new RequestError(code, `recall failed, ${reason}`)
}

function recallMessage(
  { producerGroup }: Pick<Recall, 'producerGroup'>,
  connectionId: number,
  handle: Omit<RecallHandle, 'brokerName'>,
  context: RecallContext,
): OutgoingMessage {
  const { clock, connections } = context
  const message: OutgoingMessage = {
    topic: handle.topic,
    queueId: 0,
    body: Buffer.from('0'),
    properties: new Map([
      [PropertyName.TAGS, RECALL_TAG],
      [PropertyName.TIMER_DEL_UNIQKEY, `${handle.topic}+${handle.uniqueKey}`],
      [PropertyName.UNIQ_KEY, handle.uniqueKey],
      [PropertyName.TIMER_DELIVER_MS, String(handle.timeMs)],
      [PropertyName.PRODUCER_GROUP, producerGroup],
    ]),
    flag: 0,
    sysFlag: 0,
    bornTimestampMs: clock.wallMs(),
    bornHost: connections.hostOf(connectionId),
    reconsumeTimes: 0,
  }
  routeTimer(message, context)
  return message
}

export const RECALL_HANDLERS: ReadonlyMap<number, Handler> = new Map<number, Handler>([
  [RequestCode.RECALL_MESSAGE, handleRecall],
])
