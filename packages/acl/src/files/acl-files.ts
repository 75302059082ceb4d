/**
 * Finds and merges RocketMQ 4's ACL files. As in RocketMQ, every `.yml` below the directory is
 * read, then the single file; for a duplicate account the first definition wins.
 */
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { LedgerError } from '@ringledger/base'
import type { AclPaths } from '@ringledger/settings'
import { type AclFile, type FileAccount, parseAclFile } from './acl-yaml.ts'

export interface AclRules extends AclFile {
  readonly paths: readonly string[]
}

/** Problems and warnings are in the result; only a file that cannot be read throws. */
export function readAclFiles(places: AclPaths): AclRules {
  const paths = pathsOf(places)
  const files = paths.map((path) => parseAclFile(path, readFileSync(path)))
  const accounts = new Map<string, FileAccount>()
  const repeated: string[] = []
  for (const account of files.flatMap((file) => file.accounts)) {
    const first = accounts.get(account.accessKey)
    if (first === undefined) accounts.set(account.accessKey, account)
    else {
      const what = `${account.accessKey} is already defined at ${first.place}, which takes precedence`
      repeated.push(`${account.place}: ${what}`)
    }
  }
  return {
    paths,
    accounts: [...accounts.values()],
    openTo: files.flatMap((file) => file.openTo),
    problems: files.flatMap((file) => file.problems),
    warnings: [...files.flatMap((file) => file.warnings), ...repeated],
  }
}

/** @throws LedgerError BAD_CONFIG with every problem and its line */
export function readUsableAclFiles(places: AclPaths): AclRules {
  const rules = readAclFiles(places)
  if (rules.problems.length === 0) return rules
  throw new LedgerError('BAD_CONFIG', rules.problems.join('\n'))
}

function pathsOf({ directory, file }: AclPaths): string[] {
  const inside = listOf(directory)
    .filter((name) => /^[^.].*\.ya?ml$/.test(name) && !/\/\./.test(name))
    .sort()
    .map((name) => join(directory, name))
  const isThere = file !== '' && statSync(file, { throwIfNoEntry: false })?.isFile() === true
  return isThere && !inside.includes(resolve(file)) ? [...inside, file] : inside
}

function listOf(directory: string): string[] {
  if (directory === '') return []
  const isThere = statSync(directory, { throwIfNoEntry: false })?.isDirectory() === true
  return isThere ? readdirSync(directory, { recursive: true, encoding: 'utf8' }) : []
}

/** A string that changes whenever a file is added, removed or modified. */
export function stampOf(places: AclPaths): string {
  const stamps = pathsOf(places).map((path) => {
    const { ino, size, mtimeMs } = statSync(path)
    return `${path} ${ino} ${size} ${mtimeMs}`
  })
  return stamps.join('\n')
}

/** Equal on replicas whose files have the same rules. It does not cover secrets. */
export function digestOf({ accounts, openTo }: AclRules): string {
  const meanings = accounts.map(({ secretKey: _, place: __, topics, groups, ...account }) =>
    JSON.stringify({ ...account, topics: sorted(topics), groups: sorted(groups) }),
  )
  const text = JSON.stringify([meanings.sort(), [...openTo].sort()])
  return createHash('sha256').update(text).digest('hex').slice(0, 16)
}

function sorted<T>(map: ReadonlyMap<string, T>): [string, T][] {
  return [...map].sort(([left], [right]) => (left < right ? -1 : 1))
}
