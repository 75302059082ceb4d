/**
 * Reads the committed log once for all classes, and copies the messages of topics with a history
 * into the open pack of their class. Invariants: an open pack has exactly its class's messages
 * between `from` and `to`; only durable, verified entries are read, and none is skipped.
 */

import { Guard, LedgerError, minOf } from '@ringledger/base'
import {
  bodyLengthAt,
  ENTRY_HEADER_BYTES,
  entryMagic,
  entrySize,
  equalBytes,
  javaHashCodeOfUtf8,
  MAGIC_BLANK,
  MESSAGE_MAGIC_V2,
  MessageSysFlag,
  SYS_FLAG_AT,
  transactionType,
} from '@ringledger/protocol'
import type { LocalLog } from '../backup/local-log.ts'
import type { OpenPack, SpanRow } from './contract.ts'
import type { HistoryRows } from './uploader-messages.ts'

/** Lookups wait while one is searched. */
const CHUNK_BYTES: number = 4 * 1024 ** 2
const MAGIC_AT = 4
/** Each attempt at a stuck message builds the open packs again. */
const FIRST_BACKOFF_MS = 1_000
const MAX_BACKOFF_MS = 60_000

export interface ClassScan {
  readonly classId: number
  readonly from: number
  to: number
  /** Undefined until it has a message. */
  pack: OpenPack | undefined
  /** The monotonic time of the scan that found the first one. */
  openedMs: number
  /** By span id. */
  readonly sizes: Map<number, { messageCount: number; sizeBytes: number }>
}

interface ScannedTopic {
  readonly name: Buffer
  readonly spans: readonly SpanRow[]
}

export class LogScan {
  /** The classes in use. */
  readonly classes: Map<number, ClassScan> = new Map()
  readonly #log: LocalLog
  readonly #segmentBytes: number
  readonly #open: () => OpenPack
  /** By the hash of their names, so that a message is assigned without a string. */
  #topics = new Map<number, ScannedTopic[]>()
  #chunk = Buffer.alloc(0)
  /** The broker thread logs the problem that it is told. */
  readonly #guard = new Guard(() => {})
  /** The entry whose packing has thrown. A history has no gaps, so the scan waits there. */
  #stuck: { position: number; error: LedgerError; failures: number; untilMs: number } | undefined

  constructor(log: LocalLog, segmentBytes: number, open: () => OpenPack) {
    this.#log = log
    this.#segmentBytes = segmentBytes
    this.#open = open
  }

  onRows({ classes, topics }: HistoryRows): void {
    const used = new Set<number>()
    this.#topics = new Map()
    for (const topic of topics) {
      const name = Buffer.from(topic.name)
      const spans = topic.spans.filter(({ endPack }) => endPack === undefined)
      const hash = javaHashCodeOfUtf8(name, 0, name.length)
      this.#topics.set(hash, [...(this.#topics.get(hash) ?? []), { name, spans }])
      for (const { classId } of spans) used.add(classId)
    }
    for (const { id, cursor } of classes.values()) {
      if (!used.has(id)) this.classes.delete(id)
      // Only a skip, or the first topic of an unused class, moves a cursor into an open pack.
      else if (cursor > (this.classes.get(id)?.from ?? -1)) this.begin(id, cursor)
    }
  }

  /** Gives the class an empty open pack. */
  begin(classId: number, from: number): void {
    const scan = { classId, from, to: from, pack: undefined, openedMs: 0, sizes: new Map() }
    this.classes.set(classId, scan)
  }

  /** Advances the classes that are furthest behind. Returns false if they have reached `limit`. */
  async step(limit: number, nowMs: number): Promise<boolean> {
    const { files } = this.#log
    const positions = Array.from(this.classes.values(), ({ to }) => to)
    const from = minOf(positions)
    // They stop where they meet the next class, unless a skip has left it at no entry's end.
    const ahead = positions.filter((to) => to > from && to % this.#segmentBytes !== 0)
    const stuck = this.#stuck
    const isWaiting = stuck !== undefined && nowMs < stuck.untilMs && from <= stuck.position
    if (isWaiting && from === stuck.position) throw stuck.error
    const lastPosition = isWaiting ? Math.min(limit, stuck.position) : limit
    const end = Math.min(lastPosition, this.#log.durablePosition(), minOf(ahead))
    if (from >= end) return false
    const to = files.range(from, end, CHUNK_BYTES).endPosition
    if (this.#chunk.length < to - from) this.#chunk = Buffer.allocUnsafeSlow(to - from)
    const bytes = this.#chunk.subarray(0, to - from)
    await files.readEntriesAsync(from, to, bytes)
    // The rows may have changed during the read.
    const scans = new Map([...this.classes].filter(([, scan]) => scan.to === from))
    const reached = from + this.#search(bytes, from, scans, nowMs)
    for (const scan of scans.values()) scan.to = reached
    // An open file would keep the space of a deleted segment.
    if (from % this.#segmentBytes > to % this.#segmentBytes) files.close()
    return true
  }

  /** Stops after the entry that fills a pack. Returns the number of bytes up to there. */
  #search(bytes: Buffer, from: number, scans: Map<number, ClassScan>, nowMs: number): number {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    for (let at = 0; at < bytes.length; at += entrySize(view, at)) {
      if (entryMagic(view, at) === MAGIC_BLANK) continue
      const message = at + ENTRY_HEADER_BYTES
      const span = this.#spanOf(bytes, view, message, from + at)
      const scan = span && scans.get(span.classId)
      if (span === undefined || scan === undefined) continue
      if (scan.pack === undefined) {
        scan.pack = this.#open()
        scan.openedMs = nowMs
      }
      try {
        scan.pack.add(span.fromPosition, bytes, message)
      } catch (error) {
        throw this.#onFailure(error, from + at, scans, nowMs)
      }
      count(scan, span.fromPosition, view.getInt32(message))
      if (scan.pack.isFull) return at + entrySize(view, at)
    }
    return bytes.length
  }

  /** The packs may be half changed, so they are built again, up to the stuck entry. */
  #onFailure(
    thrown: unknown,
    position: number,
    scans: Map<number, ClassScan>,
    nowMs: number,
  ): Error {
    const work = `packing the message at physical offset ${position + ENTRY_HEADER_BYTES}`
    const error = new LedgerError('ABORTED', `${work} failed: ${this.#guard.contain(thrown, work)}`)
    for (const { classId, from } of scans.values()) this.begin(classId, from)
    const failures = this.#stuck?.position === position ? this.#stuck.failures + 1 : 1
    const untilMs = nowMs + Math.min(FIRST_BACKOFF_MS * 2 ** (failures - 1), MAX_BACKOFF_MS)
    this.#stuck = { position, error, failures, untilMs }
    return error
  }

  #spanOf(bytes: Buffer, view: DataView, message: number, position: number): SpanRow | undefined {
    const sysFlag = view.getInt32(message + SYS_FLAG_AT)
    const type = transactionType(sysFlag)
    // These are in no consume queue.
    if (type === MessageSysFlag.TRANSACTION_PREPARED_TYPE) return undefined
    if (type === MessageSysFlag.TRANSACTION_ROLLBACK_TYPE) return undefined
    const lengthAt = message + bodyLengthAt(sysFlag)
    const bodyEnd = lengthAt + 4 + view.getInt32(lengthAt)
    const isLong = view.getInt32(message + MAGIC_AT) === MESSAGE_MAGIC_V2
    const start = bodyEnd + (isLong ? 2 : 1)
    const end = start + (isLong ? view.getInt16(bodyEnd) : view.getInt8(bodyEnd))
    const candidates = this.#topics.get(javaHashCodeOfUtf8(bytes, start, end))
    if (candidates === undefined) return undefined
    for (const { name, spans } of candidates) {
      if (!equalBytes(bytes, start, end, name, 0, name.length)) continue
      for (const span of spans) {
        const isBelowEnd = span.toPosition === undefined || position < span.toPosition
        if (position >= span.fromPosition && isBelowEnd) return span
      }
    }
    return undefined
  }
}

function count({ sizes }: ClassScan, spanId: number, sizeBytes: number): void {
  const known = sizes.get(spanId)
  if (known === undefined) sizes.set(spanId, { messageCount: 1, sizeBytes })
  else {
    known.messageCount += 1
    known.sizeBytes += sizeBytes
  }
}
