/** What a seed with a standby site decides before its run. */
import { type Random, randomBetween } from '@ringledger/base'

export const FIRST_STANDBY_SEED = 300_000_000
export const SITE_NAMES = ['east', 'west'] as const
/** The first one begins as the primary site. */
export type Site = 0 | 1

/** A site that is `cutOff` keeps only its own clients; after a `split` all clients reach both. */
const DISASTERS = ['power', 'power', 'frozen', 'cutOff', 'split'] as const
export type Disaster = (typeof DISASTERS)[number]

export interface StandbyScenario {
  /** Each swaps the roles of the sites. A disaster is followed by a promotion and a failback. */
  readonly events: readonly (Disaster | 'switchover')[]
  readonly hasRetention: boolean
}

export function drawStandby(random: Random): StandbyScenario {
  const disaster = (): Disaster => DISASTERS[randomBetween(random, 0, DISASTERS.length)] as Disaster
  const events: (Disaster | 'switchover')[] = [disaster()]
  if (random() < 0.25) events.unshift('switchover')
  if (random() < 0.4) events.push(random() < 0.6 ? 'switchover' : disaster())
  return { events, hasRetention: random() < 0.3 }
}

/** The founding members are in the first site, and all other replicas in the second. */
export function siteOf({ members }: { readonly members: number }, node: number): Site {
  return node < members ? 0 : 1
}
