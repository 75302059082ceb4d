/**
 * Converts a replica's store into a plain store that Apache RocketMQ can open. Each message appears
 * once, without its entry header, at a new physical offset and with its original queue offset. The
 * source is only read. The target is renamed into place only when it is complete. An interrupted
 * run resumes from its last save and produces the same result.
 */
import { existsSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import {
  isWithin,
  LedgerError,
  makeDirectory,
  makePrivateOnWindows,
  syncDirectory,
} from '@ringledger/base'
import { type LogFile, listLogFiles } from '../check/store-files.ts'
import { rejectSmallDisk } from '../preconditions.ts'
import { RollbackRejected } from '../rejected.ts'
import { LogBytes } from './log-bytes.ts'
import { PlainMessages, RaftMessages } from './log-walks.ts'
import { MessageMover } from './message-mover.ts'
import { PlainLogWriter } from './plain-log-writer.ts'
import { type Progress, ProgressFile } from './rollback-progress.ts'
import { findSource, type RollbackSource } from './rollback-source.ts'
import type { RollbackOptions, RollbackReport, StoreBuilder } from './rollback-types.ts'

/** A file with a thousandth of its size on disk, in blocks of 512 bytes. */
const SPARSE_BYTES_PER_BLOCK = 512_000
const SAVE_EVERY_BYTES = 1024 ** 3
const REPORT_EVERY_BYTES = 16 * 1024 ** 2
/** Space for consume queues, key index and tables, as a fraction of the log size. */
const DERIVED_FILES_RATIO = 0.1

/**
 * @throws RollbackRejected when the store must not be rolled back as it is, LedgerError BAD_REQUEST
 * for wrong directories, DISK_FULL or DISK_FAILED
 */
export async function rollbackStore(options: RollbackOptions): Promise<RollbackReport> {
  const source = findSource(options)
  const target = resolve(options.target)
  rejectTarget(target, source)
  const part = `${target}.part`
  makePrivateOnWindows(part)
  makeDirectory(part)
  const file = new ProgressFile(part, source)
  const found = file.read()
  if (found.why !== undefined) {
    options.onNote?.(`restarting ${part} from the beginning: ${found.why}`)
    emptyDirectory(part)
  }
  const report =
    found.progress?.report ??
    (await new Rollback(options, source, part, file, found.progress).run())
  const log = new LogBytes(listLogFiles(join(part, 'commitlog')).log, source.segmentBytes)
  try {
    options.checkTarget?.(part, log)
  } finally {
    log.close()
  }
  if (existsSync(target)) rmSync(target, { recursive: true })
  renameSync(part, target)
  syncDirectory(dirname(target))
  return report
}

function rejectTarget(target: string, source: RollbackSource): void {
  const root = resolve(source.root)
  if (isWithin(target, root) || isWithin(root, target)) {
    throw new LedgerError(
      'BAD_REQUEST',
      `${target} and ${root} overlap: neither may contain the other`,
    )
  }
  const parent = statSync(dirname(target), { throwIfNoEntry: false })
  if (parent === undefined) {
    throw new LedgerError('BAD_REQUEST', `the directory ${dirname(target)} does not exist`)
  }
  const there = statSync(target, { throwIfNoEntry: false })
  if (there === undefined) return
  if (!there.isDirectory() || readdirSync(target).length > 0) {
    throw new LedgerError('BAD_REQUEST', `${target} is not empty: specify a new directory`)
  }
  if (there.dev !== parent.dev) {
    throw new LedgerError(
      'BAD_REQUEST',
      `${target} is a mount point, which cannot be renamed: specify a new directory inside it`,
    )
  }
}

function emptyDirectory(directory: string): void {
  for (const name of readdirSync(directory)) rmSync(join(directory, name), { recursive: true })
}

class Rollback {
  readonly #options: RollbackOptions
  readonly #source: RollbackSource
  readonly #part: string
  readonly #file: ProgressFile
  readonly #log: LogBytes
  readonly #plain: PlainMessages
  readonly #raft: RaftMessages
  readonly #writer: PlainLogWriter
  readonly #builder: StoreBuilder
  readonly #mover: MessageMover
  readonly #saveEveryBytes: number
  #savedAt: number

  constructor(
    options: RollbackOptions,
    source: RollbackSource,
    part: string,
    file: ProgressFile,
    progress: Progress | undefined,
  ) {
    this.#options = options
    this.#source = source
    this.#part = part
    this.#file = file
    this.#saveEveryBytes = options.saveEveryBytes ?? SAVE_EVERY_BYTES
    const files: LogFile[] = [...source.plain, ...source.raft]
    this.#log = new LogBytes(files, source.segmentBytes)
    const plainPosition = progress?.plainPosition ?? source.firstOffset
    this.#plain = new PlainMessages(source, this.#log, plainPosition)
    this.#raft = new RaftMessages(source, this.#log, progress?.raft)
    if (progress === undefined) emptyDirectory(part)
    const endOffset = progress?.endOffset ?? source.firstOffset
    this.#savedAt = this.#position
    if (progress !== undefined) this.#noteResumed()
    this.#rejectSmallDisk()
    this.#writer = new PlainLogWriter(join(part, 'commitlog'), source.segmentBytes, endOffset)
    this.#builder = options.openBuilder({
      rootDirectory: part,
      sourceDirectory: source.root,
      logFirstOffset: source.firstOffset,
      ...(progress === undefined ? {} : { resume: { mark: progress.mark, endOffset } }),
    })
    this.#mover = new MessageMover(
      source.raftFirstOffset,
      this.#writer,
      this.#builder,
      progress?.tally,
    )
  }

  async run(): Promise<RollbackReport> {
    try {
      await this.#copy()
      return this.#finish()
    } catch (error) {
      this.#builder.abandon()
      throw error
    } finally {
      this.#writer.close()
      this.#log.close()
    }
  }

  async #copy(): Promise<void> {
    let reportedAt = this.#position
    for (;;) {
      const message = this.#plain.next()
      const entry = message === undefined ? this.#raft.next() : undefined
      if (message !== undefined) this.#mover.copyPlain(message)
      else if (entry !== undefined) this.#mover.moveEntry(entry)
      else return
      const position = this.#position
      if (
        position - reportedAt < REPORT_EVERY_BYTES &&
        position - this.#savedAt < this.#saveEveryBytes
      ) {
        continue
      }
      reportedAt = position
      this.#reportProgress()
      if (position - this.#savedAt >= this.#saveEveryBytes) this.#save()
      await nextTurn()
    }
  }

  get #position(): number {
    const { raftFirstOffset } = this.#source
    return this.#plain.position < raftFirstOffset ? this.#plain.position : this.#raft.end.position
  }

  #reportProgress(): void {
    const { firstOffset, totalBytes } = this.#source
    this.#options.onProgress?.(this.#position - firstOffset, totalBytes)
  }

  #save(report?: RollbackReport): void {
    this.#writer.save()
    const mark = this.#builder.save()
    this.#file.write({
      plainPosition: this.#plain.position,
      raft: this.#raft.end,
      endOffset: this.#writer.endOffset,
      tally: this.#mover.tally,
      mark,
      ...(report === undefined ? {} : { report }),
    })
    this.#savedAt = this.#position
  }

  #finish(): RollbackReport {
    this.#save()
    const { end } = this.#raft
    const built = this.#builder.finish(end.position)
    this.#builder.close()
    if (!this.#file.sourceIsUnchanged) {
      throw new RollbackRejected(
        `${this.#source.root} was modified during the rollback`,
        'stop its broker, then repeat the command',
      )
    }
    const { root, firstOffset, segmentBytes, committedIndex } = this.#source
    const report: RollbackReport = {
      source: resolve(root),
      target: resolve(this.#options.target),
      ...this.#mover.tally,
      firstOffset,
      endOffset: this.#writer.endOffset,
      segmentBytes,
      lastEntry: { index: end.index, term: end.term },
      uncommittedEntries: committedIndex < 0 ? 0 : Math.max(0, end.index - committedIndex),
      built,
    }
    this.#writer.finish()
    this.#file.write({
      plainPosition: this.#plain.position,
      raft: end,
      endOffset: report.endOffset,
      tally: this.#mover.tally,
      mark: null,
      report,
    })
    return report
  }

  #noteResumed(): void {
    const done = this.#position - this.#source.firstOffset
    this.#options.onNote?.(`resuming an interrupted run: ${done} bytes already copied`)
  }

  #rejectSmallDisk(): void {
    const { totalBytes, firstOffset, plain, segmentBytes } = this.#source
    // The padding files of a live migration are sparse, and so are their copies.
    const sparse = plain.filter(
      ({ path, offset }) =>
        offset > this.#position && statSync(path).blocks * SPARSE_BYTES_PER_BLOCK < segmentBytes,
    )
    const left = totalBytes - (this.#position - firstOffset) - sparse.length * segmentBytes
    rejectSmallDisk(this.#part, Math.ceil(left * (1 + DERIVED_FILES_RATIO)))
  }
}
