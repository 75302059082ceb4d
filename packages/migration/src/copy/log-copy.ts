/**
 * A replica's copy of the commit log of a running master. Invariants: the files hold only whole
 * messages that passed their checks, without a gap; a stream first repeats the last message, which
 * proves that the master still has the same log; nothing is written at or above the limit.
 */
import {
  closeSync,
  fsync,
  fsyncSync,
  ftruncateSync,
  futimesSync,
  openSync,
  renameSync,
  rmSync,
} from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { promisify } from 'node:util'
import {
  LedgerError,
  makeDirectory,
  onDisk,
  onSync,
  PRIVATE_FILE,
  readAll,
  syncDirectory,
  writeFully,
} from '@ringledger/base'
import { fileEnd, PlainLogReader, plainLogFiles } from '@ringledger/plain-log'
import {
  checkMessage,
  encodeMessage,
  fileNameOfOffset,
  isPlainLogBlank,
  MessageSysFlag,
  messageParts,
  messageSize,
  msgPhysicalOffset,
  msgStoreTimestamp,
  msgTotalSize,
  PLAIN_LOG_BLANK_BYTES,
  SYSTEM_TOPIC_PREFIX,
  writePlainLogBlank,
} from '@ringledger/protocol'

const CHECK = { verifyBodyCrc: true }
const MAX_MESSAGE_BYTES = 64 * 1024 * 1024
const BUFFER_BYTES = 256 * 1024
const DRAFT = 'ringledger-next'
const PADDING_TOPIC = `${SYSTEM_TOPIC_PREFIX}RINGLEDGER_PADDING`

export interface CopyLayout {
  readonly directory: string
  readonly fileBytes: number
  readonly firstPosition: number
  /** The Raft log begins here, far enough above the legacy log to let that grow. */
  readonly raftFirstPosition: number
}

interface OpenFile {
  readonly position: number
  readonly descriptor: number
}

export class LogCopy {
  /** The copy ends here. */
  endPosition: number
  /** The copy is on disk up to here. */
  syncedPosition: number
  /** The current stream has been compared or copied up to here. */
  checkedPosition = -1
  /** While a seal is undecided, the copy must not pass its end. */
  limit: number
  /** Receives each new message. The bytes are valid during the call. */
  onMessage: ((bytes: Buffer, offset: number) => void) | undefined
  readonly #layout: CopyLayout
  #lastMessage: number | undefined
  #lastStoredMs = 0
  #file: OpenFile | undefined
  #syncing: Promise<unknown> = Promise.resolve()
  /** Bytes of the stream from `#bufferPosition` on, which are less than one message. */
  #buffer: Buffer = Buffer.allocUnsafeSlow(BUFFER_BYTES)
  #bufferPosition = 0
  #bufferedBytes = 0
  #streamPosition = 0
  #isClosed = false

  /** Finds the end of an earlier copy. @throws LedgerError DISK_FAILED, DISK_FULL */
  constructor(layout: CopyLayout, limit: number = Number.POSITIVE_INFINITY) {
    this.#layout = layout
    this.limit = limit
    this.endPosition = layout.firstPosition
    makeDirectory(layout.directory)
    this.#recover()
    this.syncedPosition = this.endPosition
  }

  /**
   * Returns the position from which a new stream must be read. The master's log begins at
   * `minPosition`. @throws LedgerError CORRUPT if the master has deleted what the copy lacks
   */
  beginStream(minPosition: number): number {
    if (this.endPosition < minPosition) {
      const what = `positions ${this.endPosition} to ${minPosition}`
      throw new LedgerError('CORRUPT', `the master has deleted ${what} before they were copied`)
    }
    const last = this.#lastMessage ?? this.endPosition
    const position = last < minPosition ? this.endPosition : last
    this.checkedPosition = this.#bufferPosition = this.#streamPosition = position
    this.#bufferedBytes = 0
    return position
  }

  /**
   * @throws LedgerError CORRUPT if the bytes do not continue the copy, TOO_LARGE if they reach the
   * Raft log, BUSY if they pass the limit, DISK_FULL, DISK_FAILED
   */
  feed(position: number, bytes: Buffer): void {
    if (position !== this.#streamPosition) {
      const text = `the master sent position ${position} instead of ${this.#streamPosition}`
      throw new LedgerError('BAD_REQUEST', text)
    }
    this.#streamPosition += bytes.length
    // The master also sends the unused rest of a file.
    const fresh = bytes.subarray(Math.max(0, this.#bufferPosition - position))
    if (this.#bufferedBytes + fresh.length > this.#buffer.length) {
      const larger = Buffer.allocUnsafeSlow(2 * (this.#bufferedBytes + fresh.length))
      this.#buffer.copy(larger, 0, 0, this.#bufferedBytes)
      this.#buffer = larger
    }
    this.#bufferedBytes += fresh.copy(this.#buffer, this.#bufferedBytes)
    while (this.#takeRun());
  }

  /** Makes everything durable that is copied now. @throws LedgerError DISK_FAILED */
  async sync(): Promise<void> {
    const synced = this.#syncing.then(async () => {
      const { endPosition } = this
      if (this.#file === undefined || this.syncedPosition === endPosition) return
      await promisify(fsync)(this.#file.descriptor).catch(failedSync)
      this.syncedPosition = endPosition
    })
    // After a failed sync no later one proves anything, so the chain stays rejected.
    this.#syncing = synced
    await synced
  }

  /** Ends the log at `endPosition`, without a sync. @throws LedgerError CORRUPT, DISK_FAILED */
  seal(endPosition: number): void {
    if (this.endPosition !== endPosition) {
      const text = `the copy ends at ${this.endPosition}, but was sealed at ${endPosition}`
      throw new LedgerError('CORRUPT', text)
    }
    const at = endPosition - this.#fileStart(endPosition)
    if (at === 0) return
    const padding = Buffer.alloc(PLAIN_LOG_BLANK_BYTES)
    writePlainLogBlank(padding, 0, this.#layout.fileBytes - at)
    const { descriptor } = this.#fileFor(endPosition)
    writeFully(descriptor, padding, 0, padding.length, at, this.#pathOf(endPosition))
  }

  /**
   * Makes the seal durable, and fills the space up to the Raft log with sparse files. Each holds
   * one message that no queue gets, so that every tool sees an ordinary log without a gap. The
   * bytes are the same on every replica. False if the copy was closed meanwhile. @throws
   * LedgerError
   */
  async pad(atMs: number): Promise<boolean> {
    const { directory, fileBytes, raftFirstPosition } = this.#layout
    const first = Math.ceil(this.endPosition / fileBytes) * fileBytes
    const last = this.#file
    if (last !== undefined) onSync('sync of the copy', () => fsyncSync(last.descriptor))
    for (let at = first; at < raftFirstPosition; at += fileBytes) {
      if (this.#isClosed) return false
      const message = paddingMessage(at, atMs)
      const bytes = Buffer.concat([message], message.length + PLAIN_LOG_BLANK_BYTES)
      writePlainLogBlank(bytes, message.length, fileBytes - message.length)
      const path = this.#pathOf(at)
      const descriptor = onDisk(`creation of ${path}`, () => this.#create(path))
      writeFully(descriptor, bytes, 0, bytes.length, 0, path)
      closeSync(descriptor)
      await setImmediate()
    }
    // Synced afterwards, so that the file system commits its journal once and not for each file.
    for (let at = first; at < raftFirstPosition && !this.#isClosed; at += fileBytes) {
      const descriptor = onDisk('sync of the padding', () => openSync(this.#pathOf(at), 'r+'))
      await promisify(fsync)(descriptor).catch(failedSync)
      closeSync(descriptor)
    }
    syncDirectory(directory)
    return !this.#isClosed
  }

  close(): void {
    this.#isClosed = true
    this.#closeFile()
  }

  #closeFile(): void {
    const file = this.#file
    this.#file = undefined
    if (file === undefined) return
    const close = (): void => closeSync(file.descriptor)
    this.#syncing.then(close, close)
  }

  /** Takes the whole messages at the front of the buffer. True if more may follow. */
  #takeRun(): boolean {
    const buffer = this.#buffer
    const start = this.#bufferPosition
    const isRepeated = start < this.endPosition
    const leftInFile = this.#fileStart(start) + this.#layout.fileBytes - start
    let at = 0
    let last = -1
    let isPadded = false
    while (this.#bufferedBytes - at >= PLAIN_LOG_BLANK_BYTES) {
      if (!isRepeated && start + at >= this.limit) {
        if (at > 0) break
        throw new LedgerError('BUSY', `the master's log has grown beyond ${this.limit}`)
      }
      isPadded = isPlainLogBlank(buffer, at, leftInFile - at)
      if (isPadded || !this.#isWhole(at, leftInFile - at)) break
      if (!isRepeated) this.onMessage?.(buffer, at)
      last = at
      at += msgTotalSize(buffer, at)
      if (isRepeated) break
    }
    const run = buffer.subarray(0, isPadded ? at + PLAIN_LOG_BLANK_BYTES : at)
    if (run.length === 0) return false
    const takenBytes = isPadded ? leftInFile : at
    if (isRepeated) this.#compare(start, run)
    else this.#append(run, takenBytes, last)
    this.checkedPosition = this.#bufferPosition = start + takenBytes
    const usedBytes = Math.min(takenBytes, this.#bufferedBytes)
    buffer.copyWithin(0, usedBytes, this.#bufferedBytes)
    this.#bufferedBytes -= usedBytes
    return true
  }

  #isWhole(at: number, leftInFile: number): boolean {
    const buffer = this.#buffer
    const position = this.#bufferPosition + at
    const maxBytes = Math.min(MAX_MESSAGE_BYTES, leftInFile - PLAIN_LOG_BLANK_BYTES)
    const found = checkMessage(buffer, at, this.#bufferedBytes - at, CHECK)
    const fits = msgTotalSize(buffer, at) <= maxBytes
    if (fits && found === 'short') return false
    if (fits && found === 'ok' && msgPhysicalOffset(buffer, at) === position) return true
    if (position < this.endPosition) throw differs(position)
    const reason = found === 'ok' || found === 'short' ? 'size or position' : found
    throw new LedgerError('CORRUPT', `the master's log is corrupt at ${position} (${reason})`)
  }

  #compare(position: number, run: Buffer): void {
    const reader = new PlainLogReader(plainLogFiles(this.#layout.directory), this.endPosition)
    const own = Buffer.alloc(run.length)
    try {
      readAll(reader, position, own, 0, own.length)
    } finally {
      reader.close()
    }
    if (!own.equals(run)) throw differs(position)
  }

  /** `last`: where the last message of the run begins; -1 if it has only padding. */
  #append(run: Buffer, takenBytes: number, last: number): void {
    const { fileBytes, raftFirstPosition } = this.#layout
    const position = this.endPosition
    if (position + takenBytes >= raftFirstPosition) {
      const text = `the master's log has reached position ${raftFirstPosition}, where the Raft log begins`
      throw new LedgerError('TOO_LARGE', text)
    }
    const { descriptor } = this.#fileFor(position)
    writeFully(descriptor, run, 0, run.length, position % fileBytes, this.#pathOf(position))
    if (last >= 0) {
      this.#lastMessage = position + last
      this.#lastStoredMs = msgStoreTimestamp(run, last)
    }
    this.endPosition += takenBytes
    // Retention goes by the time of a file's last change.
    if (this.endPosition % fileBytes === 0 && this.#lastStoredMs > 0) {
      futimesSync(descriptor, this.#lastStoredMs / 1_000, this.#lastStoredMs / 1_000)
    }
  }

  /** A file is durable before the next one exists, so that recovery reads only the last. */
  #fileFor(position: number): OpenFile {
    const before = this.#file
    if (before?.position === this.#fileStart(position)) return before
    if (before !== undefined) onSync('sync of the copy', () => fsyncSync(before.descriptor))
    this.#closeFile()
    const path = this.#pathOf(position)
    const descriptor = onDisk(`creation of ${path}`, () => this.#create(path))
    this.#file = { position: this.#fileStart(position), descriptor }
    syncDirectory(this.#layout.directory)
    return this.#file
  }

  /** A reader that lists the directory must never see a file without its full size. */
  #create(path: string): number {
    const draft = join(this.#layout.directory, DRAFT)
    const descriptor = openSync(draft, 'w+', PRIVATE_FILE)
    ftruncateSync(descriptor, this.#layout.fileBytes)
    renameSync(draft, path)
    return descriptor
  }

  #recover(): void {
    const files = plainLogFiles(this.#layout.directory)
    for (const file of files.filter(({ position }) => position < this.limit).reverse()) {
      const reader = new PlainLogReader([file], fileEnd(file))
      const walk = reader.walk()
      let end = file.position
      for (; end < Math.min(fileEnd(file), this.limit); end += walk.sizeBytes) {
        walk.look(end)
        if (walk.kind === 'gap') break
        if (walk.kind !== 'message') continue
        this.#lastMessage = end
        this.#lastStoredMs = msgStoreTimestamp(walk.bytes, walk.offset)
      }
      reader.close()
      if (this.#lastMessage === undefined) {
        onDisk(`removal of ${file.path}`, () => rmSync(file.path))
        continue
      }
      this.endPosition = end
      const descriptor = onDisk(`opening ${file.path}`, () => openSync(file.path, 'r+'))
      this.#file = { position: file.position, descriptor }
      onSync(`sync of ${file.path}`, () => fsyncSync(descriptor))
      syncDirectory(this.#layout.directory)
      return
    }
  }

  #fileStart(position: number): number {
    return position - (position % this.#layout.fileBytes)
  }

  #pathOf(position: number): string {
    return join(this.#layout.directory, fileNameOfOffset(this.#fileStart(position)))
  }
}

function paddingMessage(physicalOffset: number, atMs: number): Buffer {
  const parts = messageParts({
    topic: PADDING_TOPIC,
    sysFlag: MessageSysFlag.TRANSACTION_ROLLBACK_TYPE,
    physicalOffset,
    bornTimestampMs: atMs,
    storeTimestampMs: atMs,
  })
  const message = Buffer.alloc(messageSize(parts))
  encodeMessage(message, 0, parts)
  return message
}

function differs(position: number): LedgerError {
  const cause = 'the master has lost messages, or was replaced'
  return new LedgerError(
    'CORRUPT',
    `the master's log differs from the copy at ${position}: ${cause}`,
  )
}

function failedSync(cause: Error): never {
  throw new LedgerError('DISK_FAILED', `sync of the copy failed: ${cause.message}`, { cause })
}
