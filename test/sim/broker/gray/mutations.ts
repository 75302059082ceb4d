/** Each of these bugs reverts a defence against a slow failure. */
import { type BrokerMutation, bugsFrom, type Suits } from '../mutation-types.ts'
import { FIRST_GRAY_SEED, type GrayKind } from './scenario.ts'

const HEALTH = '../../engine/src/core/own-health.ts'
const RAFT = '../../consensus/src/core'
const NO_PROGRESS = /is not delivered|no send succeeds/
const NEEDLESS_FAILOVER = /the leader is replaced/

/** Only the cheap seeds, which have no other clients than the canary. */
function atLeast(kind: GrayKind, severityMs: number, role?: 'leader'): Suits {
  return ({ gray, hasOwnClients, tiering }) => {
    if (gray?.kind !== kind || hasOwnClients || tiering !== undefined) return false
    return gray.severityMs >= severityMs && gray.role === (role ?? gray.role)
  }
}

const bug = bugsFrom(FIRST_GRAY_SEED, 8)

export const GRAY_MUTATIONS: readonly BrokerMutation[] = [
  bug(
    'hung-disk-unnoticed',
    'a leader whose disk hangs stays, until its arena is full and it rejects sends',
    /is not replaced|is not delivered|no send succeeds/,
    // On a shared disk, the broker thread's pulse would stop too.
    (scenario) => atLeast('disk', 15_000, 'leader')(scenario) && !scenario.gray?.sharesDisk,
    [HEALTH, 'this.#measure(writes, arena.appended, arena.durable)', '0'],
  ),
  bug(
    'stuck-thread-unnoticed',
    'a leader whose broker thread is stuck stays, and delivers nothing',
    NO_PROGRESS,
    (scenario) =>
      atLeast('brokerThread', 15_000, 'leader')(scenario) && !!scenario.gray?.sharesDisk,
    [HEALTH, 'owner?.slowestThread(nowMs)', 'undefined'],
  ),
  bug(
    'arriving-bytes-ignored',
    'a large message on a narrow link deposes the leader',
    NEEDLESS_FAILOVER,
    atLeast('largeMessages', 700),
    [`${RAFT}/arriving-bytes.ts`, 'state.leaderId !== id', 'true'],
  ),
  bug(
    'slow-vote-voided',
    'no leader is elected while a needed follower syncs slowly',
    NO_PROGRESS,
    atLeast('vote', 400),
    [`${RAFT}/voter.ts`, 'state.isSaving', 'false'],
    [`${RAFT}/candidate.ts`, 'state.voteResponses.size > 0', 'false'],
  ),
  bug(
    'silence-means-down',
    'doctor calls replicas down that wait for their disks',
    /doctor calls the running/,
    (scenario) => atLeast('allDisks', 5_000)(scenario) && scenario.gray?.sharesDisk === true,
    ['../../mqadmin/src/doctor/group-state.ts', 'PRESENCES[status.error.silence]', "'down'"],
  ),
  bug(
    'degraded-forever',
    'a replica stays degraded after its disk has recovered',
    /stays degraded/,
    atLeast('disk', 15_000),
    [HEALTH, 'peakMs < limitMs * RECOVERED_SHARE', 'false'],
  ),
]
