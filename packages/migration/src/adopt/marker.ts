/**
 * `upgrade-adopt.json` in a store's root marks that the legacy commit log is being replaced. No
 * RingLedger broker starts on the store while it exists. The file is replaced atomically, and is
 * durable when a write returns.
 */
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { LedgerError, replaceFile, syncDirectory } from '@ringledger/base'

export const ADOPT_MARKER = 'upgrade-adopt.json'
const VERSION = 1

/** A file that was copied, synced and read back. */
export interface CopiedFile {
  readonly name: string
  readonly sizeBytes: number
  /** Modification time of the source file, to detect changes. */
  readonly mtimeMs: number
  /** xxhash64 of the whole file, 16 hexadecimal digits. */
  readonly digest: string
}

/** The progress of an adoption. */
export interface Adoption {
  readonly version: typeof VERSION
  /** The directory with the log files that are being copied. */
  readonly from: string
  /** Timestamp in the new names of the replaced files. */
  readonly stamp: string
  /** `copying` changes nothing in the store; `swapping` only renames files. */
  readonly state: 'copying' | 'swapping'
  readonly files: readonly CopiedFile[]
}

export class MarkerFile {
  readonly #path: string

  constructor(root: string) {
    this.#path = join(root, ADOPT_MARKER)
  }

  /** @throws LedgerError CORRUPT when the file cannot be read */
  read(): Adoption | undefined {
    if (!existsSync(this.#path)) return undefined
    try {
      const found = JSON.parse(readFileSync(this.#path, 'utf8')) as Adoption
      if (found.version === VERSION) return found
    } catch {}
    throw new LedgerError('CORRUPT', `${this.#path} is unreadable or has an unsupported version`)
  }

  write(adoption: Omit<Adoption, 'version'>): void {
    replaceFile(this.#path, Buffer.from(JSON.stringify({ version: VERSION, ...adoption })))
  }

  remove(): void {
    rmSync(this.#path)
    syncDirectory(dirname(this.#path))
  }
}

/** @throws LedgerError BAD_CONFIG */
export function rejectHalfAdopted(rootDirectory: string): void {
  const path = join(rootDirectory, ADOPT_MARKER)
  if (!existsSync(path)) return
  throw new LedgerError(
    'BAD_CONFIG',
    `${path} exists: "mqadmin upgrade adopt" did not complete. Run it again to finish it, or ` +
      'with --cancel to leave the store as it was; then start the broker',
  )
}
