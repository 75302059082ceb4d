/**
 * After the seal, moves the old brokers to broker ids that no new replica has, and keeps them from
 * becoming a master until the operator has stopped them. Every replica does so, because the work is
 * idempotent and must not depend on one of them.
 */
import type { EventLog } from '@ringledger/base'
import { OLD_MASTER_ID, type OldBrokers } from './old-brokers.ts'
import type { Attempt, Seal } from './records.ts'
import { messageOf, type Timers } from './remote.ts'

const ROUND_MS = 1_000
const GROWTH_BACKOFF = 4
/** After this time the addresses may belong to other brokers. */
const GUARD_MS = 60 * 60_000

export class Retirement {
  readonly #old: OldBrokers
  readonly #attempt: Attempt
  readonly #seal: Seal
  readonly #timers: Timers
  readonly #log: EventLog
  readonly #warnings = new Map<string, string>()
  #isClosed = false

  constructor(old: OldBrokers, attempt: Attempt, seal: Seal, timers: Timers, log: EventLog) {
    this.#old = old
    this.#attempt = attempt
    this.#seal = seal
    this.#timers = timers
    this.#log = log
  }

  get addresses(): string[] {
    const { master, others, absent } = this.#attempt
    return [master, ...others, ...absent]
  }

  /** Until all clients have routes without the relay. */
  get remainingMs(): number {
    return Math.max(0, this.#seal.atMs + this.#attempt.waitMs - this.#timers.wallMs())
  }

  get warnings(): string[] {
    return [...this.#warnings.values()]
  }

  /** Never rejects. */
  async work(): Promise<void> {
    await Promise.all(this.addresses.map((address, at) => this.#guard(address, OLD_MASTER_ID + at)))
  }

  close(): void {
    this.#isClosed = true
  }

  async #guard(address: string, id: number): Promise<void> {
    const { atMs, endPosition } = this.#seal
    let isRetired = false
    let growthRound = GROWTH_BACKOFF
    for (let round = 1; this.#timers.wallMs() < atMs + GUARD_MS; round++) {
      // First, because the held requests are being released now.
      await this.#timers.after(ROUND_MS)
      if (this.#isClosed) return
      try {
        const wasMaster = await this.#old.retire(address, id, !isRetired)
        isRetired = true
        this.#warnings.delete(address)
        if (wasMaster) this.#alarm(address, 'became a master again, and was fenced')
        // Reporting the end of its log costs Apache 5 much more than reporting its role.
        const isDue = wasMaster || round >= growthRound
        if (round >= growthRound) growthRound = GROWTH_BACKOFF * round
        if (isDue && (await this.#old.rangeOf(address)).maxPosition > endPosition) {
          this.#alarm(address, await this.#growthText(address))
        }
      } catch (error) {
        const advice = 'do not start it again with its old configuration'
        if (!isRetired) this.#warnings.set(address, `${messageOf(error)}; ${advice}`)
      }
    }
  }

  /** An elected broker runs its services until it is fenced again, but the stamp rejects sends. */
  async #growthText(address: string): Promise<string> {
    const { electsMaster, stamp } = this.#attempt
    const grown = `has stored messages after position ${this.#seal.endPosition}`
    const { startAcceptSendRequestTimeStamp } = await this.#old.settingsOf(address)
    if (!electsMaster || startAcceptSendRequestTimeStamp !== stamp) {
      return `${grown}, which were not migrated`
    }
    return (
      `${grown}, although it rejects sends. That is expected after an election: it has repeated ` +
      'deliveries of delayed, timer and popped messages, which the new broker group makes too'
    )
  }

  #alarm(address: string, what: string): void {
    const line = `the old broker ${address} ${what}`
    if (!this.#warnings.has(line)) this.#log(line, 'migration.old_broker_active', { address })
    this.#warnings.set(line, line)
  }
}
