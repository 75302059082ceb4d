/** Checks that the simulation finds a deliberate bug within the seeds that suit it. */
import { CLUSTER_MUTATIONS } from './cluster/mutations.ts'
import type { BrokerMutation } from './mutation-types.ts'
import { activateBug, deactivateBugs, FORMER_DEFECTS } from './mutations.ts'

export interface HuntResult {
  readonly isFound: boolean
  readonly line: string
}

/** Seeds that pass without a bug. */
const passed = new Set<number>()

export async function hunt(
  mutation: BrokerMutation,
  { World, scenarioOf, FIRST_CLUSTER_SEED }: typeof import('./world.ts'),
): Promise<HuntResult> {
  const { name, seeds, breaks, suits } = mutation
  activateBug(name)
  for (
    let seed = CLUSTER_MUTATIONS.includes(mutation) ? FIRST_CLUSTER_SEED : (mutation.from ?? 1),
      runs = 0;
    runs < seeds;
    seed++
  ) {
    if (!suits(scenarioOf(seed))) continue
    const { failure } = await new World(seed).run()
    runs++
    if (failure === '' || mutation.failure?.test(failure) === false) continue
    // The seed that shows a former defect is its regression test: the shipped code must pass it.
    deactivateBugs()
    // These seeds are not in the gate, so nothing else shows that they pass.
    const { backup, hasQuotas } = scenarioOf(seed)
    const isRare = seed >= FIRST_CLUSTER_SEED || backup !== undefined || hasQuotas
    const mustPass = FORMER_DEFECTS.includes(mutation) || isRare
    const own = mustPass && !passed.has(seed) ? (await new World(seed).run()).failure : ''
    if (own !== '') return { isFound: false, line: `FAILED seed ${seed} without a bug: ${own}` }
    if (mustPass) passed.add(seed)
    const line = `found ${name} in run ${runs}, seed ${seed}: ${failure.split('\n', 1)[0]}`
    return { isFound: true, line }
  }
  return { isFound: false, line: `MISSED ${name} within ${seeds} seeds: ${breaks}` }
}
