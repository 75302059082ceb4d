/**
 * Collects from name servers and brokers the facts from which `doctor` derives its findings.
 * Invariant: all servers that are silent from the start are waited for at the same time.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import {
  asJsonObject,
  groupOfRetryOrDlqTopic,
  isDlqTopic,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { answerOf } from '../client/fact.ts'
import { inParallel } from '../client/parallel.ts'
import { consumerGroupConnections, type SubscriptionVariant } from '../queries/consumer-groups.ts'
import { type KnownBrokers, knownBrokers, promptlyKnownBrokers } from '../queries/known-brokers.ts'
import { allTopics, type Broker, compare, readBrokers } from '../queries/queries.ts'
import { queueEntries } from '../queries/queue-keys.ts'
import { quotaReportsOf, usagesOf } from '../queries/quota-usage.ts'
import { NOT_LISTED } from '../queries/replica-states.ts'
import { findDifferences } from './applications/difference-findings.ts'
import { transactionFacts } from './applications/transaction-findings.ts'
import {
  accountingFacts,
  type Backlogs,
  backlogsOf,
  consumerGroupFacts,
  type Waiting,
} from './facts/consumer-lag.ts'
import type { ClusterFacts, NodeFacts, ReplicaLocation, Scope } from './facts/facts.ts'
import { leads, responds, withReportedLeaders } from './facts/group-state.ts'
import { Inquiry } from './facts/inquiry.ts'
import { metadataOf, withUnreportedBacklogs } from './facts/metadata.ts'
import {
  firstSample,
  nodeOf,
  type Sample,
  sampleAgain,
  withLeadersView,
} from './facts/replica-samples.ts'
import { reportsOf } from './facts/unchecked.ts'
import { withoutRemovedReplicas } from './servers/broker-group-findings.ts'
import { certificatesAt, groupAddressesOf, tryGroupAddresses } from './servers/group-addresses.ts'
import { findUnregisteredBrokers, nameServersWithout } from './servers/name-server-findings.ts'
import { oldKeysOf } from './servers/name-server-keys.ts'
import { relayGapsOf } from './servers/relays.ts'
import { separateLineages } from './servers/succession-findings.ts'
import { withClaims } from './servers/superseded-findings.ts'

/** The interval between the two samples of offsets and backlogs. */
const SAMPLE_INTERVAL_MS = 2_000
const MAX_CONCURRENT_REQUESTS = 16
/** At most this many dead-letter topics are examined on brokers without summaries. */
const MAX_DEAD_LETTER_TOPICS = 200

/** Only `everything` includes consumers. `preconditions` takes one sample instead of two. */
export type Depth = 'everything' | 'servers' | 'preconditions'

/** @throws NoNameServerError */
export async function examine(admin: Admin, scope: Scope, depth: Depth): Promise<ClusterFacts> {
  const inquiry = new Inquiry(admin)
  const startedMs = performance.now()
  const { asked, backlogs, ...records } = await firstRound(inquiry, scope, depth)
  const { current, fenced, split } = separateLineages(asked, records)
  const first = withoutRemovedReplicas(withReportedLeaders(current))
  const lookMs = performance.now() - startedMs
  // The second sample decides who leads and who replicates, because a restart may follow it.
  const latest =
    depth === 'preconditions'
      ? first
      : withReportedLeaders(await Promise.all(first.map((node) => sampleAgain(inquiry, node))))
  const nodes = await Promise.all(latest.map((node) => withLeadersView(inquiry, node, latest)))
  // The name servers' lists are older than the samples, so a replica may have registered since.
  const mayBeStale =
    nodes.some((node) => leads(node) && nameServersWithout(node, records.nameServers).length > 0) ||
    (depth === 'everything' && findUnregisteredBrokers({ ...records, nodes }).length > 0)
  const nameServers = mayBeStale ? await queryNameServers(admin, scope) : records.nameServers
  const addresses = groupAddressesOf({ nameServers, nodes }).filter(
    ({ isRouted }) => isRouted || depth !== 'servers',
  )
  const facts = {
    nameServers:
      depth === 'preconditions' ? nameServers : await withClaims(inquiry, nameServers, nodes),
    known: records.known,
    expected: scope.expect ?? [],
    nodes,
    fenced: fenced.filter(({ broker }) => isIn(scope, broker)),
    split,
    groupAddresses: await tryGroupAddresses(inquiry, addresses),
    unchecked: inquiry.unchecked,
    lookMs,
    groups: [],
    deadLetters: [],
  }
  if (depth !== 'everything') return facts
  // A silent address would cost one more timeout.
  const failed = new Set(facts.groupAddresses.map(({ address }) => address))
  const working = addresses.filter(({ address }) => !failed.has(address))
  const groupCertificates = await certificatesAt(admin, working)
  const relayGaps = await relayGapsOf(inquiry, working, nodes)
  return await withConsumers(inquiry, { ...facts, groupCertificates, relayGaps }, backlogs)
}

/**
 * What one replica knows of its broker group; a leader knows most. It needs no name server, and
 * waits for no other replica.
 */
export async function examineAt(admin: Admin, address: string): Promise<ClusterFacts> {
  const inquiry = new Inquiry(admin)
  const sample = await firstSample(inquiry, address)
  const broker = answerOf(sample.config)?.brokerName ?? address
  const own = withReportedLeaders([nodeOf({ broker, id: NOT_LISTED, address }, sample)])
  const nodes = await Promise.all(own.map((node) => withLeadersView(inquiry, node, own)))
  const others = { nameServers: [], known: new Map(), expected: [], groups: [], deadLetters: [] }
  return { ...others, nodes, lookMs: 0 }
}

/** Ends when the second sample is due. */
async function firstRound(inquiry: Inquiry, scope: Scope, depth: Depth) {
  const { admin } = inquiry
  const samples = new Map<string, Promise<Sample>>()
  const backlogs = new Map<string, Waiting>()
  const sampleOf = async (location: ReplicaLocation): Promise<Sample> => {
    const sample = await firstSample(inquiry, location.address)
    const node = nodeOf(location, sample)
    if (depth === 'everything' && withReportedLeaders([node]).some(leads)) {
      backlogs.set(node.address, (await backlogsOf(inquiry, [node])).waiting)
    }
    if (depth !== 'preconditions' && responds(node)) await pause()
    return sample
  }
  const sampleAll = (brokers: readonly Broker[], known: KnownBrokers): Promise<NodeFacts[]> => {
    const locations = withKnown(locationsOf(brokers), known)
      .filter(({ address }) => scope.addresses?.includes(address) ?? true)
      .filter(({ broker }) => isIn(scope, broker))
    return Promise.all(
      locations.map(async (location) => {
        const sample = samples.get(location.address) ?? sampleOf(location)
        samples.set(location.address, sample)
        return nodeOf(location, await sample)
      }),
    )
  }
  // The replicas are asked while a silent name server is still awaited.
  const headStart = Promise.all([
    admin.invokePromptNameServers({ code: RequestCode.GET_BROKER_CLUSTER_INFO }),
    promptlyKnownBrokers(admin, scope.clusterName),
  ]).then(([tables, known]) =>
    sampleAll(
      tables.flatMap(({ body }) => brokersIn(body, scope)),
      known,
    ),
  )
  if (scope.addresses !== undefined)
    return { nameServers: [], known: new Map(), asked: await headStart, backlogs }
  const complete = Promise.all([
    queryNameServers(admin, scope),
    knownBrokers(admin, scope.clusterName),
  ]).then(async ([nameServers, known]) => {
    const listed = nameServers.flatMap(({ brokers }) => brokers ?? [])
    return { nameServers, known, asked: await sampleAll(listed, known), backlogs }
  })
  const [round] = await Promise.all([complete, headStart])
  return round
}

function isIn({ brokerNames }: Scope, broker: string): boolean {
  return brokerNames?.includes(broker) ?? true
}

function brokersIn(body: Buffer, { clusterName }: Scope): Broker[] {
  return readBrokers(body).filter(({ cluster }) => cluster === (clusterName ?? cluster))
}

async function withConsumers(
  inquiry: Inquiry,
  facts: ClusterFacts,
  before: ReadonlyMap<string, Waiting>,
): Promise<ClusterFacts> {
  const leaders = facts.nodes.filter(leads)
  const backlogs = await backlogsOf(inquiry, leaders, true)
  const groups = await consumerGroupFacts(inquiry, leaders, before, backlogs.waiting)
  let metadata = await metadataOf(inquiry, leaders)
  if (findDifferences({ metadata }).length > 0) {
    // A command may just be on its way from one broker group to the next.
    await pause()
    metadata = await metadataOf(inquiry, leaders)
  }
  const quotas = await quotaReportsOf(inquiry.admin, facts.nodes.filter(responds), 0)
  for (const address of quotas.unsupported) inquiry.skip('quotas', address)
  for (const address of quotas.unreachable) {
    inquiry.unchecked.push({
      subject: 'quotas',
      address,
      reason: 'the request failed',
      isFailure: true,
    })
  }
  return await withUnreportedBacklogs(inquiry, {
    ...facts,
    metadata,
    throttled: usagesOf(quotas).filter((one) => one.throttling),
    oldKeys: await oldKeysOf(inquiry, facts),
    ...(await transactionFacts(inquiry, leaders)),
    groups,
    mixed: await mixedSubscriptionsOf(inquiry, leaders),
    ...(await accountingFacts(inquiry, backlogs)),
    deadLetters: await deadLettersOf(inquiry, backlogs),
  })
}

function pause(): Promise<void> {
  return sleep(SAMPLE_INTERVAL_MS)
}

async function mixedSubscriptionsOf(
  inquiry: Inquiry,
  leaders: readonly NodeFacts[],
): Promise<Map<string, SubscriptionVariant[]>> {
  const addresses = new Map<string, string>()
  for (const [{ address }, groups] of reportsOf(leaders, 'mixedSubscriptionGroups')) {
    for (const group of groups) addresses.set(group, address)
  }
  const found = await inParallel(
    [...addresses],
    MAX_CONCURRENT_REQUESTS,
    async ([group, address]) => {
      const connections = await inquiry.ask('subscriptions', address, (admin) =>
        consumerGroupConnections(admin, [address], group),
      )
      return [group, answerOf(connections)?.mixedSubscriptions ?? []] as const
    },
  )
  return new Map(found.filter(([, variants]) => variants.length > 0))
}

async function queryNameServers(admin: Admin, scope: Scope): Promise<ClusterFacts['nameServers']> {
  const question = { code: RequestCode.GET_BROKER_CLUSTER_INFO, ext: { withLimits: 'true' } }
  const responses = await admin.invokeEachNameServer(question)
  return inParallel(responses, MAX_CONCURRENT_REQUESTS, async ({ address, response }) => {
    return {
      address,
      certificateEndsAtMs: response && (await admin.certificateEndsAtMs(address)),
      limits: response?.ext.limits,
      brokers: response && brokersIn(response.body, scope),
    }
  })
}

/** Each address once, with the broker id from the first name server that lists it. */
function locationsOf(brokers: readonly Broker[]): ReplicaLocation[] {
  const places = new Map<string, ReplicaLocation>()
  for (const { name, addresses } of brokers) {
    for (const [id, address] of addresses) {
      if (!places.has(address)) places.set(address, { broker: name, id, address })
    }
  }
  // In a split brain, a replica may have lost its broker id to another one.
  for (const { name: broker, replicas = [] } of brokers) {
    for (const [address, { selfId, siteName, groupId, fenced }] of replicas) {
      const place = places.get(address) ?? { broker, id: NOT_LISTED, address }
      if (!fenced) places.set(address, { ...place, selfId, siteName, groupId })
    }
  }
  return [...places.values()]
}

/**
 * Adds previously registered replicas: an isolated replica has no leader, so no name server lists
 * it.
 */
function withKnown(listed: readonly ReplicaLocation[], known: KnownBrokers): ReplicaLocation[] {
  const places = new Map(listed.map((place) => [place.address, place]))
  for (const [broker, { members, sites }] of known) {
    for (const [address, selfId] of Object.entries(members)) {
      const place = places.get(address) ?? { broker, id: NOT_LISTED, address }
      if (place.broker === broker)
        places.set(address, { siteName: sites?.[address], ...place, selfId })
    }
  }
  return [...places.values()]
}

/** The largest first. */
async function deadLettersOf(
  inquiry: Inquiry,
  { deadLetters, ordered, withoutSummaries }: Backlogs,
): Promise<ClusterFacts['deadLetters']> {
  const counts = new Map(deadLetters)
  const all = withoutSummaries.length === 0 ? [] : await allTopics(inquiry.admin)
  const topics = all.filter(isDlqTopic).slice(0, MAX_DEAD_LETTER_TOPICS)
  await inParallel(topics, MAX_CONCURRENT_REQUESTS, async (topic) => {
    const group = groupOfRetryOrDlqTopic(topic) ?? topic
    for (const { address } of withoutSummaries) {
      const messages = await messagesOf(inquiry, address, topic)
      if (messages > 0) counts.set(group, (counts.get(group) ?? 0) + messages)
    }
  })
  return Array.from(counts, ([group, messages]) => ({
    group,
    messages,
    isOrdered: ordered.has(group),
  })).sort((left, right) => right.messages - left.messages || compare(left.group, right.group))
}

async function messagesOf(inquiry: Inquiry, address: string, topic: string): Promise<number> {
  const question = {
    code: RequestCode.GET_TOPIC_STATS_INFO,
    ext: { topic },
    accept: [ResponseCode.TOPIC_NOT_EXIST],
  }
  const response = answerOf(
    await inquiry.ask('dead letters', address, (admin) => admin.invokeBroker(address, question)),
  )
  if (response?.code !== ResponseCode.SUCCESS) return 0
  return queueEntries(response.body, 'offsetTable').reduce((sum, [, value]) => {
    const { minOffset, maxOffset } = asJsonObject(value, 'a queue')
    return sum + Number(maxOffset) - Number(minOffset)
  }, 0)
}
