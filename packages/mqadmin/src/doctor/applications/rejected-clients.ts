/**
 * Findings about running consumers and producers that brokers reject. Invariant: a broker's remark
 * may quote a client, so it appears only in quotes, and never in the advice.
 */
import { maxOf, shellWord, visible } from '@ringledger/base'
import type { AccessProblem, RejectedClient, RejectionCause } from '@ringledger/protocol'
import { durationText, numberText } from '../../client/text.ts'
import type { ClusterFacts, Finding, NodeFacts } from '../facts/facts.ts'
import { latestOf, leaderIn } from '../facts/group-state.ts'
import { clusterOf } from '../facts/remedy-commands.ts'
import { reportsOf } from '../facts/unchecked.ts'
import { missingPermissionAdvice, missingPermissionText } from './acl-remedies.ts'

type Client = Pick<RejectedClient, 'role' | 'group' | 'topic' | 'cause'> & {
  readonly node: NodeFacts
}
type Rejection = Client & RejectedClient
type Denial = Client & AccessProblem

/** One finding for each client and cause, although every replica may report it. */
export function findRejectedClients(facts: ClusterFacts): Finding[] {
  return [...findDenials(facts), ...findFailures(facts)]
}

/** These consumer groups are in use without a registered consumer, so no advice may delete them. */
export function groupsWithRejections(facts: ClusterFacts): Set<string | undefined> {
  return new Set(denialsIn(facts).map(({ group }) => group))
}

function rejectionsIn({ nodes }: ClusterFacts): Rejection[] {
  return reportsOf(nodes, 'rejectedClients').flatMap(([node, all]) =>
    all.map((one) => ({ ...one, node })),
  )
}

function denialsIn(facts: ClusterFacts): Denial[] {
  const recent = facts.nodes.flatMap((node) => {
    const all = latestOf(node)?.optional('rejectedConsumers') ?? []
    return all.map((one): Denial => ({ ...one, role: 'consumer', cause: 'access', node }))
  })
  const lasting = rejectionsIn(facts).flatMap((one) =>
    one.access ? { ...one, ...one.access } : [],
  )
  return [...recent, ...lasting]
}

function findDenials(facts: ClusterFacts): Finding[] {
  const byProblem = Map.groupBy(
    denialsIn(facts),
    (one) => `${nameOf(one)} is rejected: ${denialText(one)}`,
  )
  return Array.from(byProblem, ([problem, reports]) => {
    const first = reports[0]!
    const { role, user, resource } = first
    const advice =
      resource === undefined
        ? `give the ${role} the access key and the secret key of an enabled user`
        : missingPermissionAdvice(facts, { user, action: ACTIONS[role], resource }, reports)
    return findingAbout(first, problem, advice)
  })
}

const ACTIONS = { consumer: 'Sub', producer: 'Pub' } as const

function denialText({ role, user, resource }: Denial): string {
  if (resource !== undefined)
    return missingPermissionText({ user, action: ACTIONS[role], resource })
  if (user === '') return 'it has no credentials'
  return `the user ${user} is unknown or disabled, or its secret key is wrong`
}

function findFailures(facts: ClusterFacts): Finding[] {
  const failures = rejectionsIn(facts).filter((one) => !one.access && !isThrottled(facts, one))
  const alike = Map.groupBy(failures, (one) => `${nameOf(one)} ${adviceFor(facts, one)}`)
  return Array.from(alike.values(), (reports) => {
    const first = reports[0]!
    const brokers = [...new Set(reports.map(({ node }) => node.broker))].join(', ')
    const count = numberText(reports.reduce((sum, one) => sum + one.count, 0))
    const duration = durationText(maxOf(reports.map((one) => one.durationMs)) / 1_000)
    const problem = `${nameOf(first)} is rejected at ${brokers}, ${count} times in ${duration}: ${JSON.stringify(first.remark)}`
    return findingAbout(first, problem, adviceFor(facts, first))
  })
}

/** Quotas and the limit on open pops have their own findings. A user's quota may explain any client. */
function isThrottled(
  { throttled = [] }: ClusterFacts,
  { cause, node, group, topic }: Rejection,
): boolean {
  if (cause !== 'busy') return false
  const limited = reportsOf([node], 'popLimitedGroups').flatMap(([, groups]) => groups)
  const quotas = throttled.filter(({ broker }) => broker === node.broker)
  return (
    limited.some((name) => name === group) ||
    quotas.some(({ kind, name }) => kind === 'user' || name === group || name === topic)
  )
}

function adviceFor(facts: ClusterFacts, { role, group, topic, cause, node }: Rejection): string {
  const leader = leaderIn(facts.nodes.filter(({ broker }) => broker === node.broker)) ?? node
  const groupCommand = `mqadmin updateSubGroup -c ${shellWord(clusterOf(facts, node.broker))} -g ${shellWord(group ?? '')}`
  const stop = `stop that ${role}`
  const access = role === 'consumer' ? 'reads' : 'writes'
  if (topic === undefined || (role === 'consumer' && group === undefined)) {
    return `${stop}, or correct the invalid name in its configuration`
  }
  switch (cause as RejectionCause) {
    case 'broadcasting_disabled':
      return `run it in clustering mode, or allow broadcasting: ${groupCommand} -d true`
    case 'consumption_disabled':
      return `${stop}, or enable its consumer group: ${groupCommand} -s true`
    case 'unknown_group':
      if (group === undefined) break
      return `${stop}, or create its consumer group: ${groupCommand}`
    case 'unknown_topic':
      return `${stop}, or create the topic: mqadmin updateTopic -b ${shellWord(leader.address)} -t ${shellWord(topic)}`
    case 'topic_permission':
      return `${stop}, or allow ${access}, unless the broker group is being drained: mqadmin updateTopicPerm -b ${shellWord(leader.address)} -t ${shellWord(topic)} -p 6`
    case 'broker_permission':
      return `${stop}, or allow ${access}: set brokerPermission=6 in the broker.conf of each replica of ${node.broker}, and do a rolling restart`
    case 'busy':
      return 'reduce the load, or add a broker group'
    case 'unavailable':
      return "resolve the other problems of that broker group first, then see its leader's log"
  }
  return `correct that ${role}, or the setting that the response names`
}

function nameOf({ role, group, topic }: Client): string {
  const name = role === 'consumer' ? group : topic
  return name === undefined ? `a ${role}` : `a ${role} of ${name}`
}

function findingAbout(
  { role, group, topic, cause }: Client,
  problem: string,
  advice: string,
): Finding {
  return {
    kind: `${role}Rejected`,
    problem: visible(problem),
    advice: visible(advice),
    cause,
    ...(group !== undefined && { group }),
    ...(role === 'producer' && topic !== undefined && { topic }),
  }
}
