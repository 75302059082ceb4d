/**
 * Ensures that only one thread of one process uses a store. Node.js has no fcntl locks, so this is
 * a lock file. It is created atomically with `link` and identifies its holder: process id, start
 * time, boot id and PID namespace. The holder also keeps the file open. Node.js closes a thread's
 * files when the thread exits, so a lock that its process no longer has open is stale.
 *
 * Invariant: a lock is broken only if its holder is certainly dead. A holder in another container
 * or with another boot id cannot be inspected, and is considered dead once it has stopped
 * refreshing the lock.
 */
import {
  closeSync,
  constants,
  fstatSync,
  ftruncateSync,
  linkSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  statfsSync,
  statSync,
  unlinkSync,
  utimesSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { hostname, uptime } from 'node:os'
import { dirname } from 'node:path'
import { setTimeout as pauseFor } from 'node:timers/promises'
import {
  IS_LINUX,
  isKnownClosed,
  LedgerError,
  PRIVATE_FILE,
  retryWhileInUse,
  withDescriptor,
} from '@ringledger/base'
import { hasNoSpaceCode, type StoreLock } from './disk.ts'

/** How often the holder must call `refresh`. */
export const LOCK_REFRESH_MS = 5_000
/**
 * A holder that cannot be looked up counts as gone after this time without a refresh. Several
 * refreshes may be late.
 */
const SILENCE_MS = 20_000
/** Only one kernel mounts these at a time: ext2 to ext4, XFS, Btrfs, ZFS, F2FS and overlayfs. */
const LOCAL_FILE_SYSTEMS: ReadonlySet<number> = new Set([
  0xef53, 0x5846_5342, 0x9123_683e, 0x2fc1_2fc1, 0xf2f5_2010, 0x794c_7630,
])

interface Holder {
  readonly processId: number
  /**
   * Field 22 of /proc/<pid>/stat, in clock ticks since boot. Detects reuse of a process id. Empty
   * if there is no /proc.
   */
  readonly startTime: string
  /** The host's name if there is no /proc, because a process id means nothing on another host. */
  readonly bootId: string
  readonly namespace: string
  /** The holder keeps the file open while it lives. Lock files of earlier releases lack this. */
  readonly isOpen: boolean
}

/**
 * Takes the lock at `path`, whose directory must exist.
 * @throws LedgerError IN_USE, which names the holder, if it is alive
 */
export function lockStore(path: string): StoreLock {
  const holder = describe(process.pid)
  const text = `${JSON.stringify(holder)}\n`
  const unique = `${path}.${process.pid}.${process.hrtime.bigint()}`
  const file = prepare(path, unique, text)
  let isTaken = tryLink(unique, path)
  try {
    if (!isTaken) {
      breakLock(path)
      isTaken = tryLink(unique, path)
      if (!isTaken) throw held(path, 'another process that has just acquired it')
    }
  } finally {
    if (!isTaken) closeSync(file)
    if (isTaken) unlinkSync(unique)
    else rename(unique, spareOf(path))
  }
  return new HeldLock(path, text, file)
}

/**
 * A released lock leaves this spare file, whose block is already allocated. Without it, a store on
 * a full disk could not be locked to read it or to delete old entries.
 */
function spareOf(path: string): string {
  return `${path}-spare`
}

/** Makes the file that becomes the lock. Returns it open. */
function prepare(path: string, unique: string, text: string): number {
  try {
    return writeSpare(path, unique, text)
  } catch (error) {
    if (!hasNoSpaceCode(error)) throw error
    // The lock of a holder that is gone has a block, too.
    breakLock(path)
    return writeSpare(path, unique, text)
  }
}

function writeSpare(path: string, unique: string, text: string): number {
  try {
    rename(spareOf(path), unique)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
  }
  const file = openSync(unique, constants.O_RDWR | constants.O_CREAT, PRIVATE_FILE)
  try {
    writeSync(file, text, 0)
    ftruncateSync(file, Buffer.byteLength(text))
    return file
  } catch (error) {
    closeSync(file)
    unlinkSync(unique)
    throw error
  }
}

/** Removes the lock if the thread that held it has exited. */
export function removeLeftLock(path: string): void {
  try {
    breakLock(path)
  } catch (error) {
    if (!(error instanceof LedgerError)) throw error
  }
}

/**
 * Waits while the lock is held by a possibly dead process that cannot be inspected: a container
 * that restarts after a kill finds the lock of its previous run. Returns once {@link lockStore} can
 * decide, because the lock has either expired or been refreshed. Calls `say` with a message for the
 * operator if it has to wait.
 */
export async function waitForHolder(
  path: string,
  say: (line: string) => void,
  pause: (pauseMs: number) => Promise<unknown> = pauseFor,
): Promise<void> {
  const first = unseenHolder(path)
  if (first === undefined || first.leftMs <= 0) return
  const limitText = secondsText(Math.min(first.leftMs, SILENCE_MS))
  say(`${path} is held by ${first.name}; waiting up to ${limitText} for the lock to expire`)
  let now: UnseenHolder | undefined = first
  for (let waitedMs = 0; now !== undefined && now.leftMs > 0; now = unseenHolder(path)) {
    if (now.refreshedMs !== first.refreshedMs) return
    // Its time lies in the future, as after a reboot with a clock that is behind.
    if (waitedMs >= SILENCE_MS) return moveAside(path, now.text)
    const pauseMs = Math.min(now.leftMs, LOCK_REFRESH_MS)
    await pause(pauseMs)
    waitedMs += pauseMs
  }
}

/** A holder whose process cannot be looked up. */
interface UnseenHolder {
  readonly name: string
  /** The content of its lock. */
  readonly text: string
  /** When it last refreshed the lock. */
  readonly refreshedMs: number
  /** It counts as gone if it stays silent for this time. */
  readonly leftMs: number
}

/** Pass a `text` that was just read: opening the file makes NFS fetch its current time. */
function unseenHolder(path: string, text = readIfPossible(path)): UnseenHolder | undefined {
  const holder = parse(text)
  const self = describe(process.pid)
  const isOfThisBoot = holder?.bootId === self.bootId
  if (holder === undefined || (isOfThisBoot && holder.namespace === self.namespace))
    return undefined
  const { mtimeMs: refreshedMs = 0, ctimeMs = 0 } = statSync(path, { throwIfNoEntry: false }) ?? {}
  const name = isOfThisBoot
    ? 'a process in another container'
    : 'a process on another host, in a sandbox, or from before a reboot'
  if (!isOfThisBoot && precedesReboot(path, refreshedMs))
    return { name, text, refreshedMs, leftMs: 0 }
  const silentMs = isOfThisBoot ? Date.now() - refreshedMs : fileSystemMs(path) - ctimeMs
  return { name, text, refreshedMs, leftMs: SILENCE_MS - silentMs }
}

/**
 * The time of the file system, such as that of an NFS server. It also sets a file's ctime at each
 * refresh, so it is the one clock that two hosts share.
 */
function fileSystemMs(path: string): number {
  const probe = `${path}.${process.pid}.${process.hrtime.bigint()}.clock`
  withDescriptor(() => writeFileSync(probe, ''))
  try {
    return statSync(probe).ctimeMs
  } finally {
    unlinkSync(probe)
  }
}

/**
 * Whether the lock's holder ran before this boot. Neither sign suffices alone: a sandbox boots with
 * its container, and a host shares its local file systems with its sandboxes.
 */
function precedesReboot(path: string, refreshedMs: number): boolean {
  if (!IS_LINUX || refreshedMs >= Date.now() - uptime() * 1000) return false
  return LOCAL_FILE_SYSTEMS.has(statfsSync(dirname(path)).type >>> 0)
}

function secondsText(timeMs: number): string {
  return `${Math.ceil(timeMs / 1000)} s`
}

class HeldLock implements StoreLock {
  readonly #path: string
  readonly #text: string
  /** -1 once it is closed. */
  #file: number

  constructor(path: string, text: string, file: number) {
    this.#path = path
    this.#text = text
    this.#file = file
  }

  refresh(): void {
    const found = readIfThere(this.#path)
    if (found !== undefined && hasFlippedBit(found, this.#text)) {
      withDescriptor(() => writeFileSync(this.#path, this.#text, { flag: 'r+' }))
    } else if (found !== this.#text) {
      throw new LedgerError(
        'DISK_FAILED',
        `the lock ${this.#path} was removed or replaced: another process may have opened this store`,
      )
    }
    const now = new Date()
    utimesSync(this.#path, now, now)
  }

  release(): void {
    if (this.#file < 0) return
    if (readIfThere(this.#path) === this.#text) rename(this.#path, spareOf(this.#path))
    closeSync(this.#file)
    this.#file = -1
  }
}

/**
 * Whether exactly one character differs. Another process would have a different id and start time.
 */
function hasFlippedBit(found: string, text: string): boolean {
  if (found === text || found.length !== text.length) return false
  let differing = 0
  for (let at = 0; at < text.length; at++) if (found[at] !== text[at]) differing++
  return differing === 1
}

/**
 * Removes the lock of a holder that is gone. Does nothing if the lock has vanished in the meantime.
 */
function breakLock(path: string): void {
  const found = readIfThere(path)
  if (found === undefined) return
  const rejection = rejectionFor(path, found)
  if (rejection !== undefined) throw held(path, rejection)
  moveAside(path, found)
}

/** Removes the lock if it still has the content `found`. */
function moveAside(path: string, found: string): void {
  const aside = `${path}.${process.pid}.${process.hrtime.bigint()}.stale`
  try {
    rename(path, aside)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return
    throw error
  }
  const moved = readIfThere(aside)
  // Between reading and renaming, another process may have placed its own lock there. In that case,
  // put it back.
  if (moved !== found) {
    tryLink(aside, path)
    unlinkSync(aside)
  } else rename(aside, spareOf(path))
}

/** Describes the holder of the lock; undefined if it is gone. */
function rejectionFor(path: string, text: string): string | undefined {
  const holder = parse(text)
  if (holder === undefined) return undefined
  const unseen = unseenHolder(path, text)
  if (unseen !== undefined) {
    const { name, leftMs } = unseen
    if (leftMs <= 0) return undefined
    return `${name} (the lock expires in ${secondsText(leftMs)} unless it is refreshed)`
  }
  const startTime = startTimeOf(holder.processId)
  if (startTime === undefined || startTime !== holder.startTime) return undefined
  if (holder.isOpen && !isOpenIn(holder.processId, path)) return undefined
  return holder.processId === process.pid
    ? `this process (${process.pid}), which already has it open`
    : `process ${holder.processId}, which is running`
}

/** Whether the process has the file open. True also when that cannot be found out. */
function isOpenIn(processId: number, path: string): boolean {
  if (isKnownClosed(path)) return false
  const isSelf = processId === process.pid
  const directory = isSelf ? '/dev/fd' : `/proc/${processId}/fd`
  let numbers: string[]
  try {
    numbers = readdirSync(directory)
  } catch {
    return true
  }
  const wanted = statSync(path, { throwIfNoEntry: false })
  return numbers.some((number) => {
    try {
      const found = isSelf ? fstatSync(Number(number)) : statSync(`${directory}/${number}`)
      return found.ino === wanted?.ino && found.dev === wanted.dev
    } catch {
      // It was closed meanwhile, or belongs to the listing itself.
      return false
    }
  })
}

function held(path: string, by: string): LedgerError {
  return new LedgerError(
    'IN_USE',
    `the store is in use: ${path} is held by ${by}. ` +
      'A store can be open only once: close it there first.',
  )
}

function describe(processId: number): Holder {
  return {
    processId,
    startTime: startTimeOf(processId) ?? '',
    bootId: readIfThere('/proc/sys/kernel/random/boot_id')?.trim() ?? hostname(),
    namespace: namespaceOfSelf(),
    isOpen: true,
  }
}

function namespaceOfSelf(): string {
  try {
    return readlinkSync('/proc/self/ns/pid')
  } catch {
    return ''
  }
}

/** Undefined if there is no such process. */
function startTimeOf(processId: number): string | undefined {
  const stat = readIfThere(`/proc/${processId}/stat`)
  if (stat !== undefined) {
    // The name in parentheses may contain spaces. The first field after it is the state, the 20th
    // the start time.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    const dead = fields[0] === 'Z' || fields[0] === 'X'
    return dead ? undefined : fields[19]
  }
  if (readIfThere('/proc/self/stat') !== undefined) return undefined
  try {
    process.kill(processId, 0)
    return ''
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM' ? '' : undefined
  }
}

function parse(text: string): Holder | undefined {
  try {
    const value = JSON.parse(text) as Partial<Holder>
    const { processId, startTime, bootId, namespace } = value
    if (typeof processId !== 'number' || typeof startTime !== 'string') return undefined
    if (typeof bootId !== 'string' || typeof namespace !== 'string') return undefined
    return { processId, startTime, bootId, namespace, isOpen: value.isOpen === true }
  } catch {
    return undefined
  }
}

function rename(from: string, to: string): void {
  retryWhileInUse(() => renameSync(from, to))
}

function tryLink(from: string, to: string): boolean {
  try {
    linkSync(from, to)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false
    throw error
  }
}

/** An unreadable path does not cause a wait: `lockStore` reports the error. */
function readIfPossible(path: string): string {
  try {
    return withDescriptor(() => readFileSync(path, 'utf8'))
  } catch {
    return ''
  }
}

function readIfThere(path: string): string | undefined {
  try {
    return withDescriptor(() => readFileSync(path, 'utf8'))
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code
    if (code === 'ENOENT' || code === 'ESRCH') return undefined
    throw error
  }
}
