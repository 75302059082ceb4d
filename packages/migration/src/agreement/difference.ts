/**
 * Describes, for an operator, the first message at which two copies of the old commit log differ.
 */
import { closeSync, mkdtempDisposableSync, openSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PRIVATE_FILE, writeFully } from '@ringledger/base'
import { plainLogFiles } from '@ringledger/plain-log'
import { type Difference, firstDifference } from '../check/first-difference.ts'
import type { MessageNote } from '../check/report.ts'
import type { CopyState } from './copy.ts'
import { MAX_READ_BYTES } from './copy-messages.ts'
import type { Relation } from './decide.ts'

export interface DifferenceOptions {
  readonly directories: string
  readonly own: CopyState
  readonly other: CopyState
  /** The replica that has the other copy. */
  readonly than: string
  readonly verdict: Relation
  /** Reads from the other copy; waits until its replica is connected. */
  read(position: number, sizeBytes: number): Promise<Buffer>
  /** The time limit for finding the first differing message. */
  readonly limitMs: number
}

/** Completes the sentence `this copy of the old commit log cannot join its broker group: …`. */
export async function describeDifference(options: DifferenceOptions): Promise<string> {
  const { own, other, than, verdict } = options
  switch (verdict.kind) {
    case 'ahead':
      return (
        `it has messages that are missing from the copy of ${than}, on which the broker group started: ` +
        `it ends at ${own.report.endOffset}, the other at ${other.report.endOffset}`
      )
    case 'otherSegments':
      return `its files have ${own.report.segmentBytes} bytes, those of ${than} ${other.report.segmentBytes}`
    case 'different':
      return `it differs from that of ${than} ${await locationOf(options)}`
    default:
      return `it cannot be compared with that of ${than} (${verdict.kind})`
  }
}

async function locationOf(options: DifferenceOptions): Promise<string> {
  const { verdict, than } = options
  if (verdict.kind !== 'different') return ''
  const inFile = `in ${verdict.file}, starting at position ${verdict.fromOffset}`
  let timer: NodeJS.Timeout | undefined
  const tooLate = new Promise<undefined>((resolve) => {
    timer = setTimeout(() => resolve(undefined), options.limitMs)
  })
  const difference = await Promise.race([findDifference(options).catch(() => undefined), tooLate])
  clearTimeout(timer)
  if (difference === undefined) return inFile
  const { first, second, offset, part } = difference
  const here = first === undefined ? 'no message' : noteText(first)
  const there = second === undefined ? 'no message' : noteText(second)
  const what = here === there ? `${here}, in its ${part}` : `${here} here, ${there} at ${than}`
  return `in ${verdict.file}, at position ${offset}, starting with this message: ${what}`
}

/** Fetches the part of the file where the digests differ, and compares message by message. */
async function findDifference(options: DifferenceOptions): Promise<Difference | undefined> {
  const { directories, own, other, verdict, read } = options
  if (verdict.kind !== 'different') return undefined
  const file = own.report.files.find(({ name }) => name === verdict.file)
  const otherFile = other.report.files.find(({ name }) => name === verdict.file)
  const ownFile = plainLogFiles(directories).find(({ position }) => position === file?.offset)
  if (file === undefined || otherFile === undefined || ownFile === undefined) return undefined
  const known = file.marks.find((mark) => mark.offset === verdict.fromOffset)
  const from = known?.messageAt ?? file.offset
  const end = Math.min(file.offset + file.sizeBytes, otherFile.offset + otherFile.sizeBytes)
  const to = Math.min(end, verdict.beforeOffset + MAX_READ_BYTES)
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'ringledger-difference-'))
  const path = join(scratch.path, file.name)
  const descriptor = openSync(path, 'w', PRIVATE_FILE)
  try {
    for (let at = from; at < to; at += MAX_READ_BYTES) {
      const bytes = await read(at, Math.min(MAX_READ_BYTES, to - at))
      writeFully(descriptor, bytes, 0, bytes.length, at - file.offset, `write of ${path}`)
    }
    const { path: ownPath, position: offset, sizeBytes } = ownFile
    return firstDifference(
      { path: ownPath, offset, sizeBytes },
      { path, offset, sizeBytes },
      from,
      to,
    )
  } finally {
    closeSync(descriptor)
  }
}

function noteText({ topic, queueId, queueOffset, storeTimeMs }: MessageNote): string {
  const time = new Date(storeTimeMs).toISOString()
  return `topic ${topic}, queue ${queueId}, offset ${queueOffset}, stored ${time}`
}
