/**
 * A healing replica has lost, or cannot read, entries that it once acknowledged. Its vote could
 * elect a leader that is missing an entry committed with its help. Until it has recovered them all,
 * it therefore neither votes nor campaigns, and acknowledges nothing beyond the first corrupt
 * entry.
 *
 * Invariant: healing ends only when no entry is corrupt and the durable log, matching a leader's,
 * reaches its former end or contains an entry of a term after `healing.term`. Such an entry is
 * sufficient because the leaders of those terms were elected without this replica, and so had
 * everything that was committed before.
 */
import { Standing } from '@ringledger/base'
import { acknowledge } from './follower.ts'
import { changeIdentity, isRecovering } from './identity.ts'
import type { Healing } from './messages.ts'
import type { RaftState } from './state.ts'
import { Role } from './status.ts'

/** The number of election timeouts that a stalled leader skips, so that others can win. */
const YIELDED_TIMEOUTS = 4

/**
 * The leader may have the only copy of its corrupt entry. Then the entry is not committed, and a
 * successor replaces it. Otherwise no replica without it wins, so stepping down is always safe.
 */
export function onStalled(state: RaftState): void {
  if (state.role !== Role.leader) return
  state.becomeFollower(state.term, null, 'followers need an entry that is corrupt here')
  state.elapsedTicks = 0
  state.timeoutTicks = YIELDED_TIMEOUTS * state.config.electionTicksMax
}

/** Corrupt entries were replaced with intact ones. */
export function onRepaired(state: RaftState, soundPosition: number): void {
  if (state.healing === null) return
  state.healing = { ...state.healing, soundPosition }
  state.lastAcknowledgement.round = -1
  if (state.role === Role.follower && state.leaderId !== null) acknowledge(state)
  tryLeaveHealing(state)
}

/** The log was truncated, which also removes later corrupt entries. */
export function onTruncatedWhileHealing(state: RaftState, position: number): void {
  if (position < 0 || state.healing === null || state.healing.soundPosition < position) return
  onRepaired(state, Number.POSITIVE_INFINITY)
}

/** Completes healing if nothing is missing. */
export function tryLeaveHealing(state: RaftState): void {
  const { healing } = state
  if (healing === null || state.role === Role.halted) return
  if (healing.soundPosition !== Number.POSITIVE_INFINITY || lacksLost(state, healing)) return
  state.healing = null
  state.effects.healed = true
  if (isRecovering(healing)) changeIdentity(state, { standing: Standing.member })
}

/** Whether the lost end of the log is still missing. */
function lacksLost(state: RaftState, healing: Healing): boolean {
  if (healing.untilPosition === 0) return false
  const held = Math.min(state.durablePosition, state.verifiedEnd)
  // At the start of the kept log no term is known. A candidate with a poorer log would then seem to
  // be as good.
  if (held === state.log.firstPosition) return true
  return held < healing.untilPosition && state.log.termAt(held) <= healing.term
}
