/** The tarball of the package `ringledger`, from this checkout. */
import { mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { buildRingledger } from '../../scripts/build-ringledger.mjs'
import { packRingledger } from '../../scripts/pack.mjs'
import { IS_BUILT } from '../harness/programs.ts'

/** Returns its path, below `root`. */
export async function packTarball(root: string): Promise<string> {
  const directory = join(root, 'tarball')
  mkdirSync(directory)
  if (!IS_BUILT) await buildRingledger()
  packRingledger(directory)
  return join(directory, readdirSync(directory)[0])
}
