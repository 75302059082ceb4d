/** Finds the end of the messages in one file of a plain log. */
import type { PlainLogFile, PlainWalk } from '../plain-log.ts'
import { fileEnd } from './file-list.ts'
import { PlainLogReader } from './log-reader.ts'

export interface MessagesEnd {
  /** Position behind the last message. */
  readonly end: number
  /** Padding follows: the file is complete. */
  readonly isClosed: boolean
  /** The kind of data that follows otherwise; `unused` means only zeros. */
  readonly reason: string
}

export function findMessagesEnd(file: PlainLogFile): MessagesEnd {
  return withWalk(file, (walk) => {
    let end = file.position
    for (let at = end; at < fileEnd(file); at += walk.sizeBytes) {
      walk.look(at)
      if (walk.kind === 'message') end = at + walk.sizeBytes
      if (walk.kind === 'blank' && at === end) return { end, isClosed: true, reason: '' }
    }
    return { end, isClosed: false, reason: walk.reason }
  })
}

export function hasMessage(file: PlainLogFile): boolean {
  if (file.sizeBytes === 0) return false
  return withWalk(file, (walk) => {
    walk.look(file.position)
    if (walk.kind === 'message') return true
    return walk.kind === 'gap' && file.position + walk.sizeBytes < fileEnd(file)
  })
}

/** The file was made in advance, and nothing was ever written to it. */
export function isUnused(file: PlainLogFile): boolean {
  if (file.sizeBytes === 0) return true
  return withWalk(file, (walk) => {
    walk.look(file.position)
    return walk.kind === 'gap' && walk.reason === 'unused'
  })
}

function withWalk<Result>(file: PlainLogFile, use: (walk: PlainWalk) => Result): Result {
  const log = new PlainLogReader([file], fileEnd(file))
  try {
    return use(log.walk())
  } finally {
    log.close()
  }
}
