/**
 * The release that a measure is compared with: the best one, not the last. Otherwise each release
 * could lose a few percent within the error of the method, and nobody would see the sum.
 * Invariant: an entry changes only when a newer release has beaten it.
 */
import { releasedCheckout } from '../../../test/harness/released.ts'

/** Stands for the pause of `peers failover`. The other measures are loads of `peers checkout`. */
export const FAILOVER_MEASURE = 'failover'

export const BEST_RELEASES: Readonly<Record<string, string>> = {
  'remoting-ordinary': '29fb865',
}
/** 0.5.0. It is not `LAST_RELEASE`, which moves with each release. */
const BEST_OF_THE_REST = '1a04dee4'

export interface Baseline {
  /** A commit; undefined for the directory of `--checkout`. */
  readonly release: string | undefined
  readonly measures: readonly string[]
  /** Installs a release when it is first needed. */
  checkout(): string
}

/** What to compare these measures with. A given checkout replaces all releases. */
export function baselinesOf(measures: readonly string[], given: string | undefined): Baseline[] {
  if (given !== undefined) return [{ release: undefined, measures, checkout: () => given }]
  const byRelease = Map.groupBy(measures, (measure) => BEST_RELEASES[measure] ?? BEST_OF_THE_REST)
  return [...byRelease].map(([release, some]) => {
    return { release, measures: some, checkout: () => releasedCheckout(release) }
  })
}
