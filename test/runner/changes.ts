/** What git says about changes, which decide the suites of `--required`. */
import { spawnSync } from 'node:child_process'
import { ROOT } from '../support/run-command.ts'

function git(args: readonly string[]): string | undefined {
  const { status, stdout } = spawnSync('git', args, { cwd: ROOT, encoding: 'utf8' })
  return status === 0 ? stdout : undefined
}

/**
 * The files that differ from the common ancestor with `base`, committed or not.
 * @throws Error if git does not know `base`
 */
export function changedSince(base: string): string[] {
  const changed = git(['diff', '-z', '--name-only', '--no-renames', '--merge-base', base, '--'])
  if (changed === undefined) {
    throw new Error(
      `git cannot compare with ${base}: name the commit before your change with --since`,
    )
  }
  const added = git(['ls-files', '-z', '--others', '--exclude-standard']) ?? ''
  return (changed + added).split('\0').filter((path) => path !== '')
}
