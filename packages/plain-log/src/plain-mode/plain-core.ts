/**
 * The core thread's log in plain mode: a single broker without Raft, which is always the master. As
 * in Apache RocketMQ, a message is committed once it is synced (SYNC_FLUSH) or in the page cache
 * (ASYNC_FLUSH). Invariant: readers see only committed messages. Implements the same interface as
 * the core thread's Raft log.
 */
import { DiskLevel, logEvent } from '@ringledger/base'
import { Role } from '@ringledger/consensus'
import type { LedgerCoreHooks } from '@ringledger/engine/internal'
import { Doorbell, LogArena, type LogArenaShared } from 'sharedarraybuffer-ringbuffer'
import { type PlainIoShared, PlainIoWords } from './io-words.ts'
import { PlainOrder } from './plain-order.ts'

export type PlainCoreHooks = Pick<
  LedgerCoreHooks,
  'touch' | 'onRole' | 'onCommit' | 'onDiskFull' | 'onDiskLevel' | 'onTransferred' | 'log'
>

export interface PlainCoreDependencies {
  readonly selfId: string
  readonly fileBytes: number
  readonly syncBeforeAck: boolean
  readonly arena: LogArenaShared
  readonly io: PlainIoShared
  /** The end of the log at broker startup. */
  readonly endPosition: number
  readonly hooks: PlainCoreHooks
}

export class PlainCore {
  readonly arena: LogArena
  readonly replica: PlainOrder
  readonly #dependencies: PlainCoreDependencies
  readonly #io: PlainIoWords
  readonly #ioBell: Doorbell
  #published: number
  #level: DiskLevel = DiskLevel.OK
  #onStored: (() => void) | undefined

  constructor(dependencies: PlainCoreDependencies) {
    const { arena, io, fileBytes, endPosition } = dependencies
    this.#dependencies = dependencies
    this.arena = new LogArena(arena)
    this.arena.reset(endPosition)
    this.arena.committed = endPosition
    this.replica = new PlainOrder(this.arena, fileBytes, endPosition)
    this.#published = endPosition
    this.#io = new PlainIoWords(io)
    this.#ioBell = new Doorbell(io.bell)
  }

  async start(): Promise<void> {
    const { hooks, selfId, endPosition } = this.#dependencies
    hooks.touch()
    hooks.onRole(Role.leader, this.replica.term, selfId, endPosition, 'plain mode, no replication')
  }

  pollStorage(): void {
    const { hooks, syncBeforeAck } = this.#dependencies
    const { arena, replica } = this
    const position = syncBeforeAck ? arena.durable : this.#io.written
    if (position > replica.committedPosition) {
      replica.committedPosition = position
      arena.committed = position
      hooks.onCommit(position)
    }
    if (this.#io.diskLevel !== this.#level) this.#reportLevel()
    if (this.#stored) this.#onStored?.()
  }

  endTurn(): void {
    const end = this.replica.endPosition
    if (end === this.#published) return
    this.#published = end
    this.arena.appended = end
    this.#ioBell.ring()
  }

  transfer(): void {
    this.#dependencies.hooks.onTransferred(
      false,
      'this broker has no other replicas to transfer leadership to',
    )
  }

  async close(): Promise<void> {
    this.endTurn()
    const stored = new Promise<void>((resolve) => {
      this.#onStored = resolve
    })
    this.#io.closing = true
    this.#ioBell.ring()
    if (!this.#stored) await stored
  }

  /** Messages waiting for disk space are ignored: they were never acknowledged. */
  get #stored(): boolean {
    return this.arena.durable >= this.#published || this.#io.diskLevel === DiskLevel.EXHAUSTED
  }

  #reportLevel(): void {
    const { hooks } = this.#dependencies
    const wasFull = this.#level !== DiskLevel.OK
    this.#level = this.#io.diskLevel
    const isFull = this.#level !== DiskLevel.OK
    hooks.onDiskLevel?.(this.#level, this.#level)
    if (isFull === wasFull) return
    hooks.onDiskFull(isFull)
    if (isFull)
      logEvent(
        hooks.log,
        'the disk is full: new messages are rejected until space is freed',
        'disk.full',
        { replica: this.#dependencies.selfId },
      )
    else hooks.log('info', 'the disk has space again: new writes are accepted')
  }
}
