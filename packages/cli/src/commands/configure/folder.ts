/**
 * The folder that `ringledger configure` writes and `ringledger install` reads. Invariants: only
 * the owner can read a file that may hold a secret, and no reader sees half of a replaced file.
 */
import {
  chownSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { LedgerError, makePrivateOnWindows, parseProperties } from '@ringledger/base'
import { reject } from './broker-group-plan.ts'

/** Where the units of systemd expect the package. */
export const PACKAGE_DIRECTORY = '/opt/ringledger'
/** The hosts on which to install the folder, one per line. They do not need this file. */
export const HOSTS_FILE = 'hosts'
export const TLS_FOLDER = 'tls'
export const TLS_FILE: string = `${TLS_FOLDER}/tls.properties`
/** Subfolders for hosts that must not get the cluster's secrets. Each is a folder to install. */
export const CLIENT_FOLDER = 'client'
export const RELAY_FOLDER = 'relay'
const IN_SUBFOLDER = new RegExp(`(^|/)(${TLS_FOLDER}|${CLIENT_FOLDER}|${RELAY_FOLDER})/.*`)

/** The text of each file by its path in the folder. */
export type Files = ReadonlyMap<string, string>
/** Returns the text of a file; undefined if there is none of that name. */
export type ReadFile = (name: string) => string | undefined
export type Keys = ReadonlyMap<string, string>

function modeOf(name: string): number {
  return /(\.pem|\btls\.properties)$/.test(name) ? 0o644 : 0o600
}

export function below(folder: string, files: Files): [string, string][] {
  return [...files].map(([name, text]) => [`${folder}/${name}`, text])
}

export function filesIn(directory: string): ReadFile {
  return (name) => {
    try {
      return readFileSync(join(directory, name), 'utf8')
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException
      return code === 'ENOENT'
        ? undefined
        : reject(`cannot read ${join(directory, name)} (${code})`)
    }
  }
}

/** @throws LedgerError BAD_CONFIG */
export function keysOf(name: string, text: string): Keys {
  const { entries, problems } = parseProperties(Buffer.from(text))
  for (const { line, message } of problems) reject(`${name}:${line}: ${message}`)
  return new Map(entries.map(({ key, value }) => [key, value]))
}

/** The files may hold the cluster's secrets. `option` names the directory. */
export function rejectExisting(directory: string, files: Files, option: string): void {
  const there = [...files.keys()].find((name) => existsSync(join(directory, name)))
  if (there === undefined) return
  reject(
    `${resolve(directory, there)} exists; remove it, or choose another directory with ${option}`,
  )
}

/** Returns a sentence that says what it has written. */
export function writeFolder(path: string, files: Files, option: string): string {
  const directory = resolve(path)
  try {
    makePrivateOnWindows(directory)
    for (const [name, text] of files) replaceFile(join(directory, name), text)
  } catch (error) {
    if (error instanceof LedgerError) throw error
    const { code } = error as NodeJS.ErrnoException
    const message = `cannot write to ${directory} (${code}); choose another directory with ${option}`
    throw new LedgerError('BAD_CONFIG', message, { cause: error })
  }
  const names = new Set([...files.keys()].map((name) => name.replace(IN_SUBFOLDER, '$1$2/')))
  return `Wrote ${[...names].join(', ')} to ${directory}.`
}

/** The file keeps its owner, so that a running server can still read it. */
export function replaceFile(
  path: string,
  content: string | Uint8Array,
  mode: number = modeOf(path),
): void {
  const draft = `${path}.draft`
  mkdirSync(dirname(path), { recursive: true })
  rmSync(draft, { force: true })
  writeFileSync(draft, content, { mode, flag: 'wx', flush: true })
  const before = statSync(path, { throwIfNoEntry: false })
  if (before !== undefined && before.uid !== statSync(draft).uid)
    chownSync(draft, before.uid, before.gid)
  renameSync(draft, path)
}
