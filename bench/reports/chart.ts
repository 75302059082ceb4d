/** Writes what follows from the published results (`npm run docs`). */
import { ROOT } from '../../test/support/run-command.ts'
import { writeDerivedPages } from './publish/pages.ts'

writeDerivedPages(ROOT)
