/** Real clients that send and consume steadily, and the pauses that they see. */
import { setTimeout } from 'node:timers/promises'
import type { Arguments, ClientDriver, Response } from '../../../test/harness/client-driver.ts'
import { type LoadEvent, loadWords, type Sender } from '../../../test/harness/load.ts'
import { medians } from '../../reports/median.ts'
import type { Context, MetricsSnapshot } from '../scenario.ts'

const SENDERS = 3
const PAUSE_MS = 20
const WARM_MESSAGES = 50
/** What is in flight when the senders stop still counts. */
const LAST_MS = 5_000
/** Outlasts a pull's timeout of 30 s and a rebalance after it. */
const DELIVERY_LIMIT_MS = 60_000
const LOOK_MS = 100
const SENDS = ['sync', 'async', 'keyed'] as const
/** The threads of the lane `sync`. */
const SYNC_SENDERS = Array.from({ length: SENDERS }, (_, at) => `sync${at}`)

/** An acknowledged message. */
export interface Trip {
  /** When the application began to send it. */
  readonly sentMs: number
  /** Its first delivery. */
  readonly deliveredMs: number | undefined
}

/** An application that sends and consumes. */
export interface Steady {
  trips(): Trip[]
  /** The times of successes and failures so far, by lane. */
  lanes(): Response
  /** Stops the senders, and resolves with the lanes. */
  stop(): Promise<Response>
}

/**
 * `deliveryMs`: the longest delay of any message that was on its way between `fromMs` and `toMs`.
 * Gaps between deliveries would hide a stalled queue beside one that flows. A message that has not
 * arrived counts until `nowMs`.
 */
export function delaysOf(
  trips: readonly Trip[],
  fromMs: number,
  toMs: number,
  nowMs: number,
): MetricsSnapshot {
  let deliveryMs = 0
  let undelivered = 0
  for (const { sentMs, deliveredMs } of trips) {
    const endMs = deliveredMs ?? nowMs
    if (sentMs > toMs || endMs < fromMs) continue
    deliveryMs = Math.max(deliveryMs, endMs - sentMs)
    if (deliveredMs === undefined) undelivered++
  }
  return { deliveryMs, undelivered }
}

/** `delaysOf`, once the sends that began until `toMs` are over and their messages have arrived. */
export async function finalDelaysOf(
  steady: Steady,
  fromMs: number,
  toMs: number,
): Promise<MetricsSnapshot> {
  for (; ; await setTimeout(LOOK_MS)) {
    const nowMs = Date.now()
    const delays = delaysOf(steady.trips(), fromMs, toMs, nowMs)
    const lanes = steady.lanes()
    const hasResumed = (lane: string): boolean => (timesOf(lanes, lane).at(-1) ?? 0) > toMs
    const senders = [...SENDS, ...SYNC_SENDERS].filter((lane) => lane in lanes)
    const isOver = delays.undelivered === 0 && senders.every(hasResumed)
    if (isOver || nowMs > toMs + DELIVERY_LIMIT_MS) return delays
  }
}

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
  for (const lane of [...SENDS, 'oneWay'].filter((name) => name in response)) {
    // The successes of one thread would hide that another one waits.
    const threads = lane === 'sync' ? SYNC_SENDERS.filter((name) => name in response) : []
    const pausesMs = [lane, ...threads].map((name) =>
      longestPauseMs(response, name, fromMs, toMs ?? Infinity, endMs),
    )
    figures[`${lane}Ms`] = Math.max(...pausesMs)
  }
  for (const lane of SENDS.filter((name) => `${name}Failures` in response)) {
    const failures = String(response[`${lane}Failures`])
      .split(' | ')
      .filter((failure) => Number.parseInt(failure, 10) >= fromMs)
    figures[`${lane}Failed`] = failures.length
    if (failures[0]) process.stderr.write(`  ${lane}: ${failures[0].slice(0, 160)}\n`)
  }
  if ('oneWayLost' in response) figures.oneWayLost = Number(response.oneWayLost)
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

export interface SteadyOptions {
  readonly topic: string
  readonly group: string
  /** Of each sender after a message. Default: 20. */
  readonly pauseMs?: number
}

export interface JavaSteady extends SteadyOptions {
  readonly isOrderly?: boolean
  /** `name=value,…`, with the names of the client's setters. */
  readonly settings?: string | undefined
}

/**
 * A Java application with six threads that each send and pause: three synchronously, one
 * asynchronously, one by key and one one-way. A consumer group gets all of them. Resolves once
 * messages flow.
 */
export async function startJavaSteady(
  driver: ClientDriver,
  { topic, group, pauseMs = PAUSE_MS, isOrderly = false, settings = '' }: JavaSteady,
): Promise<Steady> {
  const sender = { topic, group: 'steady-sync', pauseMs }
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
  const lanes = (): Response => lanesOf(driver.loadEvents)
  return {
    trips: () => tripsOf(driver.loadEvents),
    lanes,
    async stop() {
      await driver.call('loadEnd')
      await setTimeout(LAST_MS)
      return lanes()
    },
  }
}

function nameOf({ kind, number }: LoadEvent): string {
  return `${kind} ${number}`
}

function firstDeliveries(events: readonly LoadEvent[]): Map<string, number> {
  const deliveries = events.filter(({ event }) => event === 'got')
  return new Map(deliveries.reverse().map((one) => [nameOf(one), one.atMs]))
}

/** No broker acknowledges a one-way message. */
function tripsOf(events: readonly LoadEvent[]): Trip[] {
  const deliveries = firstDeliveries(events)
  return events
    .filter(({ event, kind }) => event === 'ack' && kind !== 'oneWay')
    .map((ack) => ({
      sentMs: ack.atMs - Number.parseInt(ack.detail, 10),
      deliveredMs: deliveries.get(nameOf(ack)),
    }))
}

/** Times in ms are separated by blanks, failures by `|`. */
function lanesOf(events: readonly LoadEvent[]): Response {
  const timesIn = (some: readonly LoadEvent[]): string => some.map(({ atMs }) => atMs).join(' ')
  const of = (event: string, lane: string): LoadEvent[] => {
    return events.filter((one) => one.event === event && one.kind.startsWith(lane))
  }
  const deliveries = firstDeliveries(events)
  const oneWays = [...of('ack', 'oneWay'), ...of('fail', 'oneWay')]
  const lanes: Record<string, string | number> = {
    oneWayLost: oneWays.filter((one) => !deliveries.has(nameOf(one))).length,
  }
  for (const lane of [...SENDS, ...SYNC_SENDERS, 'oneWay']) {
    lanes[lane] = timesIn(of('ack', lane))
    const failures = of('fail', lane).map(({ atMs, detail }) => `${atMs} ${detail}`)
    lanes[`${lane}Failures`] = failures.join(' | ')
  }
  return lanes
}

/** The commands of a driver, each with its further arguments. */
export interface SteadyCommands {
  readonly consume: readonly [string, Arguments]
  readonly send: readonly [string, Arguments]
}

/**
 * The same for the clients whose drivers only send and consume: three senders that each wait for
 * the response and then pause, and a consumer group. These drivers repeat a failed send, so only
 * the times of successes are known. Resolves once messages flow.
 */
export async function startSteady(
  driver: ClientDriver,
  { consume, send }: SteadyCommands,
  { topic, group, pauseMs = PAUSE_MS }: SteadyOptions,
): Promise<Steady> {
  const acknowledged: { key: string; lane: string; sentMs: number; atMs: number }[] = []
  const deliveries = new Map<string, number>()
  let isStopped = false
  let sent = 0
  let seen = 0
  await driver.call(consume[0], { topic, group, ...consume[1] })
  driver.watch(() => {
    for (const { key } of driver.deliveries.slice(seen)) {
      if (!deliveries.has(key)) deliveries.set(key, Date.now())
    }
    seen = driver.deliveries.length
  })
  const sendOne = async (lane: string): Promise<void> => {
    const prefix = `steady-${sent++}`
    const sentMs = Date.now()
    await driver.call(send[0], { topic, prefix, count: 1, ...send[1] })
    acknowledged.push({ key: `${prefix}-0`, lane, sentMs, atMs: Date.now() })
  }
  await sendOne('first')
  const senders = SYNC_SENDERS.map(async (lane) => {
    while (!isStopped) await sendOne(lane).then(() => setTimeout(pauseMs))
  })
  const ended = Promise.all(senders)
  const isWarm = driver.until('the first messages', () => deliveries.size >= WARM_MESSAGES)
  await Promise.race([ended, isWarm])
  // A consumer may begin at the end of a queue, behind the first messages.
  const warm = acknowledged.length + SENDERS
  const timesIn = (name: string): string =>
    acknowledged.flatMap(({ lane, atMs }) => (lane.startsWith(name) ? atMs : [])).join(' ')
  const lanes = (): Response =>
    Object.fromEntries(['sync', ...SYNC_SENDERS].map((name) => [name, timesIn(name)]))
  return {
    trips: () =>
      acknowledged
        .slice(warm)
        .map(({ key, sentMs }) => ({ sentMs, deliveredMs: deliveries.get(key) })),
    lanes,
    async stop() {
      isStopped = true
      await ended
      return lanes()
    },
  }
}
