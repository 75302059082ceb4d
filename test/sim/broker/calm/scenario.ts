/** What a seed of the calm day decides before its run. */
import { type Random, randomBetween } from '@ringledger/base'

const OPERATIONS = ['restart', 'electMaster', 'replacement', 'retention', 'keys'] as const
export type Operation = (typeof OPERATIONS)[number]

/** Java after 5.3.1, Java 4.9, and Go, which also stands for C++. */
const DIALECTS = ['java5', 'java4', 'go'] as const
export type Dialect = (typeof DIALECTS)[number]

export interface CalmScenario {
  /** Of this broker group, in this order. The other one has its own meanwhile. */
  readonly operations: readonly Operation[]
  /** Of its push consumers. */
  readonly dialect: Dialect
  readonly popsInOrder: boolean
  /** Some jobs outlast a renewal. The run must wait for them, which doubles its cost. */
  readonly hasLongJobs: boolean
  /** A canary lane and two broadcasting consumers take part. */
  readonly hasDerivedGroups: boolean
}

/** A change of keys is three rolling restarts of all broker groups, so few seeds have one. */
export function drawCalm(
  random: Random,
  hasUsers: boolean,
): Omit<CalmScenario, 'hasDerivedGroups'> {
  const draw = <Value>(values: readonly Value[]) => values[randomBetween(random, 0, values.length)]
  const possible = OPERATIONS.filter((one) => one !== 'keys' || (hasUsers && random() < 0.3))
  const operations = [...new Set([draw(possible), draw(possible), draw(possible)])]
  const dialect = draw(DIALECTS)
  return { operations, dialect, popsInOrder: random() < 0.5, hasLongJobs: random() < 0.25 }
}
