/** groupList and getConsumerConfig: print the consumer groups, and the settings of one. */
import {
  asJsonObject,
  type GroupRetryPolicy,
  groupOfRetryOrDlqTopic,
  isRetryTopic,
  isSystemGroup,
  NEW_GROUP_FIELD,
  parseJsonBody,
  RequestCode,
  ResponseCode,
  retryBackoffOf,
  SystemTopic,
} from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { type AdminCommand, OPTION } from '../../client/command.ts'
import { NotFoundError } from '../../client/errors.ts'
import { factOrDenial } from '../../client/fact.ts'
import { settingsSection } from '../../queries/consumer-groups.ts'
import { allTopics, clusterBrokers, compare, respondingAddress } from '../../queries/queries.ts'

export const groupList: AdminCommand = {
  name: 'groupList',
  summary: 'List the consumer groups, including those that never had a consumer.',
  options: [],
  example: 'groupList',
  async run(admin) {
    const groups = await allConsumerGroups(admin)
    const text = groups.join('\n') || 'there is no consumer group'
    return { json: groups, sections: [{ kind: 'text', text }] }
  },
}

/**
 * Sorted, without system consumer groups. If a broker denies this user its table, consumer groups
 * are derived from their retry topics, which their first consumers create.
 */
export async function allConsumerGroups(admin: Admin): Promise<string[]> {
  const topics = await allTopics(admin)
  const derived = topics.filter(isRetryTopic).map((topic) => groupOfRetryOrDlqTopic(topic) ?? topic)
  const names = new Set<string>()
  for (const broker of await clusterBrokers(admin)) {
    const address = respondingAddress(broker)
    if (address === undefined) continue
    for (const group of (await groupNamesAt(admin, address, ResponseCode.NO_PERMISSION)) ?? []) {
      if (!isSystemGroup(group)) names.add(group)
    }
  }
  const [groups, known] = [new Set([...names, ...derived]), new Set(topics)]
  // `%RETRY%group_topic` is a POP retry topic, unless a broker has a consumer group of that name.
  const isOfPops = (name: string): boolean =>
    [...name.matchAll(/_/g)].some(
      ({ index }) => groups.has(name.slice(0, index)) && known.has(name.slice(index + 1)),
    )
  for (const name of derived) if (!isOfPops(name)) names.add(name)
  return [...names].sort(compare)
}

/** Undefined if the broker lacks the request, or rejects it with one of these codes. */
async function groupNamesAt(
  admin: Admin,
  address: string,
  ...accept: number[]
): Promise<string[] | undefined> {
  const response = await admin.invokeBroker(address, {
    code: RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG,
    accept: [...accept, ResponseCode.REQUEST_CODE_NOT_SUPPORTED],
  })
  if (response.code !== ResponseCode.SUCCESS) return undefined
  const table = asJsonObject(parseJsonBody(response.body), 'the consumer groups')
  return Object.keys(asJsonObject(table.subscriptionGroupTable ?? {}, 'subscriptionGroupTable'))
}

/**
 * Apache's broker, which lacks this probe, creates a consumer group whose settings are queried.
 * @throws RejectedError if the user may not list its consumer groups, and so cannot rule that out
 */
async function wouldCreate(admin: Admin, address: string, group: string): Promise<boolean> {
  const request = {
    code: RequestCode.GET_MESSAGE_ACCOUNTING,
    ext: { consumerGroup: group, topicList: SystemTopic.SELF_TEST },
  }
  const probe = await factOrDenial(admin.invokeBroker(address, request))
  if (probe.kind === 'silent') throw probe.error
  return (
    probe.kind === 'unsupported' && (await groupNamesAt(admin, address))?.includes(group) === false
  )
}

export const getConsumerConfig: AdminCommand<{ groupName: string }> = {
  name: 'getConsumerConfig',
  summary: 'Show the settings of a consumer group on each broker.',
  options: [OPTION.group],
  example: 'getConsumerConfig -g my_group',
  async run(admin, { groupName }) {
    const found = []
    for (const broker of await clusterBrokers(admin)) {
      const address = respondingAddress(broker)
      if (address === undefined || (await wouldCreate(admin, address, groupName))) continue
      const response = await admin.invokeBroker(address, {
        code: RequestCode.GET_SUBSCRIPTIONGROUP_CONFIG,
        ext: { group: groupName },
        accept: [ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST],
      })
      if (response.code !== ResponseCode.SUCCESS || response.ext[NEW_GROUP_FIELD] === 'true')
        continue
      const config = asJsonObject(parseJsonBody(response.body), 'the consumer group')
      const backoff = retryBackoffOf(config.groupRetryPolicy as GroupRetryPolicy | undefined)
      found.push({ cluster: broker.cluster, broker: broker.name, config, backoff })
    }
    if (found.length === 0) {
      const hint = 'list them with: mqadmin groupList   create one with: mqadmin updateSubGroup'
      throw new NotFoundError(`no broker has the consumer group ${groupName}`, hint)
    }
    return {
      json: found,
      sections: found.map(({ cluster, broker, config }) =>
        settingsSection(`${cluster} ${broker}`, config),
      ),
    }
  },
}
