/**
 * The files of a migrating replica: its note, the copy of the legacy log, and the timer's
 * progress. Invariants: a confirmed end is durable before it is reported, so that the copy cannot
 * pass a seal even after a restart; the note says `sealed` only once the store is an ordinary one.
 */
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { LedgerError, makeDirectory, onDisk, replaceFile } from '@ringledger/base'
import { storeLayout } from '@ringledger/io'
import type { LegacyLog } from '@ringledger/plain-log'
import { plainLogFiles } from '@ringledger/plain-log'
import { LogCopy } from '../copy/log-copy.ts'
import type { MigrationSettings } from '../settings.ts'
import type { MigrationPlan } from './control.ts'
import { type Attempt, type MigrationFile, type Seal, writeMigrationFile } from './records.ts'

/** The size of Apache's file, in which replicas exchange it. */
const TIMER_CHECK_BYTES = 4096

export class MigratingStore {
  readonly copy: LogCopy
  readonly #settings: MigrationSettings
  #file: MigrationFile

  /** @throws LedgerError DISK_FULL, DISK_FAILED */
  constructor(settings: MigrationSettings, file: MigrationFile) {
    this.#settings = settings
    this.#file = file
    const { plan, frozen } = file
    const layout = storeLayout(settings.ledger.store)
    if (plan.baseTerm > 0 && !existsSync(layout.hardStatePath)) {
      makeDirectory(layout.directory)
      replaceFile(layout.currentTermPath, Buffer.from(`currTerm=${plan.baseTerm}\nvoteLeader=\n`))
    }
    const { storePathCommitLog: directory, mappedFileSizeCommitLog: fileBytes } = settings
    this.copy = new LogCopy({ ...plan, directory, fileBytes }, frozen?.endPosition)
  }

  get plan(): MigrationPlan {
    return this.#file.plan
  }

  get bytesPerSecond(): number {
    return this.#file.bytesPerSecond
  }

  get isSealed(): boolean {
    return this.#file.sealed !== undefined
  }

  get legacyLog(): LegacyLog {
    const files = plainLogFiles(this.#settings.storePathCommitLog)
    const copied = files.filter(({ position }) => position < this.copy.endPosition)
    return { files: copied, raftFirstPosition: this.plan.raftFirstPosition }
  }

  throttle(bytesPerSecond: number): void {
    this.#save({ bytesPerSecond })
  }

  /** @throws LedgerError BUSY */
  freeze(attempt: number, endPosition: number): void {
    if (this.copy.endPosition > endPosition || attempt < (this.#file.frozen?.attempt ?? 0)) {
      throw new LedgerError('BUSY', `its copy has passed ${endPosition}`)
    }
    this.copy.limit = endPosition
    this.#save({ frozen: { attempt, endPosition } })
  }

  /** Lets the copy continue if the journal shows that the confirmed end is void. */
  thaw({ number, phase }: Attempt): void {
    const { frozen } = this.#file
    const isVoid = phase === 'reverting' || phase === 'reverted'
    if (frozen === undefined || number < frozen.attempt) return
    if (number === frozen.attempt && !isVoid) return
    this.#save({ frozen: undefined })
    this.copy.limit = Number.POSITIVE_INFINITY
  }

  /** Without a sync, because clients wait. Until `makeDurable`, a restart repeats it. */
  seal({ endPosition, timerCheck }: Seal): void {
    this.copy.seal(endPosition)
    if (timerCheck === '') return
    onDisk(`write of ${this.#timerPath}`, () => writeFileSync(this.#timerPath, padded(timerCheck)))
  }

  async makeDurable(sealed: Attempt, { atMs, timerCheck }: Seal): Promise<void> {
    if (!(await this.copy.pad(atMs))) return
    if (timerCheck !== '') replaceFile(this.#timerPath, padded(timerCheck))
    this.#save({ sealed, frozen: undefined })
    this.copy.close()
  }

  get #timerPath(): string {
    return join(this.#settings.storePathRootDir, 'config', 'timercheck')
  }

  #save(change: Partial<MigrationFile>): void {
    const file = { ...this.#file, ...change }
    writeMigrationFile(this.#settings.storePathRootDir, file)
    this.#file = file
  }
}

function padded(timerCheck: string): Buffer {
  return Buffer.concat([Buffer.from(timerCheck, 'base64')], TIMER_CHECK_BYTES)
}

/** Whether a store without a note has a Raft log. @throws LedgerError BAD_CONFIG for other data */
export function hasRun(settings: MigrationSettings): boolean {
  if (existsSync(storeLayout(settings.ledger.store).hardStatePath)) return true
  const { storePathCommitLog, storePathDLedgerCommitLog, storePathRootDir } = settings
  const hasLog = plainLogFiles(`${storePathCommitLog},${storePathDLedgerCommitLog}`).length > 0
  if (!hasLog && !storePathCommitLog.includes(',')) return false
  throw new LedgerError(
    'BAD_CONFIG',
    `migrationPort needs an empty store with one storePathCommitLog, which ${storePathRootDir} is not; ` +
      'remove the setting to open a store in place',
  )
}
