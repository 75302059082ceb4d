/**
 * Which consume queues another broker had. Its commit log has no record of a deleted topic, so only
 * the missing queues tell which messages a rebuild must not bring back. Invariant: the file is
 * written before this broker changes any queue, and a listing is never replaced.
 */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { LedgerError, makeDirectory, replaceFile } from '@ringledger/base'
import { readQueueEnds } from './queue-ends.ts'

/** Below `config/`: a JSON list with a `QueueListing` for each old store. */
export const QUEUE_LISTINGS_FILE = 'ringledger-old-queues.json'

export interface QueueListing {
  /** A message below this position whose queue is not listed was deleted with its topic. */
  readonly position: number
  /** `topic/queueId` of the queues with units. */
  readonly queues: readonly string[]
}

/** Durable on return. May be repeated. */
export function saveOwnListing(root: string): void {
  const directory = join(root, 'config')
  if (existsSync(join(directory, QUEUE_LISTINGS_FILE))) return
  // Without the topics, all would look deleted.
  if (!existsSync(join(directory, 'topics.json'))) return
  const ends = [...readQueueEnds(root), ...readQueueEnds(root, true)].filter(
    ({ nextOffset }) => nextOffset > 0,
  )
  // After a crash the queues may have gaps.
  const position = existsSync(join(root, 'abort'))
    ? 0
    : ends.reduce((highest, { lastPosition }) => Math.max(highest, lastPosition), 0)
  const queues = ends.map(({ topic, queueId }) => `${topic}/${queueId}`)
  addListings(directory, [{ position, queues }])
}

/** Durable on return. May be repeated. @throws LedgerError CORRUPT */
export function addListings(configDirectory: string, listings: readonly QueueListing[]): void {
  const path = join(configDirectory, QUEUE_LISTINGS_FILE)
  const saved = existsSync(path) ? parseListings(readFileSync(path, 'utf8'), path) : []
  const texts = new Set([...saved, ...listings].map((listing) => JSON.stringify(listing)))
  makeDirectory(configDirectory)
  replaceFile(path, Buffer.from(`[${[...texts].join()}]`))
}

/** @throws LedgerError CORRUPT, which names `source` */
export function parseListings(text: string, source: string): QueueListing[] {
  const isListing = ({ position, queues }: QueueListing): boolean =>
    Number.isSafeInteger(position) && queues.every((name) => typeof name === 'string')
  try {
    const listings = JSON.parse(text) as QueueListing[]
    if (listings.every(isListing)) return listings
  } catch {}
  throw new LedgerError('CORRUPT', `${source} is not a list of { position, queues }`)
}
