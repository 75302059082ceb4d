/** Each of these bugs reverts a defence against a slow failure. */
import type { GrayKind } from '../../sim/broker/gray/scenario.ts'
import { type Bug, bugSet, type Suits } from '../bug.ts'

const NO_PROGRESS = /is not delivered|no send succeeds/
const NEEDLESS_FAILOVER = /the leader is replaced/

/** Only the cheap seeds, which have no other clients than the canary. */
function atLeast(kind: GrayKind, severityMs: number, role?: 'leader'): Suits {
  return ({ gray, hasOwnClients, tiering }) => {
    if (gray?.kind !== kind || hasOwnClients || tiering !== undefined) return false
    return gray.severityMs >= severityMs && gray.role === (role ?? gray.role)
  }
}

export const GRAY: Bug[] = bugSet('gray', { oracle: 'broker', from: 100_000_000, seeds: 8 }, [
  {
    name: 'hung-disk-unnoticed',
    breaks: 'a leader whose disk hangs stays, until its arena is full and it rejects sends',
    failure: /is not replaced|is not delivered|no send succeeds/,
    // On a shared disk, the broker thread's pulse would stop too.
    suits: (scenario) => atLeast('disk', 15_000, 'leader')(scenario) && !scenario.gray?.sharesDisk,
    edits: [
      [
        'packages/engine/src/core/own-health.ts',
        'this.#measure(writes, arena.appended, arena.durable)',
        '0',
      ],
    ],
  },
  {
    name: 'stuck-thread-unnoticed',
    breaks: 'a leader whose broker thread is stuck stays, and delivers nothing',
    failure: NO_PROGRESS,
    suits: (scenario) =>
      atLeast('brokerThread', 15_000, 'leader')(scenario) && !!scenario.gray?.sharesDisk,
    edits: [['packages/engine/src/core/own-health.ts', 'owner?.slowestThread(nowMs)', 'undefined']],
  },
  {
    name: 'arriving-bytes-ignored',
    breaks: 'a large message on a narrow link deposes the leader',
    failure: NEEDLESS_FAILOVER,
    suits: atLeast('largeMessages', 700),
    edits: [['packages/consensus/src/core/arriving-bytes.ts', 'state.leaderId !== id', 'true']],
  },
  {
    name: 'slow-vote-voided',
    breaks: 'no leader is elected while a needed follower syncs slowly',
    failure: NO_PROGRESS,
    suits: atLeast('vote', 400),
    edits: [
      ['packages/consensus/src/core/voter.ts', 'state.isSaving', 'false'],
      ['packages/consensus/src/core/candidate.ts', 'state.voteResponses.size > 0', 'false'],
    ],
  },
  {
    name: 'silence-means-down',
    breaks: 'doctor calls replicas down that wait for their disks',
    failure: /doctor calls the running/,
    suits: (scenario) => atLeast('allDisks', 5_000)(scenario) && scenario.gray?.sharesDisk === true,
    edits: [
      [
        'packages/mqadmin/src/doctor/facts/group-state.ts',
        'PRESENCES[status.error.silence]',
        "'down'",
      ],
    ],
  },
  {
    name: 'degraded-forever',
    breaks: 'a replica stays degraded after its disk has recovered',
    failure: /stays degraded/,
    suits: atLeast('disk', 15_000),
    edits: [
      ['packages/engine/src/core/own-health.ts', 'peakMs < limitMs * RECOVERED_SHARE', 'false'],
    ],
  },
])
