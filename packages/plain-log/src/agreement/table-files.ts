/**
 * Reads a replica's metadata table files, which the broker group migrates along with its messages.
 */

import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { NodeDisk, replaceText } from '@ringledger/io/readers'
import { parseLenientJson } from '@ringledger/protocol'
import type { TableTexts } from '../settings.ts'

/** In `config/`: the migrated tables, merged from those of all replicas. */
export const TAKEN_OVER_FILE = 'ringledger-takeover.json'
const FILES: readonly string[] = [
  'topics.json',
  'subscriptionGroup.json',
  'consumerOffset.json',
  'lmqConsumerOffset.json',
  'delayOffset.json',
  TAKEN_OVER_FILE,
]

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
  return texts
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
