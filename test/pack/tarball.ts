/** The tarball of the package `ringledger`, from this checkout. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { buildRingledger } from '../../scripts/build-ringledger.mjs'
import { packRingledger } from '../../scripts/pack.mjs'
import { IS_BUILT } from '../harness/programs.ts'
import { ProgramCache } from '../support/program-cache.ts'

/** Returns its path. The tests of one run share the file; without the runner it is below `root`. */
export async function packTarball(root: string): Promise<string> {
  if (!IS_BUILT) await buildRingledger()
  const cache = new ProgramCache(process.env.RINGLEDGER_TESTS_SHARED ?? root, 8 * 60_000)
  const directory = cache.once('tarball', [], packRingledger)
  return join(directory, readdirSync(directory)[0])
}
