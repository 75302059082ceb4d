/** Preloaded by `bugs.test.ts`: plants the bug that BUG names. */
import { plant } from '../../support/planted-bugs.ts'
import { BUGS } from './bugs.ts'

plant(BUGS[process.env.BUG as string]!)
