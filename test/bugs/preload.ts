/** For `node --import`: plants the bug that the variable BUG names, in all threads. */
import { plant } from './plant.ts'
import { bugNamed } from './registry.ts'

if (process.env.BUG) plant(bugNamed(process.env.BUG))
