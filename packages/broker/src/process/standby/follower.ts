/**
 * Keeps this replica's copy up to date with whichever old broker is the master. Invariants: only
 * synced bytes are published for dispatch; an end is confirmed only if the copy was compared with
 * the very process that was fenced.
 */
import { type EventLog, LedgerError } from '@ringledger/base'
import { parseHostPort } from '@ringledger/base/internal'
import { DLedgerStream, HaStream, type LogCopy } from '@ringledger/plain-log/live'
import type { Confirmation } from './control.ts'
import { ledgerPeerOf, type Master, type OldBrokers } from './old-brokers.ts'
import { messageOf, type Timers } from './remote.ts'

const SYNC_MS = 100
/** Apache 5 walks its whole timer wheel to report the end of its log. */
const POLL_MS = 1_000
const RETRY_MS = 500
/** A copy that is further behind would lengthen the pause. */
const CAUGHT_UP_MS = 3 * POLL_MS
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
  readonly #parts: FollowerDependencies
  #stream: Stream | undefined
  #source: { readonly master: string; readonly bootedAt: string } | undefined
  /** Ends of the master's log that are not dispatched here yet, oldest first. */
  #behind: { readonly position: number; readonly atMs: number }[] = []
  /** When the master had the newest end that is dispatched here. */
  #reachedMs = Number.NEGATIVE_INFINITY
  #onBytes: () => void = () => {}
  #isClosed = false

  constructor(parts: FollowerDependencies) {
    this.#parts = parts
  }

  get isCaughtUp(): boolean {
    this.#noteReached()
    return this.problem === '' && this.#parts.timers.nowMs() - this.#reachedMs <= CAUGHT_UP_MS
  }

  /** Never rejects. */
  async work(): Promise<void> {
    const { timers, copy } = this.#parts
    void this.#syncAlways()
    while (!this.#isClosed && !this.mustStartOver) {
      this.#fail(await this.#follow().catch((error: Error) => error))
      this.#stream = this.#source = undefined
      copy.checkedPosition = -1
      this.#wakeWaiters()
      await timers.after(RETRY_MS)
    }
  }

  /** Resolves when the copy is on disk up to `position`, which the master has reported.
   * @throws LedgerError TIMEOUT */
  async reach(position: number, limitMs: number): Promise<void> {
    const { copy, timers } = this.#parts
    const endMs = timers.nowMs() + limitMs
    if (this.#stream instanceof DLedgerStream) this.#stream.advanceTo(position)
    while (copy.checkedPosition < position) {
      if (this.#source === undefined || timers.nowMs() > endMs) {
        throw new LedgerError(
          'TIMEOUT',
          `its copy does not reach ${position}: ${this.problem || 'too slow'}`,
        )
      }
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
  }

  /** The copy's limit is set already. @throws LedgerError */
  async confirm({ master, bootedAt, endPosition }: Confirmation): Promise<void> {
    const source = this.#source
    await this.reach(endPosition, CONFIRM_LIMIT_MS)
    if (source !== this.#source || source?.master !== master || source.bootedAt !== bootedAt) {
      throw new LedgerError('BUSY', `it does not copy from the running process of ${master}`)
    }
    const { copy } = this.#parts
    if (copy.limit !== endPosition || copy.syncedPosition !== endPosition) {
      throw new LedgerError('BUSY', `its copy ends at ${copy.endPosition}, not at ${endPosition}`)
    }
  }

  close(): void {
    this.#isClosed = true
    this.#stream?.close()
  }

  /** Returns why the stream has ended. */
  async #follow(): Promise<Error> {
    const { copy, old, findMaster } = this.#parts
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
    const failure = this.#watch(stream, master.address).catch((error: Error) => error)
    const cause = await Promise.race([stream.whenEnded, failure])
    stream.close()
    return cause ?? (await stream.whenEnded)
  }

  #open(master: Master, fromPosition: number): Stream {
    const { copy, bytesPerSecond } = this.#parts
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
    const address = parseHostPort(master.haAddress)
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
    const { old, copy, timers } = this.#parts
    for (let stalledAt = -1; this.#stream === stream; await timers.after(POLL_MS)) {
      // While an end is to be confirmed, clients wait for the master's other responses.
      if (Number.isFinite(copy.limit) && stalledAt >= 0) continue
      const atMs = timers.nowMs()
      const { minPosition, maxPosition } = await old.rangeOf(master)
      if (this.#stream !== stream) break
      const isStalled = copy.checkedPosition === stalledAt
      if (isStalled && copy.checkedPosition < minPosition)
        throw new Error('the master deleted a file')
      stalledAt = copy.checkedPosition
      this.problem = ''
      this.sourcePosition = maxPosition
      if (stream instanceof DLedgerStream) stream.advanceTo(maxPosition)
      this.#noteReached()
      this.#behind = [
        ...this.#behind.slice(-2 * (CAUGHT_UP_MS / POLL_MS)),
        { position: maxPosition, atMs },
      ]
    }
    return undefined
  }

  #noteReached(): void {
    const { copy, dispatchedPosition } = this.#parts
    const position = Math.min(dispatchedPosition(), copy.checkedPosition)
    this.#reachedMs =
      this.#behind.findLast((end) => end.position <= position)?.atMs ?? this.#reachedMs
  }

  async #syncAlways(): Promise<void> {
    while (!this.#isClosed && !this.mustStartOver) {
      await this.#sync().catch((error: Error) => this.#fail(error))
      await this.#parts.timers.after(SYNC_MS)
    }
  }

  async #sync(): Promise<void> {
    const { copy, publish } = this.#parts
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
    const { endPosition: position } = this.#parts.copy
    this.#parts.log(
      `copying the old commit log failed: ${problem}; ${next}`,
      'migration.copy_failed',
      {
        position,
      },
    )
  }
}
