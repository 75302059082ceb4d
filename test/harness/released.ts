/** Earlier releases, installed from the history of this repository. */
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ProgramCache } from '../support/program-cache.ts'
import { ROOT } from '../support/run-command.ts'

/** 0.7.0. */
export const LAST_RELEASE = '049c6466'
/** 0.6.0, the last release whose replicas are rejected as peers. */
export const REJECTED_RELEASE = '50d6081c'
/** 0.6.0, the last release in which an exception in background work ends the leader. */
export const UNGUARDED_RELEASE = '50d6081c'
/** 0.2.0, the last release in which two consumer groups can share a retry topic. */
export const FORMAT_2_RELEASE = '6b00491'
/** Those that tests run. */
export const RELEASES: ReadonlySet<string> = new Set([
  LAST_RELEASE,
  REJECTED_RELEASE,
  UNGUARDED_RELEASE,
  FORMAT_2_RELEASE,
])
const CACHE = new ProgramCache('ringledger-test', 8 * 60_000)

/** For the `skip` option of a test: false if the release is in the history, else the reason. */
export function lacksRelease(commit: string = LAST_RELEASE): string | false {
  const { status } = spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT })
  return status === 0 ? false : `this clone has no history: run git fetch --unshallow`
}

/** The directory of the release, with what it needs. */
export function releasedCheckout(commit: string = LAST_RELEASE): string {
  return CACHE.once(`release-${commit}`, [], (made) => {
    const archive = join(made, 'archive.tar')
    CACHE.run('git', ['archive', `--output=${archive}`, commit], ROOT)
    CACHE.run('tar', ['xf', archive], made)
    CACHE.run('rm', [archive], made)
    // The release's own script takes a package that the cache lacks for an unreachable registry.
    const { packageManager } = JSON.parse(readFileSync(join(made, 'package.json'), 'utf8'))
    const install = ['install', '--frozen-lockfile', '--prefer-offline']
    CACHE.run('npx', ['--yes', packageManager, ...install], made)
    CACHE.run(process.execPath, ['scripts/bootstrap.mjs'], made)
  })
}
