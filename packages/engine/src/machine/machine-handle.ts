/**
 * What `openStateMachine` returns. It uses only the public interface of its ledger. Invariants: one
 * loop applies all commands; it passes no entry that may belong to an unacknowledged proposal, so
 * that each result finds its caller; every call is settled when the replica closes or halts.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { LedgerError, logEvent } from '@ringledger/base'
import { awaitDescriptor } from '@ringledger/base/internal'
import { checkOptions, kindOf, wrongSignal } from '../importer/arguments.ts'
import { AppendError } from '../importer/ledger-errors.ts'
import type { Appended, Ledger } from '../shared/ledger.ts'
import { AppliedState, messageOf } from './applied-state.ts'
import type { CommandFormat, Encoded } from './command-format.ts'
import { Progress } from './progress.ts'
import { type Batch, MAX_PENDING, Proposals } from './proposals.ts'
import {
  precedesWithMore,
  type SavedSnapshot,
  Snapshots,
  type SnapshotsDependencies,
} from './snapshots.ts'
import type { ReplicatedStateMachine, StateMachine } from './state-machine.ts'

export interface MachineDependencies<Command, Result>
  extends Omit<SnapshotsDependencies, 'state' | 'progress'> {
  readonly machine: StateMachine<Command, Result>
  readonly format: CommandFormat<Command>
  readonly maxBodyBytes: number
  /** Called when the files are no longer used. */
  onClosed(): void
}

interface CallOptions {
  readonly signal?: AbortSignal
}

type ErrorOf = (mayCommit: boolean) => AppendError

const SIGNAL_OPTION: readonly string[] = ['signal']
/** The ledger has no event for a repaired entry. */
const REPAIR_WAIT_MS = 250

export class MachineHandle<Command, Result>
  implements ReplicatedStateMachine<Command, Result>, AsyncDisposable
{
  readonly ledger: Ledger
  readonly #dependencies: MachineDependencies<Command, Result>
  readonly #progress = new Progress()
  readonly #state: AppliedState<Command, Result>
  readonly #proposals: Proposals<Result>
  readonly #snapshots: Snapshots
  #isFetching = false
  #pendingReads = 0
  /** Set once new calls are rejected. */
  #ended: ErrorOf | undefined

  constructor(dependencies: MachineDependencies<Command, Result>) {
    const { ledger, machine, format, maxBodyBytes } = dependencies
    const progress = this.#progress
    this.ledger = ledger
    this.#dependencies = dependencies
    this.#state = new AppliedState(machine, format, (reason, cause) => this.#fail(reason, cause))
    this.#proposals = new Proposals(ledger, progress, format.join, maxBodyBytes)
    this.#snapshots = new Snapshots({ ...dependencies, state: this.#state, progress })
  }

  async start(saved: SavedSnapshot): Promise<void> {
    const progress = this.#progress
    this.#snapshots.load(saved)
    this.ledger.subscribe({
      onCommit: ({ index }) => {
        progress.committedIndex = index
        progress.notify()
      },
      onSnapshotNeeded: () => this.#onLogReset(),
      onHalted: (reason) => this.#halt(reason, undefined),
    })
    const { committed, role, failure } = this.ledger.status()
    if (failure !== undefined) this.#halt(failure.error, undefined)
    progress.committedIndex = committed.index
    for (const loop of [this.#snapshots.keepSaving(), this.#keepApplying()]) {
      loop.catch((error: unknown) => {
        if (this.#ended === undefined) this.#fail(messageOf(error), error)
      })
    }
    // Any other replica may need its peers first, which the caller may not have opened yet.
    const isAlone = role === 'leader' && this.#snapshots.sources().length === 0
    await progress.until(() => !isAlone || this.#state.index >= committed.index)
  }

  get appliedIndex(): number {
    return this.#state.index
  }

  propose(command: Command, options?: CallOptions): Promise<Result> {
    try {
      this.#admit('propose', options)
      if (this.#isFetching && this.ledger.status().role === 'leader') {
        throw new AppendError('NOT_SERVING', 'this leader is fetching a snapshot; try again', false)
      }
      return this.#proposals.add(this.#encode(command), options?.signal)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  async read<Value>(query: () => Value, options?: CallOptions): Promise<Value> {
    this.#admit('read', options)
    if (typeof query !== 'function') {
      throw new AppendError('BAD_REQUEST', `query must be a function, not ${kindOf(query)}`, false)
    }
    if (this.#pendingReads >= MAX_PENDING) {
      throw new AppendError('BUSY', `${MAX_PENDING} reads are already waiting`, false)
    }
    this.#pendingReads += 1
    try {
      const { index } = await this.ledger.catchUp(options)
      await this.#progress.until(() => this.#state.index >= index, options?.signal)
    } catch (error) {
      throw this.#ended?.(false) ?? error
    } finally {
      this.#pendingReads -= 1
    }
    this.#progress.stopped.throwIfAborted()
    return query()
  }

  serveSnapshot(): Uint8Array {
    return this.#snapshots.serve()
  }

  async close(options?: CallOptions): Promise<void> {
    const wrong = wrongSignal(options?.signal)
    if (wrong !== undefined) throw wrong
    this.#ended ??= (mayCommit) => new AppendError('CLOSED', 'the ledger was closed', mayCommit)
    this.#proposals.send()
    await this.#snapshots.seal()
    await this.ledger.close(options)
    this.#stop(this.#ended)
    this.#dependencies.onClosed()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #onLogReset(): void {
    if (precedesWithMore(this.#state.lastCommand, this.ledger.status().first)) {
      const found = 'a majority lost acknowledged entries that this state contains'
      this.#fail(`${found}; open it again to fetch the state of the others`, undefined)
    } else this.#snapshots.saveAgain()
  }

  #admit(caller: string, options: CallOptions | undefined): void {
    checkOptions(caller, options, SIGNAL_OPTION)
    const wrong = wrongSignal(options?.signal) ?? this.#ended?.(false)
    if (wrong !== undefined) throw wrong
  }

  #encode(command: Command): Encoded {
    try {
      return this.#dependencies.format.encode(command)
    } catch (cause) {
      const text = `this command cannot be proposed: ${messageOf(cause)}`
      throw new AppendError('BAD_REQUEST', text, false, undefined, { cause })
    }
  }

  async #keepApplying(): Promise<void> {
    const isBehind = (): boolean => this.#state.index < this.#readableIndex()
    const hasWork = (): boolean => this.#proposals.oldest?.appended !== undefined || isBehind()
    for (;;) {
      await this.#progress.until(hasWork)
      this.#progress.stopped.throwIfAborted()
      const batch = this.#proposals.oldest
      if (isBehind()) await this.#applyLog(this.#readableIndex())
      else if (batch?.appended !== undefined) this.#applyBatch(batch, batch.appended)
      this.#progress.notify()
    }
  }

  /** No proposal waits for an entry up to this index. A commit may precede its acknowledgement. */
  #readableIndex(): number {
    const batch = this.#proposals.oldest
    if (batch === undefined) return this.#progress.committedIndex
    return batch.appended === undefined ? batch.afterIndex : batch.appended.index - 1
  }

  /** The leader has the bodies of its own proposals, so it does not read them back. */
  #applyBatch(batch: Batch<Result>, entry: Appended): void {
    if (entry.index > this.#state.index) this.#state.apply(entry, batch.body, batch.proposals)
    else for (const { reject } of batch.proposals) reject(resultLost())
    this.#proposals.remove(batch)
  }

  async #applyLog(untilIndex: number): Promise<void> {
    const state = this.#state
    const signal = this.#progress.stopped
    try {
      // With `follow`, the read reaches its end even if a repair shortens the log meanwhile.
      const options = { untilIndex, follow: true, signal }
      for await (const entry of this.ledger.read({ index: state.index + 1 }, options)) {
        state.apply(entry, entry.body)
      }
      state.index = untilIndex
    } catch (error) {
      signal.throwIfAborted()
      const isCorrupt = error instanceof LedgerError && error.code === 'CORRUPT'
      if (!this.#snapshots.reachesLog(state)) {
        this.#isFetching = true
        await this.#snapshots.fetch()
        this.#isFetching = false
      } else if (isCorrupt && this.#snapshots.sources().length > 0) {
        await pause(REPAIR_WAIT_MS, undefined, { signal })
      } else await awaitDescriptor(error)
    }
  }

  #fail(reason: string, cause: unknown): void {
    this.#halt(reason, cause)
    const replica = this.ledger.status().selfId
    const line = `this replica has halted: ${reason}`
    logEvent(this.#dependencies.log, line, 'raft.halted', { replica })
  }

  /** Closes the ledger, because a replica that applies nothing must not stay the leader. */
  #halt(reason: string, cause: unknown): void {
    if (this.#progress.stopped.aborted) return
    const text = `this replica has halted: ${reason}`
    this.#ended = (mayCommit) => new AppendError('HALTED', text, mayCommit, undefined, { cause })
    this.#stop(this.#ended)
    void this.close()
    const error = this.#ended(false)
    queueMicrotask(() => this.#dependencies.machine.onHalted?.(error))
  }

  #stop(errorOf: ErrorOf): void {
    this.#proposals.rejectAll(errorOf)
    this.#progress.stop(errorOf(false))
  }
}

function resultLost(): AppendError {
  const text = 'the command is committed, but its result is unknown: it arrived in a snapshot'
  return new AppendError('LEADERSHIP_LOST', text, true)
}
