/**
 * Counts and limits what one topic, consumer group or user sends or receives on this replica. The
 * fast path shares the meters of sends. Invariant: a meter without limits never throttles.
 */
import { spend } from '@ringledger/base'
import { type MeterCounts, QUOTA_BURST_MS, type SendMeters } from '@ringledger/hot-path'
import type { QuotaOutcome } from '@ringledger/protocol'
import { type Direction, NO_LIMITS, type QuotaLimits } from '@ringledger/store/state'
import type { SubjectKind } from '../../../shared/throttling.ts'

const NOTHING: MeterCounts = { messages: 0, bytes: 0, delayed: 0, rejected: 0, dropped: 0 }
const PEAK_MS = 3_600_000

export class Meter {
  readonly kind: SubjectKind
  readonly name: string
  readonly direction: Direction
  /** Of its part in the module's memory; 0 if it has none. */
  readonly address: number
  limits: QuotaLimits = NO_LIMITS
  /** What the limits were read from, to notice a change by identity. */
  source: unknown
  /** The highest rates between two samples. They are forgotten after an hour. */
  peak = { messages: 0, bytes: 0, atMs: 0 }
  readonly #shared: SendMeters | undefined
  /** Of this thread, less what earlier owners of the address have counted there. */
  readonly #own = { ...NOTHING }
  #spentUntilMs = Number.NEGATIVE_INFINITY
  /** The totals at the last two samples. */
  #older = NOTHING
  #newer = NOTHING

  constructor(kind: SubjectKind, name: string, direction: Direction, shared?: SendMeters) {
    this.kind = kind
    this.name = name
    this.direction = direction
    this.address = shared?.allocate() ?? 0
    this.#shared = this.address === 0 ? undefined : shared
    if (this.#shared) this.#own = combined(NOTHING, this.#shared.countsOf(this.address), -1)
  }

  get isLimited(): boolean {
    return this.limits !== NO_LIMITS
  }

  /** The fast path would let its sends pass. */
  get needsSlowPath(): boolean {
    return this.isLimited && this.address === 0
  }

  /** Monotonic. While it is in the future, the subject is above its quota. */
  get spentUntilMs(): number {
    return this.#shared?.spentUntilMs(this.address) ?? this.#spentUntilMs
  }

  get totals(): MeterCounts {
    return combined(this.#own, this.#shared?.countsOf(this.address) ?? NOTHING, 1)
  }

  /** Since the sample before the last one. */
  get recent(): MeterCounts {
    return combined(this.totals, this.#older, -1)
  }

  /** Other limits forgive the debt, which a wrong value may have made very large. */
  setLimits(limits: QuotaLimits, source: unknown): void {
    this.source = source
    if (limits.messages === this.limits.messages && limits.bytes === this.limits.bytes) return
    this.limits = limits
    this.#spentUntilMs = Number.NEGATIVE_INFINITY
    this.#shared?.setCosts(this.address, 1000 / limits.messages, 1000 / limits.bytes)
  }

  addUsage(messages: number, bytes: number): void {
    this.#own.messages += messages
    this.#own.bytes += bytes
  }

  /** Returns `spentUntilMs`. With the sign -1, it takes a charge back. */
  charge(messages: number, bytes: number, nowMs: number, sign: 1 | -1 = 1): number {
    if (!this.isLimited) return Number.NEGATIVE_INFINITY
    const { limits } = this
    const costMs =
      sign * Math.max(messages * (1000 / limits.messages), bytes * (1000 / limits.bytes))
    if (this.#shared !== undefined) return this.#shared.spend(this.address, nowMs, costMs)
    this.#spentUntilMs = spend(this.#spentUntilMs, nowMs, costMs, QUOTA_BURST_MS)
    return this.#spentUntilMs
  }

  count(outcome: QuotaOutcome): void {
    this.#own[outcome] += 1
  }

  /** `spanMs`: since the last sample. */
  sample(nowMs: number, spanMs: number): void {
    const { totals, peak } = this
    const growth = combined(totals, this.#newer, -1)
    this.#older = this.#newer
    const isKept = nowMs - peak.atMs < PEAK_MS
    // Idle meters, of which there may be tens of thousands, keep no new objects.
    if (Object.values(growth).some((count) => count > 0)) this.#newer = totals
    else if (isKept || peak.messages === 0) return
    const messages = Math.max((growth.messages * 1000) / spanMs, isKept ? peak.messages : 0)
    const bytes = Math.max((growth.bytes * 1000) / spanMs, isKept ? peak.bytes : 0)
    if (messages !== peak.messages || bytes !== peak.bytes || !isKept) {
      this.peak = { messages, bytes, atMs: nowMs }
    }
  }

  close(): void {
    // A late refund must not reach the next owner of the address.
    this.limits = NO_LIMITS
    this.#shared?.release(this.address)
  }
}

function combined(
  one: MeterCounts,
  other: MeterCounts,
  sign: 1 | -1,
): Record<keyof MeterCounts, number> {
  return {
    messages: one.messages + sign * other.messages,
    bytes: one.bytes + sign * other.bytes,
    delayed: one.delayed + sign * other.delayed,
    rejected: one.rejected + sign * other.rejected,
    dropped: one.dropped + sign * other.dropped,
  }
}
