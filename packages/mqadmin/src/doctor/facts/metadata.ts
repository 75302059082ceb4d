/**
 * Reads the tables that each broker group keeps for itself, so that `doctor` can compare them, and
 * finds the backlogs that only such a comparison shows. Invariant: a table that cannot be read is
 * undefined, and never taken for an empty one.
 */

import { parseJsonBody, RequestCode, retryTopicOf } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { answerOf } from '../../client/fact.ts'
import { inParallel } from '../../client/parallel.ts'
import { objectsIn, permissionsAt } from '../../queries/access-tables.ts'
import { accountsOf } from '../../queries/accounting.ts'
import type { Account } from '../../queries/consumer-groups.ts'
import { compare } from '../../queries/queries.ts'
import { groupsOfAllTopics } from '../../queries/topic-consumer-groups.ts'
import { consumerGroupsAt, topicsAt } from '../../scaling/tables.ts'
import { userQuotasAt } from '../../scaling/user-quotas.ts'
import { consumerCountOf } from './consumer-lag.ts'
import type { ClusterFacts, Fields, Metadata, NodeFacts } from './facts.ts'
import { configOf } from './group-state.ts'
import type { Inquiry } from './inquiry.ts'

const MAX_CONCURRENT_REQUESTS = 16
/** Only this many consumer groups are searched for unreported backlogs. */
const MAX_GROUPS = 200

/** One list for each cluster with several broker groups. */
export async function metadataOf(
  inquiry: Inquiry,
  leaders: readonly NodeFacts[],
): Promise<Metadata[][]> {
  const brokers = leaders.flatMap((node) => {
    const { broker: name, address } = node
    const config = configOf(node)
    const cluster = config?.brokerClusterName
    if (config === undefined || cluster === undefined) return []
    return { name, cluster, address, config, addresses: new Map([[0, address]]) }
  })
  const compared = brokers.filter((one) => {
    return brokers.some(({ cluster, name }) => cluster === one.cluster && name !== one.name)
  })
  compared.sort((left, right) => compare(left.name, right.name))
  const all = await inParallel(compared, MAX_CONCURRENT_REQUESTS, async (broker) => {
    const { address, config } = broker
    const read = async <Table>(
      name: string,
      query: (admin: Admin, address: string) => Promise<Table>,
    ) => answerOf(await inquiry.askIfAllowed(`differences of ${name}`, address, query))
    const hasUsers = config.authenticationEnabled === 'true'
    return {
      ...broker,
      topics: await read('topics', (admin) => topicsAt(admin, address, brokers)),
      groups: await read('consumer groups', consumerGroupsAt),
      readers: await read('consumer groups', groupsOfAllTopics),
      users: hasUsers ? await read('users', usersWithDigests) : undefined,
      acls: hasUsers ? await read('ACLs', aclEntriesAt) : undefined,
      quotas: hasUsers ? await read('quotas', userQuotasAt) : undefined,
    }
  })
  return [...Map.groupBy(all, ({ cluster }) => cluster).values()]
}

/** Those whose name contains `filter`. */
export async function usersWithDigests(
  admin: Admin,
  address: string,
  filter = '',
): Promise<Map<string, Fields>> {
  const request = {
    code: RequestCode.AUTH_LIST_USER,
    ext: { withDigest: true, ...(filter && { filter }) },
  }
  const { body } = await admin.invokeBroker(address, request)
  const users = body.length === 0 ? [] : objectsIn(parseJsonBody(body))
  return new Map(users.map((user) => [String(user.username), user]))
}

async function aclEntriesAt(admin: Admin, address: string): Promise<Map<string, Fields[]>> {
  const acls = new Map<string, Fields[]>()
  for (const { subject, policies } of await permissionsAt(admin, address)) {
    const all = objectsIn(policies).flatMap(({ policyType, entries }) => {
      return objectsIn(entries).map((entry) => ({ ...entry, policyType }))
    })
    acls.set(String(subject).replace(/^User:/, ''), all)
  }
  return acls
}

/** Without deleted consumer groups, whose offsets may remain. */
export function readersOf({ readers, groups }: Metadata, topic: string): readonly string[] {
  return readers?.get(topic)?.filter((group) => groups?.has(group)) ?? []
}

/** By consumer group, as `broker topic`: it consumes the topic, but that broker group is unaware. */
function unreportedIn(cluster: readonly Metadata[]): Map<string, Set<string>> {
  const found = new Map<string, Set<string>>()
  for (const own of cluster.filter(({ readers, groups }) => readers && groups)) {
    for (const topic of own.topics?.keys() ?? []) {
      const all = new Set(cluster.flatMap((one) => readersOf(one, topic)))
      for (const group of all.difference(new Set(readersOf(own, topic)))) {
        const places = found.getOrInsert(group, new Set())
        // A deletion on one broker group leaves its retry topic there.
        for (const name of [topic, retryTopicOf(group)]) places.add(`${own.name} ${name}`)
      }
    }
  }
  return found
}

/** Adds the messages on broker groups that have never served their consumer group. */
export async function withUnreportedBacklogs(
  inquiry: Inquiry,
  facts: ClusterFacts,
): Promise<ClusterFacts> {
  const [accounts, groups] = [[...(facts.accounts ?? [])], [...facts.groups]]
  const suspects = (facts.metadata ?? []).flatMap((cluster) => {
    return Array.from(unreportedIn(cluster), ([group, places]) => ({ cluster, group, places }))
  })
  await inParallel(suspects.slice(0, MAX_GROUPS), MAX_CONCURRENT_REQUESTS, async (suspect) => {
    const { cluster, group, places } = suspect
    const addresses = cluster.map(({ address }) => address)
    const found = await inquiry.askIfAllowed('missed messages', addresses.join(', '), (admin) =>
      accountsOf(admin, cluster, group),
    )
    for (const account of answerOf(found) ?? []) {
      const { broker, topic, waiting } = account
      if (!account.isSubscribed || !places.has(`${broker} ${topic}`)) continue
      const isSame = (one: { group: string; broker: string }): boolean =>
        one.group === group && one.broker === broker
      const members = await consumerCountOf(inquiry, addresses, group)
      if (members.kind !== 'answered') continue
      const isKnown = accounts.some((one) => isSame(one) && one.topic === topic)
      if (!isKnown) accounts.push({ ...account, group, consumers: members.value })
      if (waiting === 0) continue
      // One finding is enough for a consumer group on a broker group, so the older backlog stays.
      const own = {
        broker,
        group,
        waiting,
        waitingLater: waiting,
        oldestMs: ageOf(account),
        members,
      }
      const at = groups.findIndex(isSame)
      if (at < 0) groups.push(own)
      else if ((own.oldestMs ?? 0) > (groups[at]?.oldestMs ?? 0))
        groups[at] = { ...groups[at], ...own }
    }
  })
  return { ...facts, accounts, groups }
}

/** 0.7.0 reports only the expiry. */
function ageOf({ oldestMs, expiry }: Account): number | undefined {
  return oldestMs ?? (expiry && expiry.retentionMs - expiry.leftMs)
}
