/**
 * What differs between operating systems. No other source asks which system it runs on. Invariant:
 * a flag replaces a sync only where it is known to be as durable. Node.js leaves unsupported flags
 * undefined, which `|` would silently turn into 0, so no other file may use them.
 */
import { closeSync, constants, openSync } from 'node:fs'

/** Only Linux has /proc, and the C functions and socket rules that servers use if they can. */
export const IS_LINUX: boolean = process.platform === 'linux'

/** Windows has its own syntax for paths and shells, and neither signals nor `ps`. */
export const IS_WINDOWS: boolean = process.platform === 'win32'

/** Whether the kernel distributes connections among the listeners that share a port. */
export const SPREADS_CONNECTIONS: boolean = IS_LINUX || process.platform === 'freebsd'

/** Windows may fill a socket's buffer at any time, other systems only when it is its turn. */
export const CAN_SHARE_READ_BUFFER: boolean = !IS_WINDOWS

/**
 * Makes each write as durable as fdatasync; undefined where no flag is known to. Windows has no
 * O_DSYNC, and that of macOS leaves the data in the drive's cache, which libuv's fdatasync flushes.
 */
export const SYNCED_WRITE_FLAG: number | undefined = IS_LINUX ? constants.O_DSYNC : undefined

/** Bypasses the page cache; 0 where no flag does. */
export const UNCACHED_FLAG: number = constants.O_DIRECT ?? 0

/** Opens a file or directory for a sync, for which Windows demands the right to write. */
export const SYNC_ONLY_FLAGS: 'r' | 'r+' = IS_WINDOWS ? 'r+' : 'r'

/** Whether an open file prevents its replacement, and the renaming or removal of its directory. */
export const PINS_OPEN_FILES: boolean = IS_WINDOWS

/** The errors with which a rename or removal fails because of an open file. */
export const IN_USE_CODES: ReadonlySet<string> = new Set(['EBUSY', 'EPERM', 'ENOTEMPTY'])
const IN_USE_LIMIT_MS = 5_000
const IN_USE_PAUSE_MS = 10
/** The value of `UV_FS_O_EXLOCK` in libuv for Windows. */
const EXCLUSIVE_FLAG = 0x1000_0000

/**
 * Runs a rename or removal. Where open files are pinned, it blocks this thread for a bounded time
 * while another thread or a virus scanner has one open. No event reports the end of that.
 */
export function retryWhileInUse(change: () => void): void {
  for (let waitedMs = 0; ; waitedMs += IN_USE_PAUSE_MS) {
    try {
      change()
      return
    } catch (error) {
      const { code = '' } = error as NodeJS.ErrnoException
      if (!PINS_OPEN_FILES || !IN_USE_CODES.has(code) || waitedMs >= IN_USE_LIMIT_MS) throw error
    }
    blockThread(IN_USE_PAUSE_MS)
  }
}

/** Only between attempts of a call for which the system has no event. */
export function blockThread(pauseMs: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pauseMs)
}

/** Whether it is certain that no process has this file open. Only Windows can tell. */
export function isKnownClosed(path: string): boolean {
  if (!IS_WINDOWS) return false
  try {
    closeSync(openSync(path, EXCLUSIVE_FLAG))
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT'
  }
  return true
}
