/**
 * Reads a replica's metadata table files, which the broker group migrates along with its messages.
 */

import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { makeDirectory, replaceFile } from '@ringledger/base'
import { NodeDisk, replaceText } from '@ringledger/io/readers'
import { parseLenientJson } from '@ringledger/protocol'
import type { TableTexts } from '../settings.ts'
import { parseQueueEnds, QUEUE_ENDS_FILE, saveQueueEnds } from './queue-ends.ts'
import { addListings, parseListings, QUEUE_LISTINGS_FILE } from './queue-listing.ts'

/** In `config/`: the migrated tables, merged from those of all replicas. */
export const TAKEN_OVER_FILE = 'ringledger-takeover.json'
const FILES: readonly string[] = [
  'topics.json',
  'subscriptionGroup.json',
  'consumerOffset.json',
  'lmqConsumerOffset.json',
  'delayOffset.json',
  QUEUE_ENDS_FILE,
  QUEUE_LISTINGS_FILE,
  TAKEN_OVER_FILE,
]
/** The progress of Apache's timer. It is binary, so its text is in base64. */
const TIMER_CHECK = 'timercheck'
const TIMER_CHECK_BYTES = 4096
const TIMER_QUEUE_OFFSET_AT = 16

/**
 * `root`: storePathRootDir. When a file cannot be used its `.bak` is read, as Apache's broker does.
 */
export function readTableTexts(root: string): TableTexts {
  const directory = join(root, 'config')
  const texts: Record<string, string> = {}
  for (const name of FILES) {
    for (const path of [join(directory, name), join(directory, `${name}.bak`)]) {
      if (!existsSync(path) || texts[name] !== undefined) continue
      const text = readFileSync(path, 'utf8')
      if (isJson(text)) texts[name] = text
    }
  }
  const timerCheck = join(directory, TIMER_CHECK)
  if (existsSync(timerCheck)) texts[TIMER_CHECK] = readFileSync(timerCheck).toString('base64')
  return texts
}

/**
 * Saves what only the first leader reads, which may be a replica that began with an empty store:
 * the old queues, the ends of expired ones, and the progress of Apache's timer.
 * @throws LedgerError CORRUPT
 */
export function saveFromPeers(root: string, peers: readonly TableTexts[]): void {
  const directory = join(root, 'config')
  const ends = peers.map((texts) => texts[QUEUE_ENDS_FILE]).filter((text) => text !== undefined)
  const rows = ends.flatMap((text) => parseQueueEnds(text, `${QUEUE_ENDS_FILE} of a peer`))
  if (ends.length > 0) saveQueueEnds(directory, rows)
  const listings = peers.flatMap((texts) =>
    parseListings(texts[QUEUE_LISTINGS_FILE] ?? '[]', `${QUEUE_LISTINGS_FILE} of a peer`),
  )
  if (listings.length > 0) addListings(directory, listings)
  const [furthest] = peers
    .map((texts) => Buffer.from(texts[TIMER_CHECK] ?? '', 'base64'))
    .filter(({ length }) => length === TIMER_CHECK_BYTES)
    .sort((left, right) => Number(timerOffsetOf(right) - timerOffsetOf(left)))
  const path = join(directory, TIMER_CHECK)
  if (furthest === undefined || existsSync(path)) return
  makeDirectory(directory)
  replaceFile(path, furthest)
}

function timerOffsetOf(timerCheck: Buffer): bigint {
  return timerCheck.readBigInt64BE(TIMER_QUEUE_OFFSET_AT)
}

function isJson(text: string): boolean {
  try {
    return text !== '' && parseLenientJson(text) !== undefined
  } catch {
    return false
  }
}

/** Durable on return. */
export function writeTableText(path: string, text: string): void {
  replaceText(new NodeDisk(), path, text)
}
