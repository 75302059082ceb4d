/**
 * Keeps this replica's copy up to date with whichever old broker is the master. Invariants: only
 * synced bytes are published for dispatch; an end is confirmed only if the copy was compared with
 * the very process that was fenced.
 */
import { type EventLog, LedgerError, parseReportedAddress } from '@ringledger/base'
import { DLedgerStream } from '../copy/dledger-stream.ts'
import { HaStream } from '../copy/ha-stream.ts'
import type { LogCopy } from '../copy/log-copy.ts'
import type { Confirmation } from './control.ts'
import { ledgerPeerOf, type Master, type OldBrokers } from './old-brokers.ts'
import { messageOf, type Timers } from './remote.ts'

const SYNC_MS = 100
/** Apache 5 walks its whole timer wheel to report the end of its log. */
const POLL_MS = 5_000
const RETRY_MS = 500
const DISPATCH_CHECK_MS = 10
const CONFIRM_LIMIT_MS = 60_000

type Stream = HaStream | DLedgerStream

export interface FollowerDependencies {
  readonly copy: LogCopy
  readonly old: OldBrokers
  readonly timers: Timers
  readonly log: EventLog
  findMaster(): Promise<Master>
  bytesPerSecond(): number
  dispatchedPosition(): number
  publish(position: number): void
}

export class Follower {
  /** Why nothing is copied now; empty if it is. */
  problem = ''
  mustStartOver = false
  /** The master's end, as last seen. */
  sourcePosition = 0
  readonly #dependencies: FollowerDependencies
  #stream: Stream | undefined
  #source: { readonly master: string; readonly bootedAt: string } | undefined
  /** The master's end before `sourcePosition`, which a busy master is always ahead of. */
  #earlierPosition = 0
  #seenMs = 0
  #onBytes: () => void = () => {}
  #isClosed = false

  constructor(dependencies: FollowerDependencies) {
    this.#dependencies = dependencies
  }

  get isCaughtUp(): boolean {
    const { copy, dispatchedPosition } = this.#dependencies
    const position = Math.min(dispatchedPosition(), copy.checkedPosition)
    return this.problem === '' && position >= this.#earlierPosition
  }

  /** Never rejects. */
  async work(): Promise<void> {
    const { timers, copy } = this.#dependencies
    void this.#syncAlways()
    while (!this.#isClosed && !this.mustStartOver) {
      this.#fail(await this.#follow().catch((error: Error) => error))
      this.#stream = this.#source = undefined
      copy.checkedPosition = -1
      this.#wakeWaiters()
      await timers.after(RETRY_MS)
    }
  }

  /** True once the log is dispatched up to `position`, an end that the master has just reported. */
  async catchUp(position: number, limitMs: number): Promise<boolean> {
    const { dispatchedPosition, timers } = this.#dependencies
    const endMs = timers.nowMs() + limitMs
    if (!(await this.#reach(position, endMs))) return false
    while (dispatchedPosition() < position) {
      if (timers.nowMs() > endMs) return false
      await timers.after(DISPATCH_CHECK_MS)
    }
    return true
  }

  /** The copy's limit is set already. @throws LedgerError */
  async confirm({ master, bootedAt, endPosition }: Confirmation): Promise<void> {
    const source = this.#source
    this.#stream?.advanceTo(endPosition)
    if (!(await this.#reach(endPosition, this.#dependencies.timers.nowMs() + CONFIRM_LIMIT_MS))) {
      const cause = this.problem || 'too slow'
      throw new LedgerError('TIMEOUT', `its copy does not reach ${endPosition}: ${cause}`)
    }
    if (source !== this.#source || source?.master !== master || source.bootedAt !== bootedAt) {
      throw new LedgerError('BUSY', `it does not copy from the running process of ${master}`)
    }
    const { copy } = this.#dependencies
    if (copy.limit !== endPosition || copy.syncedPosition !== endPosition) {
      throw new LedgerError('BUSY', `its copy ends at ${copy.endPosition}, not at ${endPosition}`)
    }
  }

  close(): void {
    this.#isClosed = true
    this.#stream?.close()
  }

  /** True once the copy is on disk up to `position`. */
  async #reach(position: number, endMs: number): Promise<boolean> {
    const { copy, timers } = this.#dependencies
    this.#noteEnd(position)
    while (copy.checkedPosition < position) {
      if (this.#source === undefined || timers.nowMs() > endMs) return false
      await new Promise<void>((resolve) => {
        const others = this.#onBytes
        this.#onBytes = () => {
          others()
          resolve()
        }
        void timers.after(SYNC_MS).then(resolve)
      })
    }
    await this.#sync()
    return true
  }

  #noteEnd(position: number): void {
    this.#earlierPosition = this.sourcePosition
    this.sourcePosition = position
    this.#seenMs = this.#dependencies.timers.nowMs()
    if (this.#stream instanceof DLedgerStream) this.#stream.advanceTo(position)
  }

  /** Returns why the stream has ended. */
  async #follow(): Promise<Error> {
    const { copy, old, findMaster } = this.#dependencies
    const master = await findMaster()
    const { minPosition, maxPosition, bootedAt } = await old.rangeOf(master.address)
    if (this.#isClosed) return new Error('closed')
    if (maxPosition < copy.endPosition) {
      const text = `the log of ${master.address} ends at ${maxPosition}, before the copy's end ${copy.endPosition}`
      // A new DLedger leader has every committed entry, but may not know yet that it is committed.
      if (master.mode === 'DLedger mode') return new Error(text)
      return new LedgerError('CORRUPT', `${text}: the master has lost messages, or was replaced`)
    }
    const stream = this.#open(master, copy.beginStream(minPosition))
    this.#stream = stream
    this.#source = { master: master.address, bootedAt }
    this.problem = ''
    this.sourcePosition = maxPosition
    this.#noteEnd(maxPosition)
    const failure = this.#watch(stream, master.address).catch((error: Error) => error)
    const cause = await Promise.race([stream.whenEnded, failure])
    stream.close()
    return cause ?? (await stream.whenEnded)
  }

  #open(master: Master, fromPosition: number): Stream {
    const { copy, bytesPerSecond } = this.#dependencies
    const common = {
      fromPosition,
      // While an end is to be confirmed, clients wait.
      bytesPerSecond: () =>
        Number.isFinite(copy.limit) ? Number.POSITIVE_INFINITY : bytesPerSecond(),
      onBytes: (position: number, bytes: Buffer) => {
        copy.feed(position, bytes)
        this.#wakeWaiters()
      },
    }
    if (master.mode === 'DLedger mode') {
      const fileBytes = Number(master.settings.mappedFileSizeCommitLog)
      return new DLedgerStream({ ...common, peer: ledgerPeerOf(master), fileBytes })
    }
    const address = parseReportedAddress(master.haAddress)
    if (typeof address === 'string') throw new Error(`the master's HA address ${address}`)
    return new HaStream({ ...common, address, isControllerMode: master.mode === 'controller mode' })
  }

  #wakeWaiters(): void {
    const wake = this.#onBytes
    this.#onBytes = () => {}
    wake()
  }

  /** A master that has deleted the next file sends heartbeats for ever, and no error. */
  async #watch(stream: Stream, master: string): Promise<undefined> {
    const { old, copy, timers } = this.#dependencies
    for (;;) {
      const before = copy.checkedPosition
      await timers.after(POLL_MS)
      if (this.#stream !== stream) return undefined
      // During a switch the leader reports the end, and clients may wait for the master.
      if (timers.nowMs() - this.#seenMs < POLL_MS / 2) continue
      const { minPosition, maxPosition } = await old.rangeOf(master)
      if (this.#stream !== stream) return undefined
      if (copy.checkedPosition === before && before < minPosition) {
        throw new Error('the master deleted a file')
      }
      this.#noteEnd(maxPosition)
    }
  }

  async #syncAlways(): Promise<void> {
    while (!this.#isClosed && !this.mustStartOver) {
      await this.#sync().catch((error: Error) => this.#fail(error))
      await this.#dependencies.timers.after(SYNC_MS)
    }
  }

  async #sync(): Promise<void> {
    const { copy, publish } = this.#dependencies
    await copy.sync()
    if (!this.#isClosed) publish(copy.syncedPosition)
  }

  #fail(error: Error): void {
    if (this.#isClosed || this.mustStartOver) return
    const code = error instanceof LedgerError ? error.code : ''
    this.mustStartOver = code === 'CORRUPT' || code === 'TOO_LARGE' || code === 'DISK_FAILED'
    if (this.mustStartOver) this.#stream?.close()
    const problem = messageOf(error)
    if (problem === this.problem) return
    this.problem = problem
    const next = this.mustStartOver ? 'the migration must start over with empty stores' : 'retrying'
    const { endPosition: position } = this.#dependencies.copy
    this.#dependencies.log(
      `copying the old commit log failed: ${problem}; ${next}`,
      'migration.copy_failed',
      {
        position,
      },
    )
  }
}
