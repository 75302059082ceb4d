/** Real clients that send and consume steadily, and the pauses that they see. */
import { setTimeout } from 'node:timers/promises'
import type { ClientDriver, Response } from '../../test/harness/client-driver.ts'
import { type LoadEvent, loadWords, type Sender } from '../../test/harness/load.ts'
import { medians } from '../suite/median.ts'
import type { Context, MetricsSnapshot } from '../suite/scenario.ts'

const SENDERS = 3
const PAUSE_MS = 20
const WARM_MESSAGES = 50
/** What is in flight when the senders stop still counts. */
const LAST_MS = 5_000
const SENDS = ['sync', 'async', 'keyed'] as const
/** The threads of the lane `sync`. */
const SYNC_SENDERS = Array.from({ length: SENDERS }, (_, at) => `sync${at}`)

/** The times of a lane's successes, in order; none for a lane that the client's driver lacks. */
function timesOf(response: Response, lane: string): number[] {
  const texts = String(response[lane] ?? '').split(' ')
  return texts
    .filter(Boolean)
    .map(Number)
    .sort((a, b) => a - b)
}

/** A pause in progress at `toMs` counts until the lane resumes, or else until `endMs`. */
export function longestPauseMs(
  response: Response,
  lane: string,
  fromMs: number,
  toMs: number,
  endMs: number = toMs,
): number {
  const later = timesOf(response, lane).filter((ms) => ms > fromMs)
  const times = later.filter((ms) => ms < toMs)
  const ends = [...times, later[times.length] ?? endMs]
  return Math.max(...ends.map((ms, at) => ms - (times[at - 1] ?? fromMs)))
}

/**
 * The longest time without a success in each lane, as `syncMs` and so on, and the failed sends.
 * Without `toMs` it counts until the last successful send, so that a lane that never resumes does
 * not end the measurement.
 */
export function pausesOf(response: Response, fromMs: number, toMs?: number): MetricsSnapshot {
  const endMs =
    toMs ?? Math.max(fromMs, ...SENDS.map((lane) => timesOf(response, lane).at(-1) ?? 0))
  const figures: Record<string, number> = {}
  for (const lane of [...SENDS, 'oneWay', 'push'].filter((name) => name in response)) {
    figures[`${lane}Ms`] = longestPauseMs(response, lane, fromMs, toMs ?? Infinity, endMs)
  }
  for (const lane of SENDS.filter((name) => `${name}Failures` in response)) {
    const failures = String(response[`${lane}Failures`]).split(' | ').filter(Boolean)
    figures[`${lane}Failed`] = failures.length
    if (failures[0]) process.stderr.write(`  ${lane}: ${failures[0].slice(0, 160)}\n`)
  }
  for (const name of ['oneWayLost', 'longestWaitMs'].filter((one) => one in response)) {
    figures[name] = Number(response[name])
  }
  return figures
}

/** Reports each round at once, and the median and the worst of each client at the end. */
export class PauseTable {
  readonly #context: Context
  readonly #rounds = new Map<string, MetricsSnapshot[]>()

  constructor(context: Context) {
    this.#context = context
  }

  /** `bars` are upper limits of the figures. */
  add(group: string, figures: MetricsSnapshot, bars: MetricsSnapshot): void {
    const rounds = [...(this.#rounds.get(group) ?? []), figures]
    this.#rounds.set(group, rounds)
    this.#context.point({ group, at: rounds.length, label: `round ${rounds.length}`, figures })
    const missed = Object.entries(figures).filter(([name, value]) => value > (bars[name] ?? value))
    this.#context.missed(missed.map(([name, value]) => `${group}: ${name} is ${value}`))
  }

  summarize(): void {
    if (this.#rounds.size === 0) this.#context.missed(['no round counted'])
    for (const [group, rounds] of this.#rounds) {
      const figures = medians(rounds)
      const worst = Object.keys(figures).map((name) => {
        return [name, Math.max(...rounds.map((round) => round[name] ?? 0))]
      })
      this.#context.point({ group, at: 0, label: 'median', figures })
      this.#context.point({ group, at: 0, label: 'worst', figures: Object.fromEntries(worst) })
    }
  }
}

export interface JavaSteady {
  readonly topic: string
  readonly group: string
  readonly isOrderly?: boolean
  /** `name=value,…`, with the names of the client's setters. */
  readonly settings?: string | undefined
}

/**
 * A Java application with six threads that each send a message every 20 ms: three synchronously,
 * one asynchronously, one by key and one one-way. A consumer group gets all of them. Resolves once
 * messages flow, with the function that stops the senders.
 */
export async function startJavaSteady(
  driver: ClientDriver,
  { topic, group, isOrderly = false, settings = '' }: JavaSteady,
): Promise<() => Promise<Response>> {
  const sender = { topic, group: 'steady-sync', pauseMs: PAUSE_MS }
  const senders: Sender[] = [
    ...SYNC_SENDERS.map((kind) => ({ ...sender, kind })),
    { ...sender, kind: 'keyed', mode: 'keyed' },
    { ...sender, kind: 'async', mode: 'async', group: 'steady-async' },
    { ...sender, kind: 'oneWay', mode: 'oneway', group: 'steady-oneway' },
  ]
  const words = loadWords({
    senders,
    consumers: [{ group, topic, mode: isOrderly ? 'orderly' : 'concurrent' }],
    settings: Object.fromEntries(
      settings.split(',').flatMap((one) => (one ? [one.split('=')] : [])),
    ),
  })
  await driver.say('load', words)
  const delivered = (): number => driver.loadEvents.filter(({ event }) => event === 'got').length
  await driver.until('the first messages', () => delivered() >= WARM_MESSAGES)
  const warmMs = Date.now()
  return async () => {
    await driver.call('loadEnd')
    await setTimeout(LAST_MS)
    return lanesOf(driver.loadEvents, warmMs)
  }
}

/** Times in ms are separated by blanks, failures by `|`. */
function lanesOf(events: readonly LoadEvent[], warmMs: number): Response {
  const nameOf = ({ kind, number }: LoadEvent): string => `${kind} ${number}`
  const timesIn = (some: readonly LoadEvent[]): string => some.map(({ atMs }) => atMs).join(' ')
  const of = (event: string, lane: string): LoadEvent[] => {
    return events.filter((one) => one.event === event && one.kind.startsWith(lane))
  }
  const deliveries = Map.groupBy(of('got', ''), nameOf)
  const firsts = [...deliveries.values()].flatMap((all) => all.slice(0, 1))
  const waitsMs = firsts
    .filter(({ detail: storedMs }) => Number(storedMs) >= warmMs)
    .map(({ atMs, detail: storedMs }) => atMs - Number(storedMs))
  const oneWays = [...of('ack', 'oneWay'), ...of('fail', 'oneWay')]
  const lanes: Record<string, string | number> = {
    push: timesIn(firsts),
    oneWayLost: oneWays.filter((one) => !deliveries.has(nameOf(one))).length,
    longestWaitMs: waitsMs.reduce((longest, ms) => Math.max(longest, ms), 0),
  }
  for (const lane of [...SENDS, ...SYNC_SENDERS, 'oneWay']) {
    lanes[lane] = timesIn(of('ack', lane))
    const failures = of('fail', lane).map(({ atMs, detail }) => `${atMs} ${detail}`)
    lanes[`${lane}Failures`] = failures.join(' | ')
  }
  return lanes
}

/**
 * The same for the clients whose drivers only send and consume: three senders that
 * each wait for the response and then pause for 20 ms, and a consumer group. These drivers repeat a
 * failed send, so only the times of successes are known. Resolves once messages flow, with the
 * function that stops the senders.
 */
export async function startSteady(
  driver: ClientDriver,
  isGrpc: boolean,
  place: { readonly topic: string; readonly group: string },
): Promise<() => Promise<Response>> {
  const sync: number[] = []
  const push: number[] = []
  let isStopped = false
  let sent = 0
  await driver.call(isGrpc ? 'push' : 'join', { ...place, member: 'steady' })
  const consumed = driver.until('the end', () => {
    while (push.length < driver.deliveries.length) push.push(Date.now())
    return isStopped
  })
  const send = async (): Promise<void> => {
    const values = { topic: place.topic, prefix: `steady-${sent++}`, count: 1 }
    await driver.call(isGrpc ? 'send' : 'produce', values)
    sync.push(Date.now())
  }
  await send()
  const senders = Array.from({ length: SENDERS }, async () => {
    while (!isStopped) await send().then(() => setTimeout(PAUSE_MS))
  })
  const ended = Promise.all([...senders, consumed])
  const isWarm = driver.until('the first messages', () => push.length >= WARM_MESSAGES)
  await Promise.race([ended, isWarm])
  return async () => {
    isStopped = true
    // A line from the client ends the wait for deliveries.
    await Promise.all([ended, send()])
    return { sync: sync.join(' '), push: push.join(' ') }
  }
}
