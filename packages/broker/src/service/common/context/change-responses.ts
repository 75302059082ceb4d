/**
 * Helpers for admin handlers that change state. Invariant: a change is confirmed only after this
 * replica has applied it; otherwise the response names the failure. A deposed leader may lack the
 * row that a request is meant to change, so one that changes nothing waits for an empty record.
 */

import { type MessageQueue, ResponseCode } from '@ringledger/protocol'
import type { StateRecord } from '@ringledger/store/state'
import type { Needs } from './context.ts'
import { changeError, failureResponse } from './failures.ts'
import { Join } from './join.ts'
import { RequestError, type Response, SUCCESS, type Ticket } from './request.ts'
import { whoLeads } from './role.ts'
import { callback, type Steps } from './sliced-requests.ts'
import type { ChangeFailure } from './state-changes.ts'

/** Of a kind that is written even if the disk's reserve is used up. */
const NO_CHANGE: StateRecord = { kind: 'delay', entries: [] }

/**
 * @throws RequestError unless this replica is the serving leader: NO_PERMISSION on a follower, as
 * from a RocketMQ slave, and SERVICE_NOT_AVAILABLE on a leader that is not ready.
 */
export function requireServing(context: Needs<'role'>): void {
  const { serving, role, leaderId } = context.role
  if (serving) return
  if (role === 'leader') {
    throw new RequestError(
      ResponseCode.SERVICE_NOT_AVAILABLE,
      'this broker has just become leader and is not ready yet, try again',
    )
  }
  throw new RequestError(ResponseCode.NO_PERMISSION, `not on a slave broker: ${whoLeads(leaderId)}`)
}

/**
 * Proposes the records in order and responds when all are applied. If one fails, the response is
 * its error, and earlier records may have taken effect.
 */
export function respondWhenApplied(
  ticket: Ticket,
  context: Needs<'respond' | 'changes' | 'guard'>,
  records: readonly StateRecord[],
  response: Response = SUCCESS,
): Response | undefined {
  const writes = new Join<ChangeFailure>(0, (failed) =>
    context.respond(ticket, failed ? failureResponse(context, changeError(failed)) : response),
  )
  for (const record of records.length > 0 ? records : [NO_CHANGE])
    proposeIn(writes, record, context)
  if (writes.count === 0 && writes.failure !== undefined) throw changeError(writes.failure)
  return undefined
}

/** Proposes nothing after a failure. */
function proposeIn(join: Join<ChangeFailure>, record: StateRecord, to: Needs<'changes'>): void {
  join.failure ??= to.changes.propose(record, (outcome) => join.done(outcome))
  if (join.failure === undefined) join.add()
}

/** Records of one request in flight at once. They may all be applied in one duty. */
const RECORDS_AT_ONCE = 50

/** For a change of several steps, so that a failure leaves only one batch half done. */
export function* batchesOf<Item>(items: readonly Item[]): Generator<Item[]> {
  for (let at = 0; at < items.length; at += RECORDS_AT_ONCE) {
    yield items.slice(at, at + RECORDS_AT_ONCE)
  }
}

/** `respondWhenApplied` for sliced handlers. @throws RequestError */
export function* confirmed<Item>(
  items: Iterable<Item>,
  recordOf: (item: Item) => StateRecord | undefined,
  context: Needs<'changes' | 'role'>,
): Steps {
  const { scope } = context.role
  if ((yield* applied(items, recordOf, context)) > 0) return
  if (scope.isOver) throw changeError({ code: 'NOT_LEADER', message: 'the change was not written' })
  yield* applied([NO_CHANGE], (record) => record, context)
}

/** Waits for the commit of an empty record. @throws RequestError */
export function confirmLeadership(context: Needs<'changes' | 'role'>): Steps {
  return confirmed([], () => undefined, context)
}

/**
 * One part of a change; returns the number of records. Each is built in the step that proposes it,
 * the first one in the caller's, so that it is based on current tables. @throws RequestError
 */
export function* applied<Item>(
  items: Iterable<Item>,
  recordOf: (item: Item) => StateRecord | undefined,
  context: Needs<'changes' | 'role'>,
): Steps<number> {
  let count = 0
  let onIdle = (): void => {}
  const writes = new Join<ChangeFailure>(0, () => onIdle())
  function* settled(): Steps {
    if (writes.count > 0) yield* callback<void>((done) => (onIdle = done))
    onIdle = (): void => {}
    if (writes.failure !== undefined) throw changeError(writes.failure)
  }
  for (const item of items) {
    requireServing(context)
    const record = recordOf(item)
    if (record !== undefined) {
      count += 1
      proposeIn(writes, record, context)
    }
    if (writes.failure !== undefined || writes.count >= RECORDS_AT_ONCE) yield* settled()
    yield
  }
  yield* settled()
  return count
}

export function messageQueue(
  context: Needs<'settings'>,
  topic: string,
  queueId: number,
): MessageQueue {
  return { brokerName: context.settings.brokerName, queueId, topic }
}
