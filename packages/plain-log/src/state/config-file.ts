/** Reads the directories and JSON files of a store, any of which may be missing. */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { parseLenientJson } from '@ringledger/protocol'

export type Table = Readonly<Record<string, unknown>>

/** Like Apache's broker, reads the `.bak` if the file is unusable. Undefined if both are. */
export function readConfigFile(root: string, name: string): Table | undefined {
  for (const path of [join(root, 'config', name), join(root, 'config', `${name}.bak`)]) {
    if (!existsSync(path)) continue
    const text = readFileSync(path, 'utf8')
    try {
      const value = parseLenientJson(text)
      if (isTable(value)) return value
    } catch {}
  }
  return undefined
}

/** Empty for anything but a JSON object. */
export function tableOf(value: unknown): Table {
  return isTable(value) ? value : {}
}

function isTable(value: unknown): value is Table {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** Sorted; none if this is not a directory. */
export function names(directory: string): string[] {
  return isDirectory(directory) ? readdirSync(directory).sort() : []
}

export function isDirectory(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true
}
