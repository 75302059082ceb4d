/** Hunts a list of bugs, and prints a line for each. One bug's problem does not stop the others. */
import { partOf } from '../sim/options.ts'
import type { Bug } from './bug.ts'
import type { Verdict } from './hunt.ts'
import type { LogOptions } from './oracle.worker.ts'
import { Oracles } from './oracles.ts'
import { storedSeeds, storeSeed } from './seeds.ts'
import { staleness } from './stale.ts'

/** As the options of `npm run bugs`. */
export interface RunnerOptions {
  readonly jobs: number
  readonly part?: string
  readonly record?: boolean
  readonly seeds?: number | undefined
  readonly skip?: number | undefined
  readonly json?: boolean
  readonly log?: LogOptions
}

/** Resolves with true if every bug was found, or skipped for a missing tool. */
export async function huntBugs(all: readonly Bug[], options: RunnerOptions): Promise<boolean> {
  const { from, to } = partOf(options.part ?? '1/1', all.length)
  const stored = storedSeeds()
  const verdicts: (Verdict & { id: string })[] = []
  const report = ({ id }: Bug, verdict: Verdict): void => {
    const { outcome, seed, detail } = verdict
    const isNew = outcome === 'found' && seed !== stored[id]
    const where = seed === undefined ? '' : ` at ${isNew ? 'new ' : ''}seed ${seed}`
    verdicts.push({ id, ...verdict })
    if (isNew && options.record) storeSeed(id, seed!)
    if (!options.json) console.log(`${outcome} ${id}${where}: ${detail}`)
  }
  const bugs: Bug[] = []
  for (const bug of all.slice(from, to)) {
    const detail = await staleness(bug)
    if (detail === undefined) bugs.push(bug)
    else report(bug, { outcome: 'STALE', detail })
  }
  const serve = async (waiting: Bug[]): Promise<void> => {
    const oracles = new Oracles(bugs, options.log)
    for (let bug = waiting.shift(); bug !== undefined; bug = waiting.shift()) {
      const { seeds = bug.seeds, skip } = options
      const seed = skip === undefined ? stored[bug.id] : undefined
      const hunted = oracles.hunt({ ...bug, seeds, from: bug.from + (skip ?? 0) }, seed)
      report(
        bug,
        await hunted.catch((error): Verdict => ({ outcome: 'FAILED', detail: `${error}` })),
      )
    }
    await oracles.stop()
  }
  const parallel = bugs.filter(({ oracle }) => oracle !== 'linear')
  await Promise.all(Array.from({ length: options.jobs }, () => serve(parallel)))
  // These trials run in real time, and each needs several cores.
  await serve(bugs.filter(({ oracle }) => oracle === 'linear'))
  const found = verdicts.filter(({ outcome }) => outcome === 'found')
  const searched = found.filter(({ id, seed }) => seed !== stored[id]).length
  const hint = searched > 0 && !options.record ? ', which npm run bugs -- --record stores' : ''
  const summary = `${found.length} of ${verdicts.length} found, ${searched} at new seeds${hint}`
  console.log(options.json ? JSON.stringify(verdicts) : summary)
  return verdicts.every(({ outcome }) => outcome === 'found' || outcome === 'skipped')
}
