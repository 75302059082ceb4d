/**
 * Read-only access to this replica's copy of the old commit log: a report with digests, its bytes
 * and its tables. The report is cached, because the files no longer change.
 */
import { statSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { LedgerError, makeDirectory } from '@ringledger/base'
import type { LogPaths, TableTexts } from '@ringledger/plain-log'
import { plainLogFiles, readTableTexts } from '@ringledger/plain-log'
import { isObject } from '@ringledger/store/state'
import { parseReport } from '../check/read-report.ts'
import type { FileReport, StoreReport } from '../check/report.ts'
import { surveyFile, surveyStore } from '../check/survey.ts'
import { type CopyRequest, CopyRequestKind } from './copy-messages.ts'

/** A replica's report on its copy. */
export interface CopyState {
  /** Its Raft log has begun, so nothing changes in its legacy log any more. */
  readonly formed: boolean
  readonly report: StoreReport
  /** The time of each file's last change; retention decides by it. */
  readonly modifiedMs: Readonly<Record<string, number>>
}

export class LegacyLogCopy {
  readonly #paths: LogPaths
  readonly #onProgress: (doneBytes: number, totalBytes: number) => void
  #report: Promise<StoreReport> | undefined

  constructor(
    paths: LogPaths,
    onProgress: (doneBytes: number, totalBytes: number) => void = () => {},
  ) {
    this.#paths = paths
    this.#onProgress = onProgress
  }

  get formed(): boolean {
    return plainLogFiles(this.#paths.raftLog).length > 0
  }

  /** Invalidates the cached report. Call it when the files have changed. */
  forget(): void {
    this.#report = undefined
  }

  async state(digestAt: readonly number[]): Promise<CopyState> {
    const report = await this.#withDigests(digestAt)
    const there = plainLogFiles(this.#paths.commitLog)
    const paths = new Map(there.map((file) => [file.position, file.path]))
    const modifiedMs: Record<string, number> = {}
    // Retention may have deleted files since the report, and since the listing.
    for (const { name, offset } of report.files) {
      const path = paths.get(offset)
      const stats = path === undefined ? undefined : statSync(path, { throwIfNoEntry: false })
      if (stats !== undefined) modifiedMs[name] = Math.round(stats.mtimeMs)
    }
    const files = report.files.filter(({ name }) => name in modifiedMs)
    const firstOffset = files[0]?.offset ?? report.endOffset
    return { formed: this.formed, report: { ...report, files, firstOffset }, modifiedMs }
  }

  /** @throws LedgerError BAD_REQUEST, DISK_FAILED */
  async respond(ask: CopyRequest): Promise<Buffer> {
    switch (ask.question) {
      case CopyRequestKind.STATE:
        return Buffer.from(JSON.stringify(await this.state(ask.digestAt)))
      case CopyRequestKind.READ:
        return await this.#read(ask.position, ask.sizeBytes)
      case CopyRequestKind.TABLES:
        return Buffer.from(JSON.stringify(readTableTexts(this.#paths.root)))
    }
  }

  async #withDigests(digestAt: readonly number[]): Promise<StoreReport> {
    this.#report ??= this.#survey(digestAt)
    let report = await this.#report
    for (const file of report.files) {
      const missing = digestAt.filter((offset) => isMissing(file, offset))
      if (missing.length === 0) continue
      const again = await this.#again(file, missing)
      const files = report.files.map((other) => (other.offset === file.offset ? again : other))
      report = { ...report, files }
      this.#report = Promise.resolve(report)
    }
    return report
  }

  #survey(digestAt: readonly number[]): Promise<StoreReport> {
    const { root, commitLog } = this.#paths
    makeDirectory(root)
    return surveyStore({
      root,
      commitLog,
      digestAt,
      onProgress: this.#onProgress,
    })
  }

  async #again(file: FileReport, digestAt: readonly number[]): Promise<FileReport> {
    const there = plainLogFiles(this.#paths.commitLog)
    const path = there.find(({ position }) => position === file.offset)?.path
    if (path === undefined) return file
    const wanted = [...file.marks.map(({ offset }) => offset), ...digestAt]
    const again = await surveyFile({
      path,
      offset: file.offset,
      digestAt: wanted.sort((left, right) => left - right),
    })
    return file.tail === undefined ? again : { ...again, tail: file.tail }
  }

  async #read(position: number, sizeBytes: number): Promise<Buffer> {
    const files = plainLogFiles(this.#paths.commitLog)
    const file = files.findLast((candidate) => candidate.position <= position)
    const at = position - (file?.position ?? 0)
    if (file === undefined || at + sizeBytes > file.sizeBytes) {
      throw new LedgerError('BAD_REQUEST', `no file holds ${sizeBytes} bytes at ${position}`)
    }
    const handle = await open(file.path, 'r')
    try {
      const { buffer, bytesRead } = await handle.read(Buffer.alloc(sizeBytes), 0, sizeBytes, at)
      if (bytesRead < sizeBytes) throw new LedgerError('DISK_FAILED', `${file.path} is short`)
      return buffer
    } finally {
      await handle.close()
    }
  }
}

function isMissing(file: FileReport, offset: number): boolean {
  if (offset <= file.offset || offset >= file.endOffset) return false
  return !file.marks.some((mark) => mark.offset === offset)
}

/** @throws LedgerError BAD_REQUEST when the peer sent something else */
export function parseCopyState(bytes: Buffer, from: string): CopyState {
  const { formed, report, modifiedMs = {} } = parseResponse(bytes, from)
  const isState =
    typeof formed === 'boolean' &&
    isObject(modifiedMs) &&
    Object.values(modifiedMs).every(Number.isSafeInteger)
  if (!isState) throw invalidResponse(from, 'is not a valid report on a copy')
  return {
    formed,
    report: parseReport(report, `the response of ${from}`),
    modifiedMs: modifiedMs as Record<string, number>,
  }
}

/** @throws LedgerError BAD_REQUEST when the peer sent something else */
export function parseTables(bytes: Buffer, from: string): TableTexts {
  const texts = parseResponse(bytes, from)
  const isTables = Object.values(texts).every((text) => typeof text === 'string')
  if (!isTables) throw invalidResponse(from, 'is not a valid set of tables')
  return texts as TableTexts
}

function parseResponse(bytes: Buffer, from: string): Readonly<Record<string, unknown>> {
  let value: unknown
  try {
    value = JSON.parse(bytes.toString('utf8'))
  } catch {
    throw invalidResponse(from, 'is not JSON')
  }
  if (!isObject(value)) throw invalidResponse(from, 'is not an object')
  return value
}

function invalidResponse(from: string, why: string): LedgerError {
  return new LedgerError('BAD_REQUEST', `the response of ${from} ${why}`)
}
