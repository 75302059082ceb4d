/** What a seed with a standby site decides before its run. */
import { type Random, randomBetween } from '@ringledger/base'

export const SITE_NAMES = ['east', 'west'] as const
/** The first one begins as the primary site. */
export type Site = 0 | 1
export const SITES: readonly Site[] = [0, 1]

/** A site that is `cutOff` keeps only its own clients; after a `split` all clients reach both. */
const DISASTERS = ['power', 'power', 'frozen', 'cutOff', 'split'] as const
export type Disaster = (typeof DISASTERS)[number]

const GRPC_CONSUMERS = ['queue', 'queue', 'key', 'unordered'] as const
/** The order level of the consumer group. */
export type GrpcConsumers = (typeof GRPC_CONSUMERS)[number]

export interface StandbyScenario {
  /** Each swaps the roles of the sites. A disaster is followed by a promotion and a failback. */
  readonly events: readonly (Disaster | 'switchover')[]
  readonly hasRetention: boolean
  readonly grpc?: GrpcConsumers
  readonly hasLocks?: boolean
  /** Of this broker group's witnesses, whose numbers follow those of the data replicas. */
  readonly witnessSites: readonly Site[]
}

/** The part of a broker group's scenario that describes its sites. */
interface Layout {
  readonly members: number
  readonly nodes: number
  readonly groupAddress: string
  readonly standby?: StandbyScenario
}

export function drawStandby(random: Random): StandbyScenario {
  const disaster = (): Disaster => DISASTERS[randomBetween(random, 0, DISASTERS.length)] as Disaster
  const events: (Disaster | 'switchover')[] = [disaster()]
  if (random() < 0.25) events.unshift('switchover')
  if (random() < 0.4) events.push(random() < 0.6 ? 'switchover' : disaster())
  return { events, hasRetention: random() < 0.3, witnessSites: [] }
}

/** Adds clients, and turns the third replica of some sites into a witness. */
export function withClientsAndWitnesses<Scenario extends Layout>(
  scenario: Scenario,
  random: Random,
): Scenario {
  const { members, nodes, standby } = scenario
  const sizes = [members, nodes - members]
  const witnessSites = SITES.filter((site) => sizes[site] === 3 && random() < 0.5)
  const grpc = GRPC_CONSUMERS[randomBetween(random, 0, GRPC_CONSUMERS.length + 2)]
  // Retention would excuse a lost message or lock.
  const clients = !standby.hasRetention && { grpc, hasLocks: random() < 0.3 }
  return {
    ...scenario,
    members: members - Number(witnessSites.includes(0)),
    nodes: nodes - witnessSites.length,
    standby: { ...standby, ...clients, witnessSites },
  }
}

export function groupAddressOf({ groupAddress }: Layout, site: Site): string {
  return groupAddress.replace('.1:', `.${site + 1}:`)
}

/** The founding members are in the first site, and all other data replicas in the second. */
export function siteOf({ members, nodes, standby }: Layout, node: number): Site {
  if (node >= nodes) return standby.witnessSites[node - nodes]
  return node < members ? 0 : 1
}
