/** What the guarantees promise during a lasting fault. Nothing here reads the product's limits. */
import type { Degradation } from '@ringledger/base'
import type { GrayKind, GrayScenario } from './scenario.ts'

/** A fault of this severity is no reason for a failover or an alert. */
const HARMLESS_MS = 50
/** A fault of this severity counts as a hang. */
const HUNG_MS = 8_000
/** The longest pause when the leader is healthy, hangs, or is slow. */
const BOUNDS_MS = { healthy: 4_000, hung: 8_000, slow: 20_000 } as const
/**
 * The syncs that a request may wait for. A leader with a slow disk also begins segments and saves
 * its tables in between, which the small limits of the simulation make frequent.
 */
const SYNCS_IN_A_ROW = { vote: 20, allDisks: 50 } as const
/** The clients that follow routes fill further segments and queues, each with its own syncs. */
const SYNCS_FOR_ROUTED_CLIENTS = 10
/** A thread whose pauses are shorter is not stuck (docs/operate/troubleshooting.md). */
const STUCK_MS = 3_500
/** A pop, its checkpoint, the read and the copy of a redelivery, and another pop: one pause each. */
const PAUSES_OF_REDELIVERY = 10

const CAUSES: Partial<Record<GrayKind, readonly Degradation[]>> = {
  disk: ['slow_disk'],
  ioThread: ['slow_disk', 'stuck_thread'],
  brokerThread: ['stuck_thread'],
  mainThread: ['stuck_thread'],
  networkThread: ['stuck_thread'],
}

export interface Expectations {
  /** For a send to succeed, and for an acknowledged message to be delivered. */
  readonly boundMs: number
  readonly leaderStays: boolean
  readonly mayNameVictims: boolean
  /** The leader must name each victim with one of these. Empty: it need not. */
  readonly causes: readonly Degradation[]
}

/** A pop that has to read its messages again can outlast their invisible time. */
export function popBoundMsOf({ kind, role, severityMs }: GrayScenario, boundMs: number): number {
  // docs/guarantees.md: "Until then, deliveries are late"
  const staysSlow = kind === 'brokerThread' && role === 'leader' && severityMs < STUCK_MS
  return staysSlow ? Math.max(boundMs, PAUSES_OF_REDELIVERY * severityMs) : boundMs
}

export function expectationsOf(gray: GrayScenario, hasRoutedClients: boolean): Expectations {
  const { kind, role, severityMs } = gray
  if (kind === 'largeMessages') {
    const boundMs = BOUNDS_MS.healthy + 2 * severityMs
    return { boundMs, leaderStays: true, mayNameVictims: false, causes: [] }
  }
  const mayNameVictims = severityMs > HARMLESS_MS
  if (kind === 'vote' || kind === 'allDisks') {
    // Every majority has a slow disk.
    const syncs = SYNCS_IN_A_ROW[kind] + (hasRoutedClients ? SYNCS_FOR_ROUTED_CLIENTS : 0)
    const boundMs = BOUNDS_MS.hung + syncs * severityMs
    return { boundMs, leaderStays: kind === 'allDisks', mayNameVictims, causes: [] }
  }
  // The narrowest link still delivers.
  const isHung = severityMs >= HUNG_MS && kind !== 'linkRate'
  const leaderStays = role !== 'leader' || severityMs <= HARMLESS_MS
  const boundMs = BOUNDS_MS[leaderStays ? 'healthy' : isHung ? 'hung' : 'slow']
  return { boundMs, leaderStays, mayNameVictims, causes: (isHung && CAUSES[kind]) || [] }
}
