/**
 * Replaces the old commit log of a store by a copy of another member's. Owns the invariants:
 * nothing of the store is changed before the copy is whole and proven. What is replaced is kept
 * aside. If a run is killed, the same call finishes it, or `cancel` undoes it as long as it only
 * copied. Until then a marker keeps brokers from starting.
 */
import { cpSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { LedgerError } from '@ringledger/base'
import { syncDirectory } from '@ringledger/base/internal'
import xxhash from 'xxhash-wasm'
import { rejectRunning, rejectSmallDisk } from '../preconditions.ts'
import { AdoptRejected } from '../rejected.ts'
import type { StoreReport } from '../report.ts'
import { findStore, type LogFile, listLogFiles } from '../store-files.ts'
import { surveyStore } from '../survey.ts'
import { copyProved } from './copy-file.ts'
import { type Adoption, type CopiedFile, MarkerFile } from './marker.ts'

export interface AdoptOptions {
  /** storePathRootDir of the stopped member whose old commit log is to be replaced. */
  readonly root: string
  /** storePathCommitLog, if it is not below the root. */
  readonly commitLog?: string
  /**
   * storePathRootDir of another member, mounted or copied here; or a directory with only its log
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
  /** The new names of what was replaced. */
  readonly keptAside: readonly string[]
  /** Whether the other member's tables were copied, too: only if the store was in no group yet. */
  readonly tables: boolean
}

/** These are built from the log, so they are moved away with it and built again. */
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
  const places = placesOf(options)
  const marker = new MarkerFile(places.root)
  const found = marker.read()
  rejectRunning(findStore({ root: places.root }), AdoptRejected)
  if (found?.state !== 'swapping') {
    if (found !== undefined && found.from !== places.from) {
      throw new AdoptRejected(
        `the old part is being replaced from ${found.from}`,
        'give that again to finish it, or --cancel to leave everything as it was',
      )
    }
    await copyAll(options, places, marker, found)
  }
  const adoption = marker.read()
  if (adoption === undefined) throw new LedgerError('CORRUPT', 'the marker of this run is gone')
  if (found?.state === 'swapping') options.onNote?.('an earlier run is finished')
  return swap(places, adoption, marker)
}

/**
 * Undoes a run that was killed while it copied. @throws AdoptRejected when files were already
 * renamed
 */
export function cancelAdoption(options: Pick<AdoptOptions, 'root' | 'commitLog'>): void {
  const places = placesOf({ ...options, from: options.root })
  const marker = new MarkerFile(places.root)
  const found = marker.read()
  if (found === undefined)
    throw new AdoptRejected('nothing is being adopted', 'nothing is to be done')
  if (found.state === 'swapping') {
    throw new AdoptRejected(
      'the copy is whole and takes its place already',
      `finish it with --from ${found.from}; what is replaced stays aside as *.replaced-${found.stamp}`,
    )
  }
  for (const path of [places.log, places.config])
    rmSync(path + NEW, { recursive: true, force: true })
  marker.remove()
}

interface Places {
  readonly root: string
  readonly log: string
  readonly config: string
  /** The directory with the log files to copy. */
  readonly from: string
  /** The tables of the other member, if its whole store was given. */
  readonly fromConfig: string | undefined
}

function placesOf({ root, commitLog, from }: AdoptOptions): Places {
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
  places: Places,
  marker: MarkerFile,
  found: Adoption | undefined,
): Promise<void> {
  const files = await chooseFiles(options, places)
  const stamp = found?.stamp ?? stampOf(options.now?.() ?? new Date())
  const done = (found?.files ?? []).filter((copied) => isStill(copied, files, places))
  if (found !== undefined)
    options.onNote?.(`an earlier run is taken up: ${done.length} files are done`)
  rejectSmallDisk(dirname(places.log), sizeOf(files) - sizeOf(done))
  const note = (state: Adoption['state']): void => {
    marker.write({ from: places.from, stamp, state, files: done })
  }
  note('copying')
  mkdirSync(places.log + NEW, { recursive: true })
  removeOthers(places.log + NEW, done)
  const { create64 } = await xxhash()
  const totalBytes = 2 * sizeOf(files)
  let doneBytes = 2 * sizeOf(done)
  for (const { path } of files) {
    const name = basename(path)
    if (done.some((copied) => copied.name === name)) continue
    const target = join(places.log + NEW, name)
    const copied = await copyProved(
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
    syncDirectory(places.log + NEW)
    done.push(copied)
    note('copying')
  }
  copyTables(places)
  note('swapping')
}

/** Every file is checked, so that no damaged one is adopted. */
async function chooseFiles(options: AdoptOptions, places: Places): Promise<readonly LogFile[]> {
  if (places.from === places.log || places.from.startsWith(`${places.root}/`)) {
    throw new LedgerError('BAD_REQUEST', `${places.from} lies within ${places.root}`)
  }
  const report = await surveyStore({
    root: options.from,
    commitLog: places.from,
    ...(options.onProgress === undefined ? {} : { onProgress: options.onProgress }),
  })
  rejectBadCopy(report, options.from)
  const last = report.files.findLast(({ messages }) => messages > 0)
  if (last === undefined)
    throw new AdoptRejected(`${options.from} holds no message`, 'give another member')
  const files = listLogFiles(places.from).log.filter(({ offset }) => offset <= last.offset)
  rejectMisfit(places.root, files, report.segmentBytes)
  return files
}

/**
 * Being a member already, or lacking a table, does not make a log worse, so these problems are
 * ignored.
 */
function rejectBadCopy({ problems }: StoreReport, from: string): void {
  const wrong = problems.find(({ code, blocks }) => {
    return blocks && !['ALREADY_RAFT', 'CONFIG_UNREADABLE', 'OFFSETS_AHEAD'].includes(code)
  })
  if (wrong !== undefined) throw new AdoptRejected(`${from}: ${wrong.text}`, wrong.advice)
}

/** If there is a Raft log, the old log must end where that begins. */
function rejectMisfit(root: string, files: readonly LogFile[], segmentBytes: number): void {
  const [name, ...more] = findStore({ root }).raftDirectories
  if (name === undefined) return
  const [first] = listLogFiles(join(root, name, 'data')).log
  const end = (files.at(-1)?.offset ?? 0) + segmentBytes
  if (more.length === 0 && first?.offset === end && first.sizeBytes === segmentBytes) return
  throw new AdoptRejected(
    `the Raft log in ${join(root, name)} begins at ${first?.offset}, what is to be adopted ends at ${end}`,
    'adopt from a member of the same group; or give this member an empty store',
  )
}

function isStill(copied: CopiedFile, files: readonly LogFile[], places: Places): boolean {
  const file = files.find(({ path }) => basename(path) === copied.name)
  if (file === undefined || statSync(file.path).mtimeMs !== copied.mtimeMs) return false
  const there = statSync(join(places.log + NEW, copied.name), { throwIfNoEntry: false })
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

/** Only for a store without a Raft log. In a Raft log the tables' content is in the log. */
function tablesToTake({ root, fromConfig }: Places): string | undefined {
  return findStore({ root }).raftDirectories.length > 0 ? undefined : fromConfig
}

function copyTables(places: Places): void {
  const there = places.config + NEW
  rmSync(there, { recursive: true, force: true })
  const tables = tablesToTake(places)
  if (tables === undefined) return
  cpSync(tables, there, {
    recursive: true,
    preserveTimestamps: true,
    filter: (path) => !basename(path).startsWith('ringledger-'),
  })
}

/**
 * Only renames files, and skips steps that were done before. Whatever was there gets another name.
 */
function swap(places: Places, { stamp, files, from }: Adoption, marker: MarkerFile): AdoptReport {
  const replaced = `.replaced-${stamp}`
  const keptAside: string[] = []
  const keep = (path: string): void => {
    if (existsSync(path) && !existsSync(path + replaced)) rename(path, path + replaced)
    if (existsSync(path + replaced)) keptAside.push(path + replaced)
  }
  for (const path of [places.log, places.config]) {
    if (existsSync(path + NEW)) {
      keep(path)
      rename(path + NEW, path)
    } else if (existsSync(path + replaced)) keptAside.push(path + replaced)
  }
  for (const name of DERIVED) keep(join(places.root, name))
  const tables = existsSync(places.config + replaced) || tablesToTake(places) !== undefined
  marker.remove()
  return { store: places.root, from, files, keptAside, tables }
}

function rename(from: string, to: string): void {
  renameSync(from, to)
  syncDirectory(dirname(to))
}

function stampOf(time: Date): string {
  return time.toISOString().replace(/\D/g, '').slice(0, 14)
}
