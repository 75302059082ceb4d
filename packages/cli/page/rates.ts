/**
 * Messages a second in the last minutes, from the totals that brokers count. Kept while the page is
 * open, also when another view is shown.
 */
import { useEffect, useState } from 'preact/hooks'
import { type Rejection, read } from './cluster-client.ts'

export interface BrokerNode {
  readonly cluster: string
  readonly broker: string
  /** 0: it leads; -1: it should be there, but no name server lists it. */
  readonly id: number
  readonly address: string
  /** `n1 (10.0.0.12)` */
  readonly name: string
  readonly answers: boolean
  /** It copies the log, and has no vote. */
  readonly learner?: boolean
  /** It is there, but does not tell this user. */
  readonly refusal?: string
  readonly runtime?: Readonly<Record<string, string>>
}

export interface Watched {
  readonly nodes?: readonly BrokerNode[]
  /** When `nodes` was told, in seconds since 1970. */
  readonly atSeconds?: number
  readonly error?: Rejection
  /** Times in seconds, then messages in and out a second, and how long sends take. */
  readonly rates: readonly [number[], (number | null)[], (number | null)[], (number | null)[]]
}

interface Totals {
  readonly atMs: number
  readonly put: number
  readonly got: number
  /** Milliseconds within which 99 of 100 sends of the last minute were answered. */
  readonly sendMs: number
}

const EVERY_MS = 2_000
const KEPT = 150

let watched: Watched = { rates: [[], [], [], []] }
let before: Totals | undefined
const listeners = new Set<(now: Watched) => void>()

/** Begins to watch; it goes on until the page is closed. */
export async function watch(): Promise<never> {
  addEventListener('signed', () => void look())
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

/** Only leaders take messages, and consumers read from them. */
function totalsOf(nodes: readonly BrokerNode[]): Totals {
  const leaders = nodes.filter(({ id }) => id === 0)
  const sum = (name: string): number =>
    leaders.reduce((total, { runtime }) => total + Number(runtime?.[name] ?? Number.NaN), 0)
  const [put, got] = [sum('msgPutTotalTodayNow'), sum('msgGetTotalTodayNow')]
  const sendMs = Math.max(...leaders.map(({ runtime }) => Number(runtime?.putLatency99)))
  return { atMs: Date.now(), put, got, sendMs }
}

/** A new leader counts anew: there is no rate between two leaders. */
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
  watched = { ...watched, rates: rates.map((all) => all.slice(-KEPT)) as never }
}
