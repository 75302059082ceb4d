/**
 * Decides whether a consumer group may be deleted. Invariant: unless the request forces it, the
 * leader proposes a deletion only in a step in which it is sure that no consumer runs.
 */
import { shellWord } from '@ringledger/base'
import { sqsTopicOf } from '@ringledger/protocol'
import { invalid } from '../../common/context/request.ts'
import type { Needs } from '../context.ts'
import { checkDerivedDeletion, type GroupChangeContext } from '../derived/group-changes.ts'
import { FOR_OFFSET_DELETION } from '../groups/members/presence.ts'

export type DeletionContext = GroupChangeContext & Needs<'changes' | 'clock' | 'openWork'>

const { silentMs: SILENT_MS } = FOR_OFFSET_DELETION
const STOP_AND_WAIT = `Stop all of them, and try again after up to ${SILENT_MS / 1_000} s`

/** Force does not drop what lanes hand back. @throws RequestError INVALID_PARAMETER */
export function checkGroupDeletion(
  group: string,
  isForced: boolean,
  context: DeletionContext,
): void {
  checkDerivedDeletion(group, context)
  if (!isForced) requireNoConsumers(group, context)
}

/** @throws RequestError INVALID_PARAMETER */
export function requireNoConsumers(group: string, context: DeletionContext): void {
  const config = context.changes.latest.groups.get(group)
  const use = config && useOf(group, context)
  if (use === undefined) return
  const isRecreated =
    sqsTopicOf(config) === undefined && context.subscriptionGroups.wouldBe(group) !== undefined
  const harm = isRecreated
    ? 'create it again with default settings, and may get old messages again'
    : 'fail'
  throw invalid(
    `consumer group ${group} cannot be deleted while its consumers run, because they would ${harm}: ` +
      `${use.text}. To delete it anyway, add --force to RingLedger's mqadmin deleteSubGroup`,
  ).withFields(use.fields)
}

interface Use {
  /** Why a consumer runs or may run, and what to do. */
  readonly text: string
  /** `mayEnd`: the consumers may have stopped already. `silentMs`: since their last request. */
  readonly fields: { readonly mayEnd: string; readonly silentMs?: string }
}

function useOf(group: string, context: DeletionContext): Use | undefined {
  const fields = { mayEnd: 'true' }
  const consumers = context.consumers.of(group)
  const presence = consumers.presence(FOR_OFFSET_DELETION)
  if (presence.state === 'running' && presence.seenBy === 'heartbeat') {
    const text = `some are connected. Stop all of them; "mqadmin consumerConnection -g ${shellWord(group)}" lists them`
    return { text, fields: { mayEnd: 'false' } }
  }
  const silentMs = context.clock.monotonicMs() - consumers.lastRequestMs
  if (silentMs < SILENT_MS) {
    const text = `the last request of one was ${Math.floor(silentMs / 1_000)} s ago. ${STOP_AND_WAIT}`
    return { text, fields: { ...fields, silentMs: String(Math.floor(silentMs)) } }
  }
  // A consumer whose cache is full does not pop, but the log shows what it holds.
  if (context.openWork().pop.checkpoints?.isPushing(group)) {
    return { text: `one still holds messages. ${STOP_AND_WAIT}`, fields }
  }
  if (presence.state === 'unknown') return { text: presence.reason, fields }
  // This replica has reset their connections itself.
  if (consumers.clientIds.length === 0) return undefined
  return { text: `some are reconnecting. ${STOP_AND_WAIT}`, fields }
}
