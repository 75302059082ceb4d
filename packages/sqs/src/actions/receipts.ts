/**
 * DeleteMessage, ChangeMessageVisibility and their batches. A receipt handle is the queue's name
 * and the broker's handle in base64url, so any gateway can serve it.
 */
import { GrpcCode } from '@ringledger/grpc'
import { SQS_RANGES, SqsAttribute } from '@ringledger/protocol'
import type { BrokerGroup, User } from '../cluster/broker-group.ts'
import type { Queue } from '../cluster/queues.ts'
import { invalid, quoted, SqsError, unavailable } from '../wire/errors.ts'
import { type HandleEntry, inRange, type Requests, type VisibilityEntry } from '../wire/requests.ts'
import {
  asOutcome,
  attempted,
  batchResult,
  checkedEntries,
  isJob,
  type Job,
  type Outcome,
  onlyResult,
  outcomesOf,
  settle,
} from './batches.ts'
import type { Caller, Services } from './context.ts'

export interface Receipt extends Job {
  /** The broker's. */
  readonly receiptHandle: string
  readonly receivedMs: number
  readonly brokerName: string
}

const HANDLE = /^\d{1,15} (\d{1,15}) \d{1,15} \d{1,9} [0-2] (\S{1,255}) \d{1,9} \d{1,15} \d{1,15}$/
const MAX_HANDLE_LENGTH = 1_024
/** Longer than a delete is repeated. */
const MOVED_SECONDS = 10
const VISIBILITY = SQS_RANGES[SqsAttribute.VISIBILITY]
/** The statuses for a message that was deleted, or received again. */
const GONE: readonly number[] = [GrpcCode.INVALID_RECEIPT_HANDLE, GrpcCode.MESSAGE_NOT_FOUND]

const EXPIRED =
  'the receipt handle has expired, so the message will be received again: raise VisibilityTimeout, or extend it in time'

export function handleOf({ name }: Pick<Queue, 'name'>, receiptHandle: string): string {
  return Buffer.from(`${name} ${receiptHandle}`).toString('base64url')
}

/** @throws SqsError */
export function readHandle(handle: string, { name }: Pick<Queue, 'name'>): Receipt {
  const text = handle.length > MAX_HANDLE_LENGTH ? '' : Buffer.from(handle, 'base64url').toString()
  const receiptHandle = text.slice(name.length + 1)
  const [, time, brokerName] = HANDLE.exec(receiptHandle) ?? []
  if (brokerName === undefined || handleOf({ name }, receiptHandle) !== handle) {
    throw new SqsError(
      'ReceiptHandleIsInvalid',
      `${quoted(handle)} is not a receipt handle of ${name}`,
    )
  }
  return { receiptHandle, receivedMs: Number(time), brokerName }
}

export async function deleteMessage(
  request: Requests['DeleteMessage'],
  { user }: Caller,
  services: Services,
): Promise<undefined> {
  onlyResult(await deleteAll(request.QueueUrl, [request], user, services))
}

export async function deleteMessageBatch(
  { QueueUrl, Entries }: Requests['DeleteMessageBatch'],
  { user }: Caller,
  services: Services,
): Promise<object> {
  const entries = checkedEntries(Entries)
  return batchResult(entries, await deleteAll(QueueUrl, entries, user, services))
}

async function deleteAll(
  url: string,
  entries: readonly HandleEntry[],
  user: User,
  services: Services,
): Promise<Outcome[]> {
  const queue = await services.queues.find(url)
  const read = ({ ReceiptHandle }: HandleEntry): Receipt => {
    const receipt = readHandle(ReceiptHandle, queue)
    // The broker may have moved its message since, and would take it for a deleted one.
    if (queue.isFifo && secondsLeftOf(receipt) < 0) throw invalid(EXPIRED)
    return receipt
  }
  const prepared = entries.map((entry) => attempted(() => read(entry)))
  const byGroup = Map.groupBy(prepared.filter(isJob), ({ brokerName }) => brokerName)
  await Promise.all(
    Array.from(byGroup.values(), (some) => acknowledge(some, queue, user, services)),
  )
  const outcomes = outcomesOf(prepared)
  services.messageCounts.deleted += outcomes.filter(isJob).length
  return outcomes
}

/** After its copy is stored. If this fails, the message is received again. */
export async function removeMoved(
  receiptHandle: string,
  queue: Queue,
  user: User,
  services: Services,
): Promise<void> {
  const ReceiptHandle = handleOf(queue, receiptHandle)
  // The receiver's timeout may have been 0, and a FIFO queue takes no late delete.
  const longer = { ReceiptHandle, VisibilityTimeout: MOVED_SECONDS }
  if (queue.isFifo) await changeVisibility(longer, queue, user, services).catch(asOutcome)
  await acknowledge([readHandle(ReceiptHandle, queue)], queue, user, services)
}

/** Gives each receipt its outcome. All are of one broker group. An old one fails only in a FIFO queue. */
function acknowledge(
  receipts: readonly Receipt[],
  queue: Queue,
  user: User,
  services: Services,
): Promise<void> {
  return settle(services.cluster, receipts, async (open) => {
    const group = groupOf(open[0] as Receipt, services)
    const request = { ...resourcesOf(queue), entries: open }
    const [{ status, entries }] = await group.call('AckMessage', request, user)
    if (entries.length !== open.length) throw group.errorOf(status)
    return entries.map(({ status }) => {
      if (status.code === GrpcCode.OK) return {}
      if (!GONE.includes(status.code)) return group.errorOf(status)
      return queue.isFifo ? invalid(EXPIRED) : {}
    })
  })
}

export async function changeMessageVisibility(
  request: Requests['ChangeMessageVisibility'],
  { user }: Caller,
  services: Services,
): Promise<undefined> {
  await changeVisibility(request, await services.queues.find(request.QueueUrl), user, services)
}

export async function changeMessageVisibilityBatch(
  { QueueUrl, Entries }: Requests['ChangeMessageVisibilityBatch'],
  { user }: Caller,
  services: Services,
): Promise<object> {
  const entries = checkedEntries(Entries)
  const queue = await services.queues.find(QueueUrl)
  const each = entries.map((entry) =>
    changeVisibility(entry, queue, user, services).catch(asOutcome),
  )
  return batchResult(entries, await Promise.all(each))
}

/** @throws SqsError */
export async function changeVisibility(
  { ReceiptHandle, VisibilityTimeout }: VisibilityEntry,
  queue: Queue,
  user: User,
  services: Services,
): Promise<object> {
  if (VisibilityTimeout === undefined) {
    throw new SqsError('MissingParameter', 'the entry must contain VisibilityTimeout')
  }
  const invisibleDuration = 1_000 * inRange('VisibilityTimeout', VisibilityTimeout, VISIBILITY)
  const receipt = readHandle(ReceiptHandle, queue)
  if (VisibilityTimeout > Math.max(0, secondsLeftOf(receipt))) {
    throw invalid(`VisibilityTimeout would hide the message for over 12 hours since its receive`)
  }
  const request = { ...resourcesOf(queue), receiptHandle: receipt.receiptHandle, invisibleDuration }
  return await services.cluster.hold(async () => {
    const group = groupOf(receipt, services)
    const [{ status }] = await group.call('ChangeInvisibleDuration', request, user)
    if (status.code === GrpcCode.OK) return {}
    if (!GONE.includes(status.code)) throw group.errorOf(status)
    throw invalid(
      'ReceiptHandle is invalid: the message was deleted, or a later receive has ended this handle',
    )
  })
}

/** Of the longest time for which its receive can hide the message. */
function secondsLeftOf({ receivedMs }: Receipt): number {
  return VISIBILITY.most - Math.floor((Date.now() - receivedMs) / 1_000)
}

function resourcesOf({ topic, consumerGroup }: Queue): Record<'topic' | 'group', { name: string }> {
  return { topic: { name: topic }, group: { name: consumerGroup } }
}

function groupOf({ brokerName }: Receipt, { cluster }: Services): BrokerGroup {
  const group = cluster.groups.find(({ name }) => name === brokerName)
  if (group !== undefined) return group
  throw unavailable(`the broker group ${quoted(brokerName)} of this receipt handle is down or gone`)
}
