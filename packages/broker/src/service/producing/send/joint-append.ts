/**
 * Appends the messages of one call together, after each has had its own lookup for deduplication.
 * Invariants: they are stored in the call's order, whichever lookup ends first; none is stored
 * after an earlier one has failed.
 */
import type { AppendResult } from '../../../shared/core-port-api.ts'
import { OWN_SLOTS, writeOwnSlot } from '../../../shared/core-port-api.ts'
import type { TermScope } from '../../common/context/term.ts'
import type { Needs } from '../context.ts'

type OnAppended = (result: AppendResult) => void
/** Like `CorePort.append`, but it always calls back, and perhaps at once. */
export type Append = (queueSlot: number, bytes: Buffer, onDone: OnAppended) => void

interface Write {
  readonly bytes: Buffer
  readonly onDone: OnAppended
}

type Outcome = Write | 'duplicate' | 'failed'

export class JointAppend {
  readonly #context: Needs<'port' | 'role'>
  readonly #scope: TermScope
  readonly #outcomes: (Outcome | undefined)[]
  #openCount: number

  constructor(context: Needs<'port' | 'role'>, count: number) {
    this.#context = context
    this.#scope = context.role.scope
    this.#outcomes = new Array(count).fill(undefined)
    this.#openCount = count
  }

  appendAt(place: number): Append {
    return (queueSlot, reused, onDone) => {
      const bytes = Buffer.from(reused)
      writeOwnSlot(bytes, 0, queueSlot)
      this.#note(place, { bytes, onDone })
    }
  }

  /** The send has its result, with or without an append. */
  end(place: number, isStored: boolean): void {
    if (this.#outcomes[place] === undefined) this.#note(place, isStored ? 'duplicate' : 'failed')
  }

  #note(place: number, outcome: Outcome): void {
    const all = this.#outcomes
    all[place] = outcome
    if (--this.#openCount > 0) return
    const end = all.includes('failed') ? all.indexOf('failed') : all.length
    const isWrite = (one: Outcome | undefined): one is Write => typeof one === 'object'
    const failed = all.slice(end).filter(isWrite)
    const writes = all.slice(0, end).filter(isWrite)
    // Another leader may have stored one of them since its lookup.
    const code = this.#scope.isOver ? 'NOT_LEADER' : 'BUSY'
    const isWritten = writes.length === 0 || (!this.#scope.isOver && this.#append(writes))
    for (const { onDone } of isWritten ? failed : [...writes, ...failed])
      onDone({ ok: false, code })
  }

  #append(writes: readonly Write[]): boolean {
    const bytes = Buffer.concat(writes.map((one) => one.bytes))
    return this.#context.port.appendBatch(OWN_SLOTS, bytes, (results) => {
      for (const [at, result] of results.entries()) writes[at]?.onDone(result)
    })
  }
}
