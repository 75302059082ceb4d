/**
 * The only caller of the application's state machine. Invariant: while `isWhole`, between two calls
 * the state and the sessions contain exactly the commands up to `index`.
 */
import { assert, LedgerError } from '@ringledger/base'
import type { SnapshotFile, SnapshotPoint } from '@ringledger/io'
import { ENTRY_HEADER_BYTES } from '@ringledger/protocol'
import { unlessAborted } from '../importer/abort-listeners.ts'
import type { Appended } from '../shared/ledger.ts'
import type { CommandFormat } from './command-format.ts'
import { lacksSpace } from './no-space.ts'
import { SESSION_HEADER_BYTES, type SessionHeader, Sessions, sessionHeaderOf } from './sessions.ts'
import type { StreamingStateMachine } from './state-machine.ts'
import { type AnyStateMachine, requireSynchronous, restoreFrom, streamOf } from './streams.ts'

export interface Checkpoint extends SnapshotPoint {
  readonly sessions: Sessions
  /** See `state-id.ts`. Absent in checkpoints that were stored up to 0.6.0. */
  readonly stateId?: string | undefined
}

export interface StateListener {
  /** Called synchronously, so that nothing reads or saves a half-changed state. */
  halt(reason: string, cause: unknown): void
  /** `results` is undefined if the batch was skipped. */
  onSessionEntry(header: SessionHeader, results: unknown[] | undefined): void
  /** After each entry with commands. `previousIndex` is that of the one before. */
  onEntry(index: number, previousIndex: number): void
  onRestored(): void
}

export interface RestoreOptions {
  /** After it has fired, the state is of no use. */
  readonly signal: AbortSignal
  /** Ends the wait for the application. */
  readonly abandoned: AbortSignal
  /** Throws unless the log can continue a state that ends elsewhere than its snapshot says. */
  confirm(point: SnapshotPoint): void | Promise<void>
}

const EMPTY: SnapshotPoint = { index: -1, term: 0, endPosition: 0 }
/** No release takes this for a checkpoint. */
const RESTORING = '{"index":-1,"isRestoring":true}'

export class AppliedState<Command, Result> {
  /** It also passes the entries that open terms, which are no commands. */
  index = -1
  lastCommand: SnapshotPoint = EMPTY
  sessions: Sessions = new Sessions()
  /** False during a restore, and while a state on disk is not that of this log. */
  isWhole = true
  stateId: string | undefined
  #checkpointed: SnapshotPoint | undefined = this.lastCommand
  readonly #machine: AnyStateMachine<Command, Result>
  readonly #format: CommandFormat<Command>
  readonly #listener: StateListener

  constructor(
    machine: AnyStateMachine<Command, Result>,
    format: CommandFormat<Command>,
    listener: StateListener,
  ) {
    this.#machine = machine
    this.#format = format
    this.#listener = listener
  }

  get isOnDisk(): boolean {
    return this.#machine.saveCheckpoint !== undefined
  }

  /** `callers` get the results, one for each command. Call `checkpoint` before the next `await`. */
  apply(
    { index, term, position }: Appended,
    body: Uint8Array,
    callers?: readonly { resolve(result: Result): void }[],
  ): void {
    assert(index > this.index, 'each command is applied once')
    try {
      const header = sessionHeaderOf(body)
      if (header === undefined) {
        this.#run(body, index, callers && ((result, at) => callers[at]?.resolve(result)))
      } else {
        const results = this.sessions.admit(header, index)
        const commands = body.subarray(SESSION_HEADER_BYTES)
        if (results !== undefined) this.#run(commands, index, (result) => results.push(result))
        this.#listener.onSessionEntry(header, results)
      }
    } catch (error) {
      throw this.#failed(`entry ${index} could not be applied`, error)
    }
    const previousIndex = this.lastCommand.index
    this.index = index
    this.lastCommand = { index, term, endPosition: position + ENTRY_HEADER_BYTES + body.length }
    this.#listener.onEntry(index, previousIndex)
  }

  /** Has a state on disk store what it has applied. */
  checkpoint(): void {
    const point = this.lastCommand
    if (this.#machine.saveCheckpoint === undefined || point === this.#checkpointed) return
    const { stateId } = this
    try {
      const text = JSON.stringify({ ...point, stateId, sessions: this.sessions.save(false) })
      requireSynchronous(this.#machine.saveCheckpoint(text))
    } catch (error) {
      throw this.#failed(`the checkpoint at index ${point.index} could not be saved`, error)
    }
    this.#checkpointed = point
  }

  /** The state on disk already contains the log up to there. */
  resume({ sessions, stateId: _, ...point }: Checkpoint): void {
    this.index = point.index
    this.lastCommand = point
    this.#checkpointed = point
    this.sessions = sessions
  }

  /**
   * `file` must be verified.
   * @throws LedgerError DISK_FULL, after which it may be repeated; what `confirm` throws
   */
  async restore(file: SnapshotFile, { signal, abandoned, confirm }: RestoreOptions): Promise<void> {
    this.isWhole = false
    let restored: Checkpoint
    try {
      const sessions = new Sessions(await file.sessions())
      signal.throwIfAborted()
      const before = this.#clearCheckpoint()
      await unlessAborted(restoreFrom(this.#machine, file, signal), abandoned)
      signal.throwIfAborted()
      // A copy of a database has its checkpoint, and may include later commands than it should.
      const after = this.#machine.loadCheckpoint?.()
      const inside = after === before ? undefined : checkpointIn(after)
      restored = inside && inside.index !== file.point.index ? inside : { ...file.point, sessions }
    } catch (error) {
      signal.throwIfAborted()
      throw this.#failed(`the snapshot at index ${file.point.index} could not be restored`, error)
    }
    if (restored.index !== file.point.index) await confirm(restored)
    signal.throwIfAborted()
    this.resume(restored)
    this.#checkpointed = undefined
    this.checkpoint()
    this.isWhole = true
    this.#listener.onRestored()
  }

  /** The first chunk must be requested before the next `await`. */
  capture(abandoned: AbortSignal): {
    head: SnapshotPoint & { sessions: string }
    chunks: ReturnType<StreamingStateMachine<Command, Result>['snapshotStream']>
  } {
    assert(this.isWhole, 'only a whole state is saved')
    const head = { ...this.lastCommand, sessions: this.sessions.save(true) }
    return { head, chunks: streamOf(this.#machine, abandoned) }
  }

  #run(
    body: Uint8Array,
    index: number,
    onResult: ((result: Result, at: number) => void) | undefined,
  ): void {
    const commands = this.#format.split(body)
    for (let at = 0; at < commands.length; at++) {
      const result = this.#machine.apply(commands[at] as Command, index)
      requireSynchronous(result)
      onResult?.(result, at)
    }
  }

  /** Returns what is stored then, so that a checkpoint from the snapshot is told from the old one. */
  #clearCheckpoint(): string | undefined {
    try {
      this.#machine.saveCheckpoint?.(RESTORING)
      return this.#machine.loadCheckpoint?.()
    } catch (error) {
      if (lacksSpace(error)) throw error
      // The restore may be what repairs the database.
      return undefined
    }
  }

  /** Halts, unless the disk is full and the work can be repeated. */
  #failed(what: string, cause: unknown): LedgerError {
    const isFull = lacksSpace(cause)
    const failure = `${what} (${messageOf(cause)})`
    if (isFull && (!this.isWhole || this.#rollBack())) {
      return new LedgerError('DISK_FULL', `the disk is full: ${failure}`, { cause })
    }
    const remedy = isFull ? 'free disk space' : 'correct the state machine'
    const reason = `${failure}; ${remedy}, and open it again`
    this.isWhole = false
    this.#listener.halt(reason, cause)
    return new LedgerError('HALTED', reason, { cause })
  }

  /** True if the state is at its last checkpoint again. */
  #rollBack(): boolean {
    if (this.#machine.rollBackToCheckpoint === undefined) return false
    try {
      requireSynchronous(this.#machine.rollBackToCheckpoint())
      const text = this.#machine.loadCheckpoint?.() ?? undefined
      const stored =
        text === undefined ? { ...EMPTY, sessions: new Sessions() } : checkpointIn(text)
      if (stored === undefined || stored.index !== this.#checkpointed?.index) return false
      this.resume(stored)
      return true
    } catch {
      return false
    }
  }
}

/** @throws Error unless `text` was given to `saveCheckpoint` */
export function parseCheckpoint(text: string): Checkpoint {
  if (text === RESTORING) throw new Error('a restore was interrupted')
  const { index, term, endPosition, sessions, stateId } = JSON.parse(text)
  if (![index, term, endPosition].every(Number.isSafeInteger) || typeof sessions !== 'string') {
    throw new Error('it is not the text that saveCheckpoint got')
  }
  return { index, term, endPosition, stateId, sessions: new Sessions(sessions) }
}

function checkpointIn(text: string | undefined): Checkpoint | undefined {
  try {
    return parseCheckpoint(text ?? '')
  } catch {
    return undefined
  }
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
