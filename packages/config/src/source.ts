/** Reads a configuration file, and formats its problems as `file:line: problem`. */

import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import {
  type ConfigEntry,
  type ConfigOrigin,
  type ConfigRemark,
  LedgerError,
  parseProperties,
} from '@ringledger/base'

export interface ConfigSource {
  /** As the operator wrote it; undefined without a file. */
  readonly path: string | undefined
  readonly entries: readonly ConfigEntry[]
  readonly problems: readonly ConfigRemark[]
  readonly warnings?: readonly ConfigRemark[]
}

/** @throws LedgerError BAD_CONFIG when the file cannot be read. */
export function readConfigSource(
  path: string | undefined,
  overrides: Readonly<Record<string, string>>,
): ConfigSource {
  const given = Object.entries(overrides).map(([key, value]) => ({ key, value, line: 0 }))
  if (path === undefined) return { path, entries: given, problems: [] }
  const file = parseProperties(readBytes(path))
  if (file.entries.length === 0) {
    file.warnings.push({ line: 0, message: 'the file has no settings; the defaults are used' })
  }
  return { ...file, path, entries: [...file.entries, ...given] }
}

function readBytes(path: string): Uint8Array {
  try {
    return readFileSync(path)
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code
    const reasons: Record<string, string> = {
      ENOENT: 'there is no such file',
      EACCES: 'permission denied',
      EISDIR: 'it is a directory',
    }
    const reason = reasons[code ?? ''] ?? String(error)
    throw new LedgerError('BAD_CONFIG', `cannot read ${path}: ${reason}`, { cause: error })
  }
}

/** Throws all problems as one error, in the order of the file. */
export function reject(source: ConfigSource, problems: readonly ConfigRemark[]): never {
  throw new LedgerError('BAD_CONFIG', formatRemarks(source, problems).join('\n'))
}

/** Returns the effective entry: the last one that sets the key. */
export function writtenEntry(source: ConfigSource, key: string): ConfigEntry | undefined {
  return source.entries.findLast((entry) => entry.key === key)
}

/** Where the next start gets its settings from, if it is like this one. */
export function originOf({ path, entries }: ConfigSource): ConfigOrigin {
  const commandLineKeys = entries.filter(({ line }) => line === 0).map(({ key }) => key)
  return { ...(path !== undefined && { configFile: resolve(path) }), commandLineKeys }
}

export function formatRemarks(source: ConfigSource, remarks: readonly ConfigRemark[]): string[] {
  return [...remarks]
    .sort((left, right) => left.line - right.line)
    .map(({ line, message }) => {
      if (line > 0) return `${source.path}:${line}: ${message}`
      return source.path === undefined ? message : `${source.path}: ${message}`
    })
}

/** @throws LedgerError BAD_CONFIG for a word that is not `key=value` */
export function readOverrides(words: readonly string[]): Record<string, string> {
  const settings: Record<string, string> = {}
  for (const word of words) {
    const [, key, value] = /^([\w.]+)=(.*)$/s.exec(word) ?? []
    if (key === undefined || value === undefined) {
      throw new LedgerError(
        'BAD_CONFIG',
        `"${word}" is neither an option nor a setting (key=value)`,
      )
    }
    settings[key] = value
  }
  return settings
}
