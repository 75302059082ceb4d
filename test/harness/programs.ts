/** Where the commands under test are: in the sources, or in the built package. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from '../support/run-command.ts'

const SOURCE_PROGRAMS = 'packages/cli/bin'
/** Another directory, such as `dist/cli/bin`, has the programs as they are installed. */
const PROGRAMS = process.env.RINGLEDGER_PROGRAMS ?? SOURCE_PROGRAMS

export const IS_BUILT: boolean = PROGRAMS !== SOURCE_PROGRAMS

/** The file that Node.js runs. The checkout of an earlier release is usually not built. */
export function programPath(name: string, checkout: string = ROOT): string {
  const hasPrograms = checkout === ROOT || existsSync(join(checkout, PROGRAMS))
  return join(checkout, hasPrograms ? PROGRAMS : SOURCE_PROGRAMS, `${name}.mjs`)
}
