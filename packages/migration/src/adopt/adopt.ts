/**
 * Replaces the legacy commit log of a store with a copy of another replica's. The store is not
 * modified until the copy is complete and verified, and replaced files are kept. After a crash, the
 * same call resumes the run; `cancelAdoption` undoes it during the copy phase. Until then a marker
 * file prevents brokers from starting.
 */
import { cpSync, existsSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { isWithin, LedgerError, makeDirectory, shellWord, syncDirectory } from '@ringledger/base'
import { expiredQueueEnds, saveQueueEnds } from '@ringledger/plain-log'
import xxhash from 'xxhash-wasm'
import type { StoreReport } from '../check/report.ts'
import { findStore, type LogFile, listLogFiles } from '../check/store-files.ts'
import { surveyStore } from '../check/survey.ts'
import { rejectRunning, rejectSmallDisk } from '../preconditions.ts'
import { AdoptRejected } from '../rejected.ts'
import { copyVerified } from './copy-file.ts'
import { type Adoption, type CopiedFile, MarkerFile } from './marker.ts'

export interface AdoptOptions {
  /** storePathRootDir of the stopped replica whose legacy commit log is to be replaced. */
  readonly root: string
  /** storePathCommitLog, if it is not below the root. */
  readonly commitLog?: string
  /**
   * storePathRootDir of another replica, mounted or copied here; or a directory with only its log
   * files.
   */
  readonly from: string
  readonly onProgress?: (doneBytes: number, totalBytes: number) => void
  readonly onNote?: (text: string) => void
  readonly now?: () => Date
}

export interface AdoptReport {
  readonly store: string
  readonly from: string
  readonly files: readonly CopiedFile[]
  /** The new names of the replaced files and directories. */
  readonly keptAside: readonly string[]
  /**
   * Whether the source's tables were copied too, which happens only if the store has no Raft log.
   */
  readonly tables: boolean
}

/** Derived from the log, so they are moved aside with it and rebuilt. */
const DERIVED: readonly string[] = [
  'consumequeue',
  'batchconsumequeue',
  'consumequeue_ext',
  'index',
  'checkpoint',
  'ringledger-dispatch',
  'timerwheel',
  'timerlog',
]
const NEW = '.adopting'

/** @throws AdoptRejected, LedgerError */
export async function adoptLog(options: AdoptOptions): Promise<AdoptReport> {
  const paths = resolvePaths(options)
  const marker = new MarkerFile(paths.root)
  const found = marker.read()
  rejectRunning(findStore({ root: paths.root }), AdoptRejected)
  if (found?.state !== 'swapping') {
    if (found !== undefined && found.from !== paths.from) {
      throw new AdoptRejected(
        `an adoption from ${found.from} is in progress`,
        'repeat the command with that source to finish it, or use --cancel to leave the store unchanged',
      )
    }
    await copyAll(options, paths, marker, found)
  }
  const adoption = marker.read()
  if (adoption === undefined)
    throw new LedgerError('CORRUPT', 'the marker file of this adoption is missing')
  if (found?.state === 'swapping') options.onNote?.('completing an interrupted run')
  return swap(paths, adoption, marker)
}

/**
 * Undoes a run that was killed during the copy phase.
 * @throws AdoptRejected if files have already been renamed
 */
export function cancelAdoption(options: Pick<AdoptOptions, 'root' | 'commitLog'>): void {
  const paths = resolvePaths({ ...options, from: options.root })
  const marker = new MarkerFile(paths.root)
  const found = marker.read()
  if (found === undefined)
    throw new AdoptRejected('no adoption is in progress', 'no action is needed')
  if (found.state === 'swapping') {
    throw new AdoptRejected(
      'the copy is complete and is already being swapped in',
      `finish it with --from ${shellWord(found.from)}; the replaced files are kept as *.replaced-${found.stamp}`,
    )
  }
  for (const path of [paths.log, paths.config]) rmSync(path + NEW, { recursive: true, force: true })
  marker.remove()
}

interface AdoptPaths {
  readonly root: string
  readonly log: string
  readonly config: string
  /** The directory with the log files to copy. */
  readonly from: string
  /** The source replica's tables, if its entire store was specified. */
  readonly fromConfig: string | undefined
}

function resolvePaths({ root, commitLog, from }: AdoptOptions): AdoptPaths {
  const below = join(from, 'commitlog')
  const isStore = existsSync(below)
  const config = join(from, 'config')
  return {
    root: resolve(root),
    log: resolve(commitLog ?? join(root, 'commitlog')),
    config: join(resolve(root), 'config'),
    from: resolve(isStore ? below : from),
    fromConfig: isStore && existsSync(config) ? resolve(config) : undefined,
  }
}

async function copyAll(
  options: AdoptOptions,
  paths: AdoptPaths,
  marker: MarkerFile,
  found: Adoption | undefined,
): Promise<void> {
  const files = await chooseFiles(options, paths)
  const stamp = found?.stamp ?? stampOf(options.now?.() ?? new Date())
  const done = (found?.files ?? []).filter((copied) => isCopyCurrent(copied, files, paths))
  if (found !== undefined)
    options.onNote?.(`resuming an interrupted run: ${done.length} files already copied`)
  rejectSmallDisk(dirname(paths.log), sizeOf(files) - sizeOf(done))
  const note = (state: Adoption['state']): void => {
    marker.write({ from: paths.from, stamp, state, files: done })
  }
  note('copying')
  makeDirectory(paths.log + NEW)
  removeOthers(paths.log + NEW, done)
  const { create64 } = await xxhash()
  const totalBytes = 2 * sizeOf(files)
  let doneBytes = 2 * sizeOf(done)
  for (const { path } of files) {
    const name = basename(path)
    if (done.some((copied) => copied.name === name)) continue
    const target = join(paths.log + NEW, name)
    const copied = await copyVerified(
      name,
      path,
      target,
      () => create64(),
      async (bytes) => {
        doneBytes += bytes
        options.onProgress?.(doneBytes, totalBytes)
        await nextTurn()
      },
    )
    syncDirectory(paths.log + NEW)
    done.push(copied)
    note('copying')
  }
  copyTables(paths)
  note('swapping')
}

/** Verifies every file, so that no corrupt file is adopted. */
async function chooseFiles(options: AdoptOptions, paths: AdoptPaths): Promise<readonly LogFile[]> {
  if (paths.from === paths.log || isWithin(paths.from, paths.root)) {
    throw new LedgerError('BAD_REQUEST', `${paths.from} is inside ${paths.root}`)
  }
  const report = await surveyStore({
    root: options.from,
    commitLog: paths.from,
    ...(options.onProgress === undefined ? {} : { onProgress: options.onProgress }),
  })
  rejectBadCopy(report, options.from)
  const last = report.files.findLast(({ messages }) => messages > 0)
  if (last === undefined)
    throw new AdoptRejected(
      `${options.from} contains no messages`,
      'specify the store of another replica',
    )
  const files = listLogFiles(paths.from).log.filter(({ offset }) => offset <= last.offset)
  rejectOffsetMismatch(paths.root, files, report.segmentBytes)
  return files
}

/** An existing Raft log or a missing table does not affect the source log, so both are ignored. */
function rejectBadCopy({ problems }: StoreReport, from: string): void {
  const wrong = problems.find(({ code, blocks }) => {
    return blocks && !['ALREADY_RAFT', 'CONFIG_UNREADABLE', 'OFFSETS_AHEAD'].includes(code)
  })
  if (wrong !== undefined) throw new AdoptRejected(`${from}: ${wrong.text}`, wrong.advice)
}

/** If there is a Raft log, the legacy log must end where the Raft log begins. */
function rejectOffsetMismatch(root: string, files: readonly LogFile[], segmentBytes: number): void {
  const [name, ...more] = findStore({ root }).raftDirectories
  if (name === undefined) return
  const [first] = listLogFiles(join(root, name, 'data')).log
  const end = (files.at(-1)?.offset ?? 0) + segmentBytes
  if (more.length === 0 && first?.offset === end && first.sizeBytes === segmentBytes) return
  throw new AdoptRejected(
    `the Raft log in ${join(root, name)} begins at ${first?.offset}, but the log to adopt ends at ${end}`,
    'adopt from a replica of the same broker group, or start this replica with an empty store',
  )
}

function isCopyCurrent(copied: CopiedFile, files: readonly LogFile[], paths: AdoptPaths): boolean {
  const file = files.find(({ path }) => basename(path) === copied.name)
  if (file === undefined || statSync(file.path).mtimeMs !== copied.mtimeMs) return false
  const there = statSync(join(paths.log + NEW, copied.name), { throwIfNoEntry: false })
  return there?.size === copied.sizeBytes
}

function removeOthers(directory: string, done: readonly CopiedFile[]): void {
  for (const name of readdirSync(directory)) {
    if (!done.some((copied) => copied.name === name))
      rmSync(join(directory, name), { recursive: true })
  }
}

function sizeOf(files: readonly { readonly sizeBytes: number }[]): number {
  return files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
}

/** Only for a store without a Raft log. Otherwise the Raft log contains the tables' state. */
function tablesToCopy({ root, fromConfig }: AdoptPaths): string | undefined {
  return findStore({ root }).raftDirectories.length > 0 ? undefined : fromConfig
}

function copyTables(paths: AdoptPaths): void {
  const there = paths.config + NEW
  rmSync(there, { recursive: true, force: true })
  const tables = tablesToCopy(paths)
  if (tables === undefined) return
  // The copies keep the modes of their originals.
  makeDirectory(there)
  cpSync(tables, there, {
    recursive: true,
    preserveTimestamps: true,
    filter: (path) => !basename(path).startsWith('ringledger-'),
  })
  // The consume queues are not copied, and the log lacks the queues whose messages have expired.
  const firstOffset = listLogFiles(paths.from).log[0]?.offset ?? 0
  if (firstOffset > 0) saveQueueEnds(there, expiredQueueEnds(dirname(tables), firstOffset))
}

/** Only renames files, and skips completed steps. Existing files are kept under a new name. */
function swap(
  paths: AdoptPaths,
  { stamp, files, from }: Adoption,
  marker: MarkerFile,
): AdoptReport {
  const replaced = `.replaced-${stamp}`
  const keptAside: string[] = []
  const keep = (path: string): void => {
    if (existsSync(path) && !existsSync(path + replaced)) rename(path, path + replaced)
    if (existsSync(path + replaced)) keptAside.push(path + replaced)
  }
  for (const path of [paths.log, paths.config]) {
    if (existsSync(path + NEW)) {
      keep(path)
      rename(path + NEW, path)
    } else if (existsSync(path + replaced)) keptAside.push(path + replaced)
  }
  for (const name of DERIVED) keep(join(paths.root, name))
  const tables = existsSync(paths.config + replaced) || tablesToCopy(paths) !== undefined
  marker.remove()
  return { store: paths.root, from, files, keptAside, tables }
}

function rename(from: string, to: string): void {
  renameSync(from, to)
  syncDirectory(dirname(to))
}

function stampOf(time: Date): string {
  return time.toISOString().replace(/\D/g, '').slice(0, 14)
}
