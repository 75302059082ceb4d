/** A deliberate bug in the broker, and how it is hunted. */
import type { SourceEdit } from '../../support/planted-bugs.ts'
import type { Mutation } from '../mutations.ts'
import type { Scenario } from './settings.ts'

/** Whether a seed has what a bug needs. The others are skipped, which saves most of the runs. */
export type Suits = (scenario: Scenario) => boolean

export interface BrokerMutation extends Mutation {
  readonly suits: Suits
  /** The first seed to try. Default: 1. */
  readonly from?: number
  /** The check that must find it. Default: any. */
  readonly failure?: RegExp
  /** The further changes of a bug that needs several. */
  readonly others?: readonly SourceEdit[]
}
