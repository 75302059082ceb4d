/** A deliberate bug in the broker, and how it is hunted. */

import type { SourceEdit } from '../../support/planted-bugs.ts'
import type { Mutation } from '../mutations.ts'
import { sourcePath } from './limits.ts'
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

type Edit = readonly [path: string, find: string, replace: string]

/** For the bugs of a feature whose seeds begin at `from`. Each is found within `seeds` of them. */
export function bugsFrom(from: number, seeds: number) {
  return (
    name: string,
    breaks: string,
    failure: RegExp,
    suits: Suits,
    ...edits: [Edit, ...Edit[]]
  ): BrokerMutation => {
    const [first, ...others] = edits.map(([path, find, replace]): SourceEdit => {
      return { file: sourcePath(path), find, replace }
    })
    return { name, breaks, ...first!, others, failure, suits, seeds, from }
  }
}
