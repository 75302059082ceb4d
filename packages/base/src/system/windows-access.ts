/**
 * Windows ignores modes: a file inherits the access control list of its directory, which Node.js
 * cannot set. So the top directory of a store or a backup gets its list from `icacls`. Invariant: a
 * directory that has entries is never changed, because they may be another program's.
 */
import { execFileSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { resolve, win32 } from 'node:path'
import { LedgerError } from '../errors.ts'
import { IS_WINDOWS } from '../platform.ts'
import { makeDirectory } from './make-directory.ts'

/** The names of these accounts depend on the system's language. */
const SYSTEM_SID = 'S-1-5-18'
const ADMINISTRATORS_SID = 'S-1-5-32-544'

/** Returns the program's output, and throws if it fails. */
type RunProgram = (path: string, words: readonly string[]) => string

const runProgram: RunProgram = (path, words) =>
  execFileSync(path, words, { encoding: 'utf8', stdio: 'pipe', windowsHide: true })

/**
 * On Windows, creates a directory that only this user, SYSTEM and administrators can read, with all
 * that it will contain. Elsewhere the modes of `makeDirectory` do that, and nothing happens.
 * @throws LedgerError BAD_CONFIG, and the errors of `makeDirectory`
 */
export function makePrivateOnWindows(
  directory: string,
  run: RunProgram | undefined = IS_WINDOWS ? runProgram : undefined,
): void {
  if (run === undefined) return
  const path = resolve(directory)
  makeDirectory(path)
  if (readdirSync(path).length > 0) return
  // By name alone, Windows would prefer a program in the working directory.
  const system = win32.join(process.env.SystemRoot ?? 'C:\\Windows', 'System32')
  try {
    const account = run(win32.join(system, 'whoami.exe'), ['/user', '/fo', 'csv', '/nh'])
    const userSid = /,"(S-1-[-\d]+)"\s*$/.exec(account)?.[1]
    if (userSid === undefined) throw new Error(`whoami printed no SID: ${account}`)
    const grants = [userSid, SYSTEM_SID, ADMINISTRATORS_SID].map((sid) => `*${sid}:(OI)(CI)F`)
    run(win32.join(system, 'icacls.exe'), [path, '/inheritance:r', '/grant:r', ...grants])
  } catch (error) {
    const text = `cannot close ${path} to other users (${(error as Error).message.trim()}); choose a new directory on an NTFS volume`
    throw new LedgerError('BAD_CONFIG', text, { cause: error })
  }
}
