/**
 * `directory: ':memory:'`: a temporary log for tests. It is stored on a RAM-backed file system if
 * there is one, so that the whole engine runs as it does on a disk.
 */
import { accessSync, constants, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { retryWhileInUse } from '@ringledger/base'
import type { LedgerOptions } from '../shared/ledger.ts'

export const IN_MEMORY = ':memory:'
/** Linux has it. */
const MEMORY_FILES = '/dev/shm'

const made = new Set<string>()

function removeDirectory(directory: string): void {
  retryWhileInUse(() => rmSync(directory, { recursive: true, force: true }))
}

function removeAll(): void {
  for (const directory of made) removeDirectory(directory)
}

/** The options with a new directory, and what removes it. */
export function inMemory(options: LedgerOptions): { options: LedgerOptions; remove: () => void } {
  const directory = mkdtempSync(join(memoryFiles(), `ringledger-memory-${process.pid}-`))
  if (made.size === 0) process.once('exit', removeAll)
  made.add(directory)
  const remove = (): void => {
    removeDirectory(directory)
    made.delete(directory)
    if (made.size === 0) process.off('exit', removeAll)
  }
  return { options: { minimumFreeBytes: 1, ...options, directory }, remove }
}

function memoryFiles(): string {
  try {
    accessSync(MEMORY_FILES, constants.W_OK)
    return MEMORY_FILES
  } catch {
    return tmpdir()
  }
}
