/**
 * The only caller of the application's state machine. Invariant: between two calls, the state
 * contains exactly the commands up to `index`, unless a call has thrown `HALTED`.
 */
import { assert, LedgerError } from '@ringledger/base'
import { encodeSnapshot, type MachineSnapshot } from '@ringledger/io/internal'
import { ENTRY_HEADER_BYTES } from '@ringledger/protocol'
import { kindOf, wrongBody } from '../importer/arguments.ts'
import type { Appended } from '../shared/ledger.ts'
import type { CommandFormat } from './command-format.ts'
import type { StateMachine } from './state-machine.ts'

export class AppliedState<Command, Result> {
  /** It also passes the entries that open terms, which are no commands. */
  index = -1
  /** The end of the last command. */
  endPosition = 0
  #last: Pick<Appended, 'index' | 'term'> = { index: -1, term: 0 }
  readonly #machine: StateMachine<Command, Result>
  readonly #format: CommandFormat<Command>
  readonly #halt: (reason: string, cause: unknown) => void

  /** `halt` is called synchronously, so that nothing reads or saves a half-changed state. */
  constructor(
    machine: StateMachine<Command, Result>,
    format: CommandFormat<Command>,
    halt: (reason: string, cause: unknown) => void,
  ) {
    this.#machine = machine
    this.#format = format
    this.#halt = halt
  }

  get lastCommand(): Pick<MachineSnapshot, 'index' | 'endPosition'> {
    return { index: this.#last.index, endPosition: this.endPosition }
  }

  /** `callers` get the results, one for each command of the entry. */
  apply(
    entry: Appended,
    body: Uint8Array,
    callers?: readonly { resolve(result: Result): void }[],
  ): void {
    assert(entry.index > this.index, 'each command is applied once')
    try {
      this.#format.split(body).forEach((command, at) => {
        const result = this.#machine.apply(command)
        requireSynchronous(result)
        callers?.[at]?.resolve(result)
      })
      this.index = entry.index
      this.endPosition = entry.position + ENTRY_HEADER_BYTES + body.length
      this.#last = entry
    } catch (error) {
      throw this.#failed(`entry ${entry.index} could not be applied`, error)
    }
  }

  restore({ index, term, endPosition, state }: MachineSnapshot): void {
    try {
      requireSynchronous(this.#machine.restore(state))
    } catch (error) {
      throw this.#failed(`the snapshot at index ${index} could not be restored`, error)
    }
    this.index = index
    this.endPosition = endPosition
    this.#last = { index, term }
  }

  capture(): MachineSnapshot {
    const state = this.#machine.snapshot()
    if (wrongBody(state) !== undefined) {
      throw new TypeError(`snapshot must return a Buffer or Uint8Array, not ${kindOf(state)}`)
    }
    const { index, term } = this.#last
    return encodeSnapshot({ index, term, endPosition: this.endPosition }, state)
  }

  #failed(what: string, cause: unknown): LedgerError {
    const reason = `${what} (${messageOf(cause)}); correct the state machine, and open it again`
    this.#halt(reason, cause)
    return new LedgerError('HALTED', reason, { cause })
  }
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

function requireSynchronous(result: unknown): void {
  if (result instanceof Promise) throw new TypeError('a promise was returned instead of a result')
}
