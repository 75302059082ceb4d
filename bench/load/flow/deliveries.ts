/**
 * Records when each message of an open-loop load reaches each consumer group. Latency counts from
 * the scheduled send time, which avoids coordinated omission. Invariant: `missing` is the number of
 * deliveries of acknowledged messages that have not happened yet.
 */
import { LatencyRecorder, type LatencySummary } from '../latency.ts'
import type { Schedule } from '../schedule.ts'

export class Deliveries {
  readonly #schedule: Schedule
  readonly #arrivedMs: readonly Float64Array[]
  readonly #acknowledgedMs: Float64Array
  #missing = 0
  #duplicates = 0

  constructor(schedule: Schedule, consumerGroups: number) {
    this.#schedule = schedule
    this.#acknowledgedMs = new Float64Array(schedule.total).fill(Number.NaN)
    this.#arrivedMs = Array.from({ length: consumerGroups }, () =>
      new Float64Array(schedule.total).fill(Number.NaN),
    )
  }

  get missing(): number {
    return this.#missing
  }

  get duplicates(): number {
    return this.#duplicates
  }

  /** A consumer can receive a message before its producer receives the acknowledgement. */
  onAcknowledged(number: number, nowMs: number = performance.now()): void {
    this.#acknowledgedMs[number] = nowMs
    for (const arrivedMs of this.#arrivedMs) if (Number.isNaN(arrivedMs[number])) this.#missing++
  }

  /** @throws Error for a message that is not part of the load */
  onArrived(consumerGroup: number, number: number, nowMs: number): void {
    const arrivedMs = this.#arrivedMs[consumerGroup]
    if (arrivedMs?.[number] === undefined) throw new Error(`message ${number} was never sent`)
    if (!Number.isNaN(arrivedMs[number])) {
      this.#duplicates++
      return
    }
    arrivedMs[number] = nowMs
    if (!Number.isNaN(this.#acknowledgedMs[number])) this.#missing--
  }

  /** Of all deliveries of the messages that were scheduled in this interval. */
  latency(fromMs: number, toMs: number): LatencySummary {
    return this.#since((number) => this.#schedule.intendedMs(number), fromMs, toMs)
  }

  /** The same from each acknowledgement on. A delivery that precedes it counts as 0. */
  sinceAcknowledgement(fromMs: number, toMs: number): LatencySummary {
    return this.#since((number) => this.#acknowledgedMs[number] as number, fromMs, toMs)
  }

  #since(startMsOf: (number: number) => number, fromMs: number, toMs: number): LatencySummary {
    const recorder = new LatencyRecorder()
    const end = this.#schedule.dueBy(toMs)
    for (let number = this.#schedule.dueBy(fromMs); number < end; number++) {
      const startMs = startMsOf(number)
      for (const arrivedMs of this.#arrivedMs) {
        const atMs = arrivedMs[number] as number
        if (!Number.isNaN(atMs - startMs)) recorder.record(startMs, atMs)
      }
    }
    return recorder.summary()
  }
}
