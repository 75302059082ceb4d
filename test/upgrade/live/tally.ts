/**
 * The oracle of a live migration. A message of a `keyed` kind has the key NUMBER % KEYS, and one of
 * the kind `rollback` must never arrive.
 */
import { loadEventOf } from '../../harness/load.ts'

export const KEYS = 8

export interface KindResult {
  readonly kind: string
  readonly acknowledged: number
  readonly failed: number
  readonly lost: number
  readonly duplicated: number
  readonly reordered: number
  readonly longestSendMs: number
  /** From the acknowledgement to the first delivery. */
  readonly longestDeliveryMs: number
  readonly error: string
}

class Kind {
  readonly acknowledged = new Set<number>()
  readonly deliveries = new Map<number, number>()
  /** When each message was acknowledged, until it arrives. */
  readonly pending = new Map<number, number>()
  readonly lastOfKey = new Map<number, number>()
  failed = 0
  reordered = 0
  longestSendMs = 0
  longestDeliveryMs = 0
  error = ''

  get lost(): number[] {
    return [...this.acknowledged].filter((one) => !this.deliveries.has(one))
  }
}

export class Tally {
  /** A cold client's first sends are slow and may fail, so those do not count. */
  isWarm = false
  onDuplicate: ((line: string) => void) | undefined
  readonly #kinds = new Map<string, Kind>()

  onLine(line: string): void {
    const reported = loadEventOf(line)
    if (reported === undefined) return
    const { event, kind: name, number, detail } = reported
    const kind = this.#kinds.get(name) ?? new Kind()
    this.#kinds.set(name, kind)
    if (event === 'ack') {
      kind.acknowledged.add(number)
      if (!this.isWarm) return
      kind.longestSendMs = Math.max(kind.longestSendMs, Number.parseInt(detail, 10))
      if (!kind.deliveries.has(number)) kind.pending.set(number, performance.now())
    } else if (event === 'fail' && this.isWarm) {
      kind.failed += 1
      kind.error = detail
    } else if (event === 'got') {
      kind.deliveries.set(number, (kind.deliveries.get(number) ?? 0) + 1)
      if (kind.deliveries.get(number) === 2)
        this.onDuplicate?.(`delivered again: ${name} ${number}`)
      const delayMs = performance.now() - (kind.pending.get(number) ?? Number.POSITIVE_INFINITY)
      kind.longestDeliveryMs = Math.max(kind.longestDeliveryMs, Math.round(delayMs))
      kind.pending.delete(number)
      if (!name.endsWith('keyed') || kind.deliveries.get(number) !== 1) return
      const isLate = number < (kind.lastOfKey.get(number % KEYS) ?? -1)
      // A send that failed may be stored later.
      if (isLate && kind.acknowledged.has(number)) kind.reordered += 1
      if (!isLate) kind.lastOfKey.set(number % KEYS, number)
    }
  }

  /** How many messages of this kind have arrived. */
  delivered(kind: string): number {
    return this.#kinds.get(kind)?.deliveries.size ?? 0
  }

  acknowledged(kind: string): number {
    return this.#kinds.get(kind)?.acknowledged.size ?? 0
  }

  /** One line for each kind with acknowledged messages that have not arrived. */
  losses(): string[] {
    return [...this.#kinds].flatMap(([name, { lost }]) => {
      return name === 'rollback' || lost.length === 0 ? [] : `lost: ${name} ${lost.join(' ')}`
    })
  }

  results(): KindResult[] {
    return Array.from(this.#kinds, ([kind, counts]) => {
      const { acknowledged, deliveries, lost } = counts
      const isRolledBack = kind === 'rollback'
      const { failed, reordered, longestSendMs, longestDeliveryMs, error } = counts
      return {
        ...{ kind, acknowledged: acknowledged.size, failed },
        lost: isRolledBack ? 0 : lost.length,
        duplicated: [...deliveries.values()].filter((count) => isRolledBack || count > 1).length,
        ...{ reordered, longestSendMs, longestDeliveryMs, error },
      }
    }).sort((left, right) => left.kind.localeCompare(right.kind))
  }
}
