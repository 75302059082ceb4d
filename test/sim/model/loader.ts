/** Loads the model and the simulated product into this thread, with a former defect if named. */

import { plant } from '../../bugs/plant.ts'
import { bugNamed } from '../../bugs/registry.ts'
import { edited, rewriteSources, type SourceEdit } from '../../support/source-edits.ts'
import { loadWorld } from '../broker/loader.ts'

/** Idle time costs CPU time too, and nothing that scripts provoke depends on this pause. */
const QUICK_DOCTOR: SourceEdit = [
  'packages/mqadmin/src/doctor/examine.ts',
  'sleep(SAMPLE_INTERVAL_MS)',
  'sleep(100)',
]

export async function loadModel(bug: string): Promise<typeof import('./seeds.ts')> {
  if (bug !== '') plant(bugNamed(bug, 'model'))
  rewriteSources((file, source) => edited(file, source, [QUICK_DOCTOR]))
  await loadWorld('')
  return await import('./seeds.ts')
}
