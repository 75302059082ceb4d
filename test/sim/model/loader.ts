/** Loads the model and the simulated product into this thread, with a former defect if named. */
import { plant } from '../../support/planted-bugs.ts'
import { loadWorld } from '../broker/loader.ts'
import { BUGS } from './bugs.ts'

export async function loadModel(bug: string): Promise<typeof import('./seeds.ts')> {
  const edit = BUGS[bug]
  if (edit !== undefined) plant(edit)
  else if (bug !== '') throw new Error(`${bug} is none of ${Object.keys(BUGS).join(', ')}`)
  await loadWorld('')
  return await import('./seeds.ts')
}
