/**
 * Reads how far a store's log is durable and committed, without its lock and without writing.
 * Relies on two invariants of the store: an index unit is written after its entry is durable, and
 * committed entries never change.
 */
import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import { LedgerError } from '@ringledger/base'
import { type DiskFile, OpenMode } from '../disk/disk.ts'
import { NodeDisk } from '../disk/disk-node.ts'
import type { StoreLayout } from '../files/config.ts'
import { IndexTable } from '../files/index-table.ts'
import { LostFile } from '../files/lost-file.ts'
import { readPropertyFile, wholeNumber } from '../files/property-file.ts'
import { MarkFile, type ResumeMark } from '../files/resume-mark.ts'
import { namesIn, OpenSegments } from './open-segments.ts'

/** Reading a slot file rewrites its newest copy, which only the holder of the lock may do. */
class ReadOnlyDisk extends NodeDisk {
  override open(path: string): DiskFile {
    return Object.assign(super.open(path, OpenMode.READ), { writeAt: () => {}, sync: () => {} })
  }
}

export interface LogProgress {
  /** The last durable entry; -1 if there is none. */
  readonly lastIndex: number
  readonly lastTerm: number
  /** The last durable entry that is recorded as committed; -1 if there is none. */
  readonly committedIndex: number
  readonly committedPosition: number
}

/** @throws LedgerError BAD_REQUEST */
export function requireStore({ directory, hardStatePath }: StoreLayout): void {
  if (existsSync(hardStatePath)) return
  const others = namesIn(dirname(directory)).filter((name) => name.startsWith('dledger-'))
  const hint = others.length === 0 ? 'the path' : `the replica id (found: ${others.join(', ')})`
  throw new LedgerError('BAD_REQUEST', `${directory} contains no RingLedger store; check ${hint}`)
}

export function readMark(layout: StoreLayout): ResumeMark | undefined {
  const file = new MarkFile(new ReadOnlyDisk(), layout)
  try {
    return file.read().mark
  } finally {
    file.close()
  }
}

/** Whether the replica has dropped its log, or started empty, and has not caught up yet. */
export function isCatchingUp(layout: StoreLayout): boolean {
  const file = new LostFile(new ReadOnlyDisk(), layout)
  try {
    file.open()
    return file.lost !== undefined
  } finally {
    file.close()
  }
}

/** `appliedPosition` is a known lower bound of the commit position. */
export function readProgress(layout: StoreLayout, appliedPosition = 0): LogProgress {
  // Commit first, units second: the unit of an uncommitted entry may be replaced at any time.
  const checkpoint = readPropertyFile(new ReadOnlyDisk(), layout.checkpointPath)
  const recorded = Math.max(
    wholeNumber(checkpoint?.get('committedIndex')) ?? -1,
    readMark(layout)?.committedIndex ?? -1,
  )
  const units = new OpenSegments([layout.indexDirectory])
  try {
    const table = new IndexTable(units)
    const lastIndex = table.indexAt(Number.POSITIVE_INFINITY, 0)
    const lastTerm = lastIndex < 0 ? -1 : table.unit.term
    const applied = table.indexAt(appliedPosition - 1, 0)
    const index = Math.min(Math.max(recorded, applied), lastIndex)
    if (!table.read(index)) return { lastIndex, lastTerm, committedIndex: -1, committedPosition: 0 }
    const committedPosition = table.unit.position + table.unit.sizeBytes
    return { lastIndex, lastTerm, committedIndex: index, committedPosition }
  } finally {
    units.close()
  }
}
