/**
 * Maps names that clients choose, such as topics, to directories and back. Invariant: on any file
 * system, each name has a directory of its own.
 *
 * That is `<parent>/<name>` wherever possible, because Apache's broker looks there. A name that the
 * disk rejects, or confuses with one in use, gets `<parent>/ringledger.hashed/<hash>`, and keeps it
 * when the store is copied to another kind of disk.
 */
import { createHash } from 'node:crypto'
import { basename, dirname, join } from 'node:path'
import { LedgerError } from '@ringledger/base'
import type { Disk, NameRules } from './disk.ts'
import { areExact, keyOfName, probeNameRules } from './name-rules.ts'
import { readFile } from './whole-files.ts'

/** No topic has a dot, except light queues, which have a prefix. */
const HASHED = 'ringledger.hashed'
/** In a hashed directory. An escaped name could exceed the length of a file name. */
const NAME_FILE = 'ringledger-name'
const HASH_DIGITS = 32

export class NamedDirectories {
  readonly #disk: Disk
  readonly #parent: string
  readonly #hashedParent: string
  readonly #rules: NameRules
  readonly #isForApache: boolean
  /** The names that have a plain directory, by their key. Unused while `isPlain`. */
  readonly #owners = new Map<string, string>()
  #hashes: Set<string>

  /** Creates `parent`. With `isForApache`, a name that needs a hashed directory is an error. */
  constructor(disk: Disk, parent: string, isForApache = false) {
    disk.makeDirectory(parent)
    this.#disk = disk
    this.#parent = parent
    this.#hashedParent = join(parent, HASHED)
    this.#rules = disk.nameRules?.() ?? probeNameRules(disk, parent)
    this.#isForApache = isForApache
    this.#hashes = new Set(disk.listDirectories(this.#hashedParent))
  }

  /** Every name is its directory. Otherwise `restore` or `restoreFromListing` must come first. */
  get isPlain(): boolean {
    return this.#hashes.size === 0 && areExact(this.#rules)
  }

  /** Assigns a directory if the name has none, but does not create it. */
  pathOf(name: string): string {
    const known = this.find(name)
    if (known !== undefined) return known
    if (this.#takePlain(name)) return join(this.#parent, name)
    if (this.#isForApache) {
      const advice = 'Apache RocketMQ needs that directory, so use a file system such as ext4'
      throw new LedgerError('BAD_REQUEST', `${this.#conflictOf(name)}; ${advice}`)
    }
    const hash = hashOf(name)
    this.#hashes.add(hash)
    return join(this.#hashedParent, hash)
  }

  /** Undefined if no directory is assigned to the name. */
  find(name: string): string | undefined {
    if (this.isPlain || this.#ownerOf(name) === name) return join(this.#parent, name)
    const hash = hashOf(name)
    return this.#hashes.has(hash) ? join(this.#hashedParent, hash) : undefined
  }

  /** Lets other names have the directory. The caller removes it before it creates another. */
  release(name: string): void {
    const path = this.isPlain ? undefined : this.find(name)
    if (path === undefined) return
    if (dirname(path) === this.#hashedParent) this.#hashes.delete(basename(path))
    else this.#owners.delete(keyOfName(this.#rules, name) as string)
  }

  /** The same for all names. */
  releaseAll(): void {
    this.#owners.clear()
    this.#hashes.clear()
  }

  /** The file that must have the name as its content; undefined if the path tells the name. */
  nameFileOf(name: string): string | undefined {
    const path = this.pathOf(name)
    return dirname(path) === this.#hashedParent ? join(path, NAME_FILE) : undefined
  }

  /** How many directories there are from that of the name up to the parent, including both. */
  depthOf(name: string): number {
    return this.isPlain || this.nameFileOf(name) === undefined ? 2 : 3
  }

  /**
   * Assigns the existing directories to `names`, and durably removes all others, so that no name
   * inherits the files of another.
   * @throws LedgerError CORRUPT if a name has no directory of its own
   */
  restore(names: Iterable<string>): void {
    const disk = this.#disk
    const unused = this.#hashes
    this.#hashes = new Set()
    for (const name of names) {
      const hash = hashOf(name)
      if (unused.delete(hash)) this.#hashes.add(hash)
      else this.#restorePlain(name)
    }
    const unowned = this.#listPlain().filter((name) => this.#ownerOf(name) === undefined)
    for (const name of unowned) disk.removeAll(join(this.#parent, name))
    for (const hash of unused) disk.removeAll(join(this.#hashedParent, hash))
    // Also for what a killed process has removed.
    if (disk.exists(this.#hashedParent)) disk.syncDirectory(this.#hashedParent)
    disk.syncDirectory(this.#parent)
  }

  /**
   * Takes the directories for the names, as Apache's broker does, and returns them.
   * @throws LedgerError CORRUPT if a name needs or has a hashed directory
   */
  restoreFromListing(): string[] {
    if (this.#hashes.size > 0) {
      throw new LedgerError('CORRUPT', `${this.#hashedParent} may be outdated`)
    }
    const names = this.#listPlain()
    if (!this.isPlain) for (const name of names) this.#restorePlain(name)
    return names
  }

  #listPlain(): string[] {
    return this.#disk.listDirectories(this.#parent).filter((name) => name !== HASHED)
  }

  #restorePlain(name: string): void {
    if (!this.#takePlain(name)) throw new LedgerError('CORRUPT', this.#conflictOf(name))
    const path = join(this.#parent, name)
    if (!this.#disk.exists(path)) throw new LedgerError('CORRUPT', `${path} is missing`)
  }

  #takePlain(name: string): boolean {
    const key = keyOfName(this.#rules, name)
    if (key === undefined || this.#owners.has(key)) return false
    this.#owners.set(key, name)
    return true
  }

  #ownerOf(name: string): string | undefined {
    const key = keyOfName(this.#rules, name)
    return key === undefined ? undefined : this.#owners.get(key)
  }

  #conflictOf(name: string): string {
    const owner = this.#ownerOf(name)
    const problem =
      owner === undefined
        ? `may reject or change the name "${name}"`
        : `does not distinguish "${name}" from "${owner}"`
    return `the file system of ${this.#parent} ${problem}`
  }
}

/**
 * The directories of a stopped store by name, without a change of the disk. A hashed directory
 * counts once it has its name file. @throws LedgerError CORRUPT
 */
export function readNamedDirectories(disk: Disk, parent: string): Map<string, string> {
  if (disk.stat(parent)?.isDirectory !== true) return new Map()
  const paths = new Map(disk.list(parent).map((name) => [name, join(parent, name)]))
  paths.delete(HASHED)
  for (const hash of disk.listDirectories(join(parent, HASHED))) {
    const file = join(parent, HASHED, hash, NAME_FILE)
    const name = readFile(disk, file)?.toString()
    if (name === undefined) continue
    if (hashOf(name) !== hash) {
      const advice = 'remove its directory, and start the broker once to rebuild it'
      throw new LedgerError('CORRUPT', `${file} is corrupt; ${advice}`)
    }
    paths.set(name, dirname(file))
  }
  return paths
}

function hashOf(name: string): string {
  return createHash('sha256').update(name).digest('hex').slice(0, HASH_DIGITS)
}
