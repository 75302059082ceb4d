/**
 * Persists the progress of a rollback in the new store, so that an interrupted run can resume.
 * Progress is never applied to a different or modified source.
 */
import { existsSync, readFileSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { replaceFile } from '@ringledger/base'
import type { ChainEnd } from '@ringledger/protocol'
import type { RollbackSource } from './rollback-source.ts'
import type { MovedMessage, RollbackReport } from './rollback-types.ts'

/** Remains in the new store as a record of its origin. Brokers ignore it. */
const NAME = 'ringledger-rollback.json'
const VERSION = 1

/** The counts so far. */
export interface Tally {
  messages: number
  unmovedMessages: number
  stateRecords: number
  firstMoved?: MovedMessage
}

export interface Progress {
  readonly version: typeof VERSION
  readonly source: string
  /** Names, lengths and times of the source's log files. */
  readonly files: string
  /**
   * The next message of the plain part; the first offset of the Raft log when all of them are
   * copied.
   */
  readonly plainPosition: number
  /** The last entry that was moved. */
  readonly raft: ChainEnd
  readonly endOffset: number
  readonly tally: Tally
  readonly mark: unknown
  /** Set when only the final rename is missing. */
  readonly report?: RollbackReport
}

export type NewProgress = Omit<Progress, 'version' | 'source' | 'files'>

export class ProgressFile {
  readonly #path: string
  readonly #source: RollbackSource
  readonly #files: string

  constructor(directory: string, source: RollbackSource) {
    this.#path = join(directory, NAME)
    this.#source = source
    this.#files = fingerprint(source)
  }

  /**
   * `progress` is undefined when there is none, or none that can be used. Then `why` has the
   * reason.
   */
  read(): { progress?: Progress; why?: string } {
    if (!existsSync(this.#path)) return {}
    let found: Partial<Progress>
    try {
      found = JSON.parse(readFileSync(this.#path, 'utf8'))
    } catch {
      return { why: `${this.#path} cannot be read` }
    }
    if (found.version !== VERSION) return { why: 'it was started by another version' }
    if (found.source !== resolve(this.#source.root))
      return { why: `it was created from ${found.source}` }
    if (found.files !== this.#files)
      return { why: 'the source has changed since the interrupted run' }
    return { progress: found as Progress }
  }

  /** Replaces the file as a whole, durably. */
  write(progress: NewProgress): void {
    const text = JSON.stringify({
      version: VERSION,
      source: resolve(this.#source.root),
      files: this.#files,
      ...progress,
    })
    replaceFile(this.#path, Buffer.from(text))
  }

  /** Whether the source has not changed since this object was created. */
  get sourceIsUnchanged(): boolean {
    return fingerprint(this.#source) === this.#files
  }
}

function fingerprint(source: RollbackSource): string {
  return [...source.plain, ...source.raft]
    .map(({ path }) => {
      const { size, mtimeMs } = statSync(path)
      return `${path} ${size} ${mtimeMs}`
    })
    .join('\n')
}
