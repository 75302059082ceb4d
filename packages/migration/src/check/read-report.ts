/**
 * Reads a report that was written on another host, and validates every field that a comparison
 * uses.
 */
import { readFileSync } from 'node:fs'
import { isMisdecoded, LedgerError, NOT_UTF8 } from '@ringledger/base'
import { fileNameOfOffset } from '@ringledger/protocol'
import { isCount, isObject } from '@ringledger/store/state'
import { REPORT_VERSION, type StoreReport } from './report.ts'

const MAX_REPORT_BYTES = 512 * 1024 * 1024

/** @throws LedgerError BAD_REQUEST when the file is not a report of this version */
export function readReport(path: string): StoreReport {
  const bytes = readFileSync(path)
  if (bytes.length > MAX_REPORT_BYTES) throw notAReport(path, 'the file is too large')
  const text = new TextDecoder().decode(bytes)
  let parsed: unknown
  try {
    parsed = JSON.parse(text)
  } catch {
    throw notAReport(path, isMisdecoded(text) ? `it ${NOT_UTF8}` : 'the file is not valid JSON')
  }
  return parseReport(parsed, path)
}

/**
 * `source` names the value's origin in errors.
 * @throws LedgerError BAD_REQUEST if the value is not a report
 */
export function parseReport(value: unknown, source: string): StoreReport {
  const problem = shapeProblem(value)
  if (problem !== undefined) throw notAReport(source, problem)
  return value as StoreReport
}

function notAReport(path: string, why: string): LedgerError {
  return new LedgerError(
    'BAD_REQUEST',
    `${path} is not a report from "mqadmin upgrade check --json": ${why}`,
  )
}

function shapeProblem(value: unknown): string | undefined {
  if (!isObject(value)) return 'it is not a JSON object'
  if (value.version !== REPORT_VERSION) {
    return `its version is ${String(value.version)}, but this program reads version ${REPORT_VERSION}: repeat the check with the same release`
  }
  if (typeof value.store !== 'string') return 'store is missing'
  for (const key of ['segmentBytes', 'firstOffset', 'endOffset', 'messages']) {
    if (!isCount(value[key])) return `${key} is not a non-negative integer`
  }
  if (value.epoch !== undefined && !isCount(value.epoch))
    return 'epoch is not a non-negative integer'
  if (!isListOf(value.config, isTable)) return 'config is not a list of tables'
  for (const key of ['problems', 'queues', 'consumeQueues', 'raftDirectories']) {
    if (!Array.isArray(value[key])) return `${key} is not a list`
  }
  if (!isListOf(value.files, isFile)) return 'files is not a list of log files'
  return undefined
}

/**
 * Names in a report are used as file names when a copy is completed, so only log file names are
 * accepted.
 */
function isFile(file: unknown): boolean {
  if (!isObject(file)) return false
  const { name, offset, sizeBytes, endOffset, messages, digest, marks, tail } = file
  if (!isCount(offset) || !isCount(sizeBytes) || !isCount(endOffset) || !isCount(messages)) {
    return false
  }
  const fits = name === fileNameOfOffset(offset) && endOffset >= offset
  if (!fits || endOffset > offset + sizeBytes) return false
  return (
    isDigest(digest) && isListOf(marks, isMark) && (tail === undefined || isListOf(tail, isMark))
  )
}

function isMark(mark: unknown): boolean {
  return isObject(mark) && isCount(mark.offset) && isDigest(mark.digest)
}

function isTable(table: unknown): boolean {
  if (!isObject(table) || typeof table.name !== 'string') return false
  return isListOf(table.entries, (entry) => typeof entry === 'string')
}

function isListOf(value: unknown, isOne: (element: unknown) => boolean): boolean {
  return Array.isArray(value) && value.every(isOne)
}

function isDigest(value: unknown): boolean {
  return typeof value === 'string' && /^[0-9a-f]{16}$/.test(value)
}
