/** What a gray seed decides: one lasting fault, its severity, and the role that it meets. */
import type { Random } from '@ringledger/base'

export const LARGE_MESSAGE_BYTES: number = 384 * 1024
/** Longer than any fault lasts. */
const HUNG_MS = 60_000

/** The least and the greatest severity of each kind. Consecutive seeds take the kinds in turn. */
const SEVERITIES_MS = {
  /** Of each sync. */
  disk: [20, HUNG_MS],
  /** Of the pauses between the moments in which the thread runs. */
  brokerThread: [20, HUNG_MS],
  /** For a large message to cross any link. Nobody is faulty. */
  largeMessages: [100, 2_800],
  /** Of each sync of a follower whose vote is needed after the leader has died. */
  vote: [50, 2_000],
  /** Of each sync on all replicas. */
  allDisks: [20, 10_000],
  ioThread: [20, HUNG_MS],
  coreThread: [20, HUNG_MS],
  networkThread: [20, HUNG_MS],
  mainThread: [20, HUNG_MS],
  allThreads: [20, HUNG_MS],
  /** Added to each frame. */
  linkDelay: [10, 10_000],
  /** For 16 KiB, about what all clients write in a second, to cross the link. */
  linkRate: [20, HUNG_MS],
} as const
export type GrayKind = keyof typeof SEVERITIES_MS
const KINDS = Object.keys(SEVERITIES_MS) as GrayKind[]
const ONLY_OF_BROKERS: readonly GrayKind[] = ['brokerThread', 'networkThread', 'mainThread']

export interface GrayScenario {
  readonly kind: GrayKind
  readonly severityMs: number
  readonly role: 'leader' | 'follower' | 'witness'
  /** Of five voters, a follower has the same fault. */
  readonly hasSecondVictim: boolean
  /**
   * The slow disk also has the consume queues and the index. For `brokerThread`, false makes the
   * writer thread the slow one, as on a slow disk that has only those.
   */
  readonly sharesDisk: boolean
  /** Of slow links, as the victim sees them. */
  readonly direction: 'out' | 'in' | 'both'
  /** Retention deletes all that it can meanwhile. */
  readonly hasRetention: boolean
}

export function drawGray(
  turn: number,
  random: Random,
  voters: number,
  hasWitness: boolean,
): GrayScenario {
  const kind = KINDS.at(turn % KINDS.length) as GrayKind
  const [leastMs, greatestMs] = SEVERITIES_MS[kind]
  const suitsWitness = hasWitness && !ONLY_OF_BROKERS.includes(kind)
  const other = suitsWitness && random() < 0.6 ? 'witness' : 'follower'
  return {
    kind,
    severityMs: Math.round(leastMs * (greatestMs / leastMs) ** random()),
    role: kind !== 'vote' && random() < 0.6 ? 'leader' : other,
    hasSecondVictim: voters === 5 && random() < 0.5,
    sharesDisk: random() < 0.6,
    direction: random() < 0.4 ? 'both' : random() < 0.5 ? 'out' : 'in',
    hasRetention: random() < 0.2,
  }
}
