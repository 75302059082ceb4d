/** Reports what could not be checked. Invariant: a failed check never counts as a passed one. */
import { splitList, visible } from '@ringledger/base'
import type { StatusValue } from '@ringledger/protocol'
import type { ClusterFacts, Finding, NodeFacts, Unchecked } from './facts.ts'
import { configOf, latestOf } from './group-state.ts'
import { NOT_OFFERED } from './inquiry.ts'

/** What is not checked on a broker whose release lacks the field. */
const SUBJECTS = {
  raftRole: 'replication',
  commitLogDiskRatio: 'disk usage',
  damagedEntries: 'corruption',
  limits: 'limits',
  limitedGroups: 'limits',
  popLimitedGroups: 'limits',
  mixedSubscriptionGroups: 'subscriptions',
  sameClientIds: 'client ids',
  raftElectionAgesMs: 'elections',
  rejectedClients: 'rejected clients',
  slowClients: 'slow clients',
  storedAbandonedTransactions: 'abandoned transactions',
} as const

type CheckedField = keyof typeof SUBJECTS

/** The replicas that report the field. The others are named as not responding, or not checked. */
export function reportsOf<Field extends CheckedField>(
  nodes: readonly NodeFacts[],
  field: Field,
): [NodeFacts, StatusValue<Field>][] {
  return nodes.flatMap((node) => {
    const reading = latestOf(node)?.read(field)
    return reading?.state === 'reported' ? [[node, reading.value]] : []
  })
}

/** A replica that has stopped responding altogether has a finding of its own. */
export function findFailedChecks({ unchecked = [], nodes }: ClusterFacts): Finding[] {
  const isReported = (address: string): boolean =>
    nodes.some((node) => node.address === address && latestOf(node) === undefined)
  const failed = unchecked.filter(({ isFailure, address }) => isFailure && !isReported(address))
  return Array.from(Map.groupBy(failed, ({ address }) => address).values(), (own) => ({
    kind: 'notChecked',
    problem: describe(own),
    advice: "check again. If this persists, check that broker's disk, CPU and log",
  }))
}

/** What cannot be checked with this user, these name servers or these releases. */
export function uncheckedHints(facts: ClusterFacts): string {
  const skipped = (facts.unchecked ?? []).filter(({ isFailure }) => !isFailure)
  const all = [...facts.nodes.flatMap(notOfferedBy), ...skipped, ...otherNameServers(facts)]
  const ofServers = Map.groupBy(all, ({ address, reason }) => `${address} ${reason}`).values()
  const alike = Map.groupBy(ofServers, (own) => `${listOf(own, 'subject')} ${own[0]?.reason}`)
  return Array.from(alike.values(), (own) => `hint: ${describe(own.flat())}\n`).join('')
}

function notOfferedBy(node: NodeFacts): Unchecked[] {
  return Object.entries(SUBJECTS)
    .filter(([field]) => latestOf(node)?.has(field as CheckedField) === false)
    .map(([, subject]) => ({
      subject,
      address: node.address,
      reason: NOT_OFFERED,
      isFailure: false,
    }))
}

/** Only a longer list proves that one is left out, because a server may have several names. */
function otherNameServers({ nodes, nameServers }: ClusterFacts): Unchecked[] {
  const reason = 'in namesrvAddr of a broker, but not in -n'
  return nodes
    .map((node) => splitList(configOf(node)?.namesrvAddr ?? ''))
    .flatMap((configured) => (configured.length > nameServers.length ? configured : []))
    .filter((address) => !nameServers.some((asked) => asked.address === address))
    .map((address) => ({ subject: 'routes', address, reason, isFailure: false }))
}

function describe(all: readonly Unchecked[]): string {
  return visible(
    `not checked at ${listOf(all, 'address')}: ${listOf(all, 'subject')} (${all[0]?.reason})`,
  )
}

function listOf(all: readonly Unchecked[], key: 'address' | 'subject'): string {
  return [...new Set(all.map((one) => one[key]))].join(', ')
}
