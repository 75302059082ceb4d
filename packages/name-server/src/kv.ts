/**
 * The KV configuration: a table namespace → key → value in one JSON file, which Apache's name
 * server can also read and write. Invariants: a change is on disk before it is acknowledged, and a
 * change that cannot be stored leaves the table in memory unchanged.
 */

import { readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { LedgerError, LIMITS, makeDirectory, onDisk, replaceFile } from '@ringledger/base'
import { parseLenientJson } from '@ringledger/protocol'

/** The namespace of ordered topics: topic → number of queues per broker, `brokerA:4;brokerB:4`. */
export const ORDER_TOPIC_NAMESPACE = 'ORDER_TOPIC_CONFIG'

/** Limit for all namespaces, keys and values together. */
const MAX_TABLE_CHARACTERS = LIMITS.nameServerKvCharacters.capacity

type Table = Map<string, Map<string, string>>

export class KvConfig {
  readonly #path: string | undefined
  #table: Table
  #characters: number

  private constructor(path: string | undefined, table: Table) {
    this.#path = path
    this.#table = table
    this.#characters = countCharacters(table)
  }

  /**
   * Opens the table, which is empty when the file is missing. Without a path it is kept in memory
   * only.
   * @throws LedgerError CORRUPT when the file is not a KV configuration.
   */
  static open(path: string | undefined): KvConfig {
    if (path === undefined) return new KvConfig(undefined, new Map())
    let text: string
    try {
      text = readFileSync(path, 'utf8')
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return new KvConfig(path, new Map())
      throw error
    }
    return new KvConfig(path, readTable(text, path))
  }

  get characters(): number {
    return this.#characters
  }

  get(namespace: string, key: string): string | undefined {
    return this.#table.get(namespace)?.get(key)
  }

  /** The keys of a namespace; undefined when there is no such namespace. */
  list(namespace: string): ReadonlyMap<string, string> | undefined {
    return this.#table.get(namespace)
  }

  /**
   * @throws LedgerError TOO_LARGE when the table is full, DISK_FULL or DISK_FAILED when it cannot
   *   be stored
   */
  put(namespace: string, key: string, value: string): void {
    const before = this.get(namespace, key)
    if (before === value) return
    const grownBy = namespace.length + key.length + value.length - (before?.length ?? 0)
    if (this.#characters + grownBy > MAX_TABLE_CHARACTERS) {
      throw new LedgerError(
        'TOO_LARGE',
        `the KV configuration is full: it may have ${MAX_TABLE_CHARACTERS} characters`,
      )
    }
    const changed = new Map(this.#table)
    changed.set(namespace, new Map(changed.get(namespace)).set(key, value))
    this.#replace(changed)
  }

  /**
   * Removes a key but not its namespace. Does nothing when there is no such key. @throws
   * LedgerError DISK_FULL, DISK_FAILED
   */
  delete(namespace: string, key: string): void {
    const keys = this.#table.get(namespace)
    if (keys === undefined || !keys.has(key)) return
    const remaining = new Map(keys)
    remaining.delete(key)
    this.#replace(new Map(this.#table).set(namespace, remaining))
  }

  #replace(table: Table): void {
    if (this.#path !== undefined) store(this.#path, formatTable(table))
    this.#table = table
    this.#characters = countCharacters(table)
  }
}

/** @throws LedgerError DISK_FULL, DISK_FAILED */
function store(path: string, text: string): void {
  onDisk(`write of ${path}`, () => makeDirectory(dirname(path)))
  replaceFile(path, Buffer.from(text))
}

function countCharacters(table: Table): number {
  let characters = 0
  for (const [namespace, keys] of table) {
    characters += namespace.length
    for (const [key, value] of keys) characters += key.length + value.length
  }
  return characters
}

function formatTable(table: Table): string {
  const namespaces = [...table].map(([name, keys]) => [name, Object.fromEntries(keys)])
  return JSON.stringify({ configTable: Object.fromEntries(namespaces) })
}

function readTable(text: string, path: string): Table {
  const table: Table = new Map()
  if (text.trim() === '') return table
  let parsed: unknown
  try {
    parsed = parseLenientJson(text)
  } catch (error) {
    throw new LedgerError(
      'CORRUPT',
      `${path} is not a KV configuration: ${(error as Error).message}`,
    )
  }
  const namespaces = (parsed as { configTable?: unknown } | null)?.configTable ?? {}
  for (const [namespace, keys] of Object.entries(namespaces)) {
    const values = new Map<string, string>()
    for (const [key, value] of Object.entries((keys ?? {}) as object)) {
      if (typeof value !== 'string') {
        throw new LedgerError(
          'CORRUPT',
          `${path}: the value of ${namespace}/${key} is not a string`,
        )
      }
      values.set(key, value)
    }
    table.set(namespace, values)
  }
  return table
}
