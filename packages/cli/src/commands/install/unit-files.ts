/**
 * The files that `ringledger install` gives to systemd. Invariants: they are on the root file
 * system, because systemd loads its units before it mounts any other; a unit that the operator has
 * written stays.
 */
import { lstatSync, readFileSync, readlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import { PACKAGE_DIRECTORY } from '../configure/folder.ts'
import type { InstallHost } from './host.ts'

export const UNIT_DIRECTORY = '/etc/systemd/system'
const HEAD = '# ringledger install replaces this file. Make your changes with systemctl edit.\n'

/** `unit`: below deploy/systemd. */
export function unitText(unit: string, host: InstallHost): string {
  return `${HEAD}${readFileSync(join(host.packageDirectory, 'deploy/systemd', unit), 'utf8')}`
}

/** `systemctl enable PATH`, as 0.7.0 ran it, leaves a link into the package. */
export function isReplaceable(unit: string, host: InstallHost): boolean {
  const path = join(host.root, UNIT_DIRECTORY, basename(unit))
  const status = lstatSync(path, { throwIfNoEntry: false })
  if (status === undefined) return true
  if (status.isSymbolicLink()) return readlinkSync(path).startsWith(`${PACKAGE_DIRECTORY}/`)
  return readFileSync(path, 'utf8').startsWith(HEAD)
}

/**
 * Lets a unit write to these directories, once they are mounted. ReadWritePaths= would not reach
 * those that ProtectHome= and PrivateTmp= hide.
 */
export function dropInText(directories: readonly string[]): string {
  const list = directories.map((path) => JSON.stringify(path).replaceAll('%', '%%')).join(' ')
  return `${HEAD}[Unit]\nRequiresMountsFor=${list}\n\n[Service]\nProtectHome=tmpfs\nBindPaths=${list}\n`
}
