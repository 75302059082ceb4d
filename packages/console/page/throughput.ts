/**
 * Polls the brokers, and derives the throughput from their counters, whichever view is shown. For
 * the hour before the page was opened, the brokers have samples of their own.
 */
import type { StatusValues } from '@ringledger/protocol'
import { useEffect, useState } from 'preact/hooks'
import { type Rejection, read } from './cluster-client.ts'

/** As the replica's peers see it. */
export interface ReplicaHealth {
  /** The cause, such as `slow_disk`. */
  readonly degraded?: string
  readonly replicating?: boolean
  readonly roundTripMs?: number
}

export interface BrokerNode extends ReplicaHealth {
  readonly cluster: string
  readonly broker: string
  /** 0: the leader; -1: an expected replica that no name server lists. */
  readonly id: number
  readonly address: string
  /** `n1 (10.0.0.12)` */
  readonly name: string
  readonly answers: boolean
  /** The replica replicates the log without voting. */
  readonly learner?: boolean
  readonly siteName?: string
  /** The replica is a learner at a standby site. */
  readonly standby?: boolean
  readonly behindMs?: number
  /** Another Raft group has superseded the replica's. */
  readonly fenced?: boolean
  /** The replica is being added, and has not registered yet. */
  readonly joining?: { readonly isConnected: boolean; readonly behindBytes: number }
  /** Set if the replica is running but rejects this user. */
  readonly refusal?: string
  readonly status?: StatusValues
}

export interface Watched {
  readonly nodes?: readonly BrokerNode[]
  /** When `nodes` was received, in seconds since 1970. */
  readonly atSeconds?: number
  readonly error?: Rejection
  /** Timestamps in seconds, inbound and outbound messages per second, and send latency. */
  readonly rates: readonly [number[], (number | null)[], (number | null)[], (number | null)[]]
}

interface Totals {
  readonly atMs: number
  readonly put: number
  readonly got: number
  /** The 99th percentile of the send latency in the last minute. */
  readonly sendMs: number
}

const EVERY_MS = 2_000
/** The interval of the brokers' own samples. */
const STEP_MS = 10_000
const KEPT_SECONDS = 3_600

let watched: Watched = { rates: [[], [], [], []] }
let before: Totals | undefined
const listeners = new Set<(now: Watched) => void>()

/** Polls until the page is closed. */
export async function watch(): Promise<never> {
  addEventListener('signed', () => void look().then(addEarlier))
  void addEarlier()
  for (;;) {
    if (document.visibilityState === 'visible') await look()
    await new Promise((next) => setTimeout(next, EVERY_MS))
  }
}

async function look(): Promise<void> {
  try {
    const nodes = await read<BrokerNode[]>('clusterList', { missing: true })
    add(totalsOf(nodes))
    watched = { nodes, atSeconds: Date.now() / 1_000, rates: watched.rates }
  } catch (error) {
    before = undefined
    watched = { ...watched, error: error as Rejection }
  }
  for (const listener of listeners) listener(watched)
}

/** Without the permission, or with Apache's brokers, the charts begin now. */
async function addEarlier(): Promise<void> {
  const history = await read<{ samples: number[][] }>('throughputHistory').catch(() => undefined)
  const [[firstSeconds = Date.now() / 1_000]] = watched.rates
  const earlier = (history?.samples ?? [])
    .flatMap(([atMs = 0, put = 0, got = 0, sendMs = 0], at, all) => {
      const point = [atMs / 1_000, put, got, sendMs || null]
      // A chart would draw a line across the time that no leader remembers.
      const hasGap = (all[at + 1]?.[0] ?? firstSeconds * 1_000 - STEP_MS) - atMs > 2 * STEP_MS
      return hasGap ? [point, [(atMs + STEP_MS) / 1_000, null, null, null]] : [point]
    })
    .filter(([seconds]) => (seconds as number) < firstSeconds)
  const rates = watched.rates.map((later, at) => [...earlier.map((one) => one[at]), ...later])
  watched = { ...watched, rates: rates as never }
}

export function useCluster(): Watched {
  const [state, setState] = useState(watched)
  useEffect(() => {
    listeners.add(setState)
    return () => {
      listeners.delete(setState)
    }
  }, [])
  return state
}

/** Only leaders count: they accept the sends and serve the consumers. */
function totalsOf(nodes: readonly BrokerNode[]): Totals {
  const leaders = nodes.filter(({ id }) => id === 0)
  const sum = (name: 'msgPutTotalTodayNow' | 'msgGetTotalTodayNow'): number =>
    leaders.reduce((total, { status }) => total + (status?.[name] ?? Number.NaN), 0)
  const [put, got] = [sum('msgPutTotalTodayNow'), sum('msgGetTotalTodayNow')]
  const timesMs = leaders.map(({ status }) => status?.putLatency99 ?? Number.NaN)
  const sendMs = timesMs.reduce((most, timeMs) => Math.max(most, timeMs), -Infinity)
  return { atMs: Date.now(), put, got, sendMs }
}

/** Counters restart at a failover, which leaves a gap in the series. */
function add(now: Totals): void {
  const seconds = before === undefined ? Number.NaN : (now.atMs - before.atMs) / 1_000
  const rate = (count: number): number | null => (count >= 0 ? count / seconds : null)
  const [times, puts, gots, sends] = watched.rates
  const put = rate(now.put - (before?.put ?? Number.NaN))
  const got = rate(now.got - (before?.got ?? Number.NaN))
  before = now
  const rates = [
    [...times, now.atMs / 1_000],
    [...puts, put],
    [...gots, got],
    [...sends, now.sendMs > 0 ? now.sendMs : null],
  ]
  const oldCount = times.filter((seconds) => seconds < now.atMs / 1_000 - KEPT_SECONDS).length
  watched = { ...watched, rates: rates.map((all) => all.slice(oldCount)) as never }
}
