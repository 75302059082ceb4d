/**
 * Responds to the fast-path sends that a quota has rejected or delayed. Invariant: a delayed
 * response is sent before its connection is drained, because its message is committed.
 */
import type { Clock } from '@ringledger/base'
import type { SendWork } from '@ringledger/hot-path'
import {
  errorResponseMaxBytes,
  ResponseCode,
  type SendExtConstants,
  writeErrorResponse,
} from '@ringledger/protocol'
import { DelayedResponses, overQuotaRemark, type SubjectKind } from '../shared/throttling.ts'
import type { ClientConnection, ConnectionFinder } from '../sockets/client-connection.ts'

export interface ThrottledSendsDependencies {
  readonly clock: Clock
  readonly ext: SendExtConstants
  /** Schedules a turn, which calls `release`. */
  touch(): void
}

export class ThrottledSends {
  readonly #dependencies: ThrottledSendsDependencies
  readonly #delayed = new DelayedResponses()
  /** By meter. */
  readonly #owners = new Map<number, readonly [kind: SubjectKind, name: string]>()
  #last = { meter: 0, remark: Buffer.alloc(0) }
  #timer: NodeJS.Timeout | undefined
  #timerMs = Number.POSITIVE_INFINITY
  #isDraining = false

  constructor(dependencies: ThrottledSendsDependencies) {
    this.#dependencies = dependencies
  }

  setOwner(meter: number | undefined, kind: SubjectKind, name: string): void {
    if (!meter) return
    this.#owners.set(meter, [kind, name])
    this.#last.meter = 0
  }

  beforeTake(work: SendWork): void {
    work.monotonicMs = this.#dependencies.clock.monotonicMs()
  }

  afterTake(work: SendWork, { outbox }: ClientConnection): void {
    const { ext } = this.#dependencies
    work.forEachRejected((opaque, meter) => {
      const remark = this.#remarkOf(meter)
      const at = outbox.claim(errorResponseMaxBytes(remark.length, ext))
      const code = ResponseCode.SYSTEM_BUSY
      outbox.commit(writeErrorResponse(outbox.bytes, at, opaque, code, remark, ext))
    })
  }

  /** Keeps the responses that `work` has just written. */
  delay(work: SendWork, connections: ConnectionFinder): void {
    const { answeredConnection, answersDueMs } = work
    const responses = Buffer.from(work.answers)
    this.#delayed.add(answersDueMs, responses.length, () => {
      connections.get(answeredConnection)?.outbox.write(responses)
    })
  }

  /** At the end of each turn. `mayDelay`: this replica serves, and is not about to stop that. */
  release(mayDelay: boolean): void {
    const delayed = this.#delayed
    if (delayed.nextMs === Number.POSITIVE_INFINITY) return
    const nowMs = this.#dependencies.clock.monotonicMs()
    delayed.release(mayDelay && !this.#isDraining ? nowMs : undefined)
    if (delayed.nextMs === this.#timerMs) return
    clearTimeout(this.#timer)
    this.#timerMs = delayed.nextMs
    if (this.#timerMs === Number.POSITIVE_INFINITY) return
    this.#timer = setTimeout(() => this.#onTimer(), Math.ceil(this.#timerMs - nowMs))
  }

  drain(): void {
    this.#isDraining = true
    this.#dependencies.touch()
  }

  /** A timer may fire slightly early; `release` then sets another one. */
  #onTimer(): void {
    this.#timerMs = Number.POSITIVE_INFINITY
    this.#dependencies.touch()
  }

  #remarkOf(meter: number): Buffer {
    if (meter !== this.#last.meter) {
      const [kind, name] = this.#owners.get(meter) ?? ['topic', '']
      this.#last = { meter, remark: Buffer.from(overQuotaRemark(kind, name)) }
    }
    return this.#last.remark
  }
}
