/** updateTopic and deleteTopic: change topics. */

import { isDeepStrictEqual } from 'node:util'
import { pushAll } from '@ringledger/base'
import {
  NEW_TOPIC,
  RequestCode,
  ResponseCode,
  type TopicSettings,
  TopicSysFlag,
} from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import {
  changeBrokers,
  changeEach,
  changeInSteps,
  changeNameServers,
  changeNameServersInTurn,
} from '../../client/change.ts'
import {
  type AdminCommand,
  count,
  ON_BROKERS,
  OPTION,
  oneOf,
  trueOrFalse,
} from '../../client/command.ts'
import {
  PRECONDITION_OPTIONS,
  type Precondition,
  requireCreated,
  type Target,
  targetsUnder,
} from '../../client/precondition.ts'
import { columns } from '../../client/view.ts'
import { countsByGroup, skippedView } from '../../queries/accounting.ts'
import {
  announceLosses,
  attributeWarnings,
  deletionWarnings,
  LOSS_OPTIONS,
  type LossOptions,
} from '../../queries/loss-warning.ts'
import { pendingOf, pendingSections } from '../../queries/pending-messages.ts'
import { clusterBrokers, leaderOf, leadersOf } from '../../queries/queries.ts'
import { ORDER_NAMESPACE } from '../../queries/server-settings.ts'
import {
  putTopicSettings,
  strandingWarnings,
  topicSettingsAt,
  warningSections,
} from '../../queries/topic-settings.ts'
import { topicStatsAt } from '../../queries/topic-stats.ts'

interface UpdateOptions extends LossOptions, Precondition {
  readonly topic: string
  readonly brokerAddr?: string
  readonly clusterName?: string
  readonly readQueueNums?: number
  readonly writeQueueNums?: number
  readonly perm?: string
  readonly order?: boolean
  readonly unit?: boolean
  readonly hasUnitSub?: boolean
  readonly attributes?: string
}

export const updateTopic: AdminCommand<UpdateOptions> = {
  name: 'updateTopic',
  summary: 'Create or update a topic. Settings without an option are unchanged.',
  options: [
    OPTION.topic,
    ...ON_BROKERS,
    {
      flags: '-r, --readQueueNums <count>',
      description: 'number of read queues (new topic: 8)',
      parse: count(1),
    },
    {
      flags: '-w, --writeQueueNums <count>',
      description: 'number of write queues (new topic: 8)',
      parse: count(0),
    },
    {
      flags: '-p, --perm <permission>',
      description: '2 write, 4 read, 6 both (new topic: 6)',
      parse: oneOf('2', '4', '6'),
    },
    {
      flags: '-o, --order <flag>',
      description: 'true: mark it as an ordered topic',
      parse: trueOrFalse,
    },
    { flags: '-u, --unit <flag>', description: 'true: unit topic', parse: trueOrFalse },
    {
      flags: '-s, --hasUnitSub <flag>',
      description: 'true: unit subscription',
      parse: trueOrFalse,
    },
    { flags: '-a, --attributes <changes>', description: '+name=value,-name' },
    ...PRECONDITION_OPTIONS,
    ...LOSS_OPTIONS,
  ],
  example: 'updateTopic -c RaftCluster -t TopicTest -r 8 -w 8',
  async run(admin, options, progress) {
    const { topic, attributes = '' } = options
    const found = await targetsOf(admin, options)
    const targets = found.map(({ address }) => address)
    const losses = await attributeWarnings(admin, targets, { topic, attributes }, options)
    const preview = announceLosses(losses, options, progress)
    if (preview !== undefined) return preview
    const current = found.map((one) => one.current)
    // A broker group that lacks the topic gets the settings of the others.
    const template = current.find((settings) => settings !== undefined) ?? NEW_TOPIC
    const written = new Map<string, TopicSettings>()
    // The console shows no progress.
    const warnings = progress === undefined ? losses : []
    const responses = await changeEach(targets, async (address, at) => {
      const settings = changed(current[at] ?? template, options)
      pushAll(warnings, await strandingWarnings(admin, address, topic, current[at], settings))
      written.set(address, settings)
      return await putTopicSettings(admin, address, topic, settings, attributes, options)
    })
    const orderConf = await changeInSteps((done) => {
      done(`updated ${topic} on ${targets.join(', ')}`)
      return updateOrderList(admin, options, written)
    })
    requireCreated(`the topic ${topic}`, responses)
    const [settings = changed(template, options)] = written.values()
    return {
      json: { topic, ...settings, attributes, brokers: targets, orderConf, warnings },
      sections: [
        {
          kind: 'table',
          columns: columns('Topic', 'Broker address', '>Read', '>Write', '>Permission'),
          rows: Array.from(written, ([address, own]) => {
            return [topic, address, own.readQueueNums, own.writeQueueNums, String(own.perm)]
          }),
          empty: 'the cluster has no broker',
        },
        ...warningSections(warnings),
      ],
    }
  },
}

async function targetsOf(
  admin: Admin,
  options: UpdateOptions,
): Promise<readonly Target<TopicSettings>[]> {
  const { topic } = options
  const all = await Promise.all(
    (await leadersOf(admin, options)).map(async (address) => {
      return { address, current: await topicSettingsAt(admin, address, topic) }
    }),
  )
  // More queues would change the order of a topic that is in use.
  return await targetsUnder(options, `the topic ${topic}`, all, async (current, address) => {
    if (!isDeepStrictEqual(current, changed(NEW_TOPIC, options))) return false
    const { queues } = await topicStatsAt(admin, address, topic)
    return queues.every(({ maxOffset }) => maxOffset === 0)
  })
}

function changed(settings: TopicSettings, options: UpdateOptions): TopicSettings {
  const withFlag = (flags: number, bit: number, isSet: boolean | undefined): number => {
    if (isSet === undefined) return flags
    return isSet ? flags | bit : flags & ~bit
  }
  const flags = withFlag(settings.topicSysFlag, TopicSysFlag.UNIT, options.unit)
  return {
    ...settings,
    readQueueNums: options.readQueueNums ?? settings.readQueueNums,
    writeQueueNums: options.writeQueueNums ?? settings.writeQueueNums,
    perm: Number(options.perm ?? settings.perm),
    topicSysFlag: withFlag(flags, TopicSysFlag.UNIT_SUBSCRIPTION, options.hasUnitSub),
    order: options.order ?? settings.order,
  }
}

/**
 * Producers of an ordered topic take their queues from this list of the name servers. Resolves with
 * the list, if it was written.
 */
async function updateOrderList(
  admin: Admin,
  { topic, order, writeQueueNums, clusterName }: UpdateOptions,
  written: ReadonlyMap<string, TopicSettings>,
): Promise<string | undefined> {
  const isOrdered = written.values().some((settings) => settings.order)
  if (order !== true && !(isOrdered && writeQueueNums !== undefined)) return undefined
  const ext = { namespace: ORDER_NAMESPACE, key: topic }
  const question = { code: RequestCode.GET_KV_CONFIG, ext, accept: [ResponseCode.QUERY_NOT_FOUND] }
  const isWhole = order === true && clusterName !== undefined
  const before = isWhole ? '' : ((await admin.invokeNameServer(question)).ext.value ?? '')
  const entries = new Map(
    before
      .split(';')
      .filter(Boolean)
      .map((entry) => [entry.split(':')[0], entry]),
  )
  for (const { name, addresses } of await clusterBrokers(admin, clusterName)) {
    const settings = [...addresses.values()].map((one) => written.get(one)).find(Boolean)
    if (settings === undefined || (order !== true && !entries.has(name))) continue
    entries.set(name, `${name}:${settings.writeQueueNums}`)
  }
  const value = [...entries.values()].join(';')
  // Also if it is unchanged, because another name server may have missed it.
  if (value === '') return undefined
  await changeNameServers(admin, { code: RequestCode.PUT_KV_CONFIG, ext: { ...ext, value } })
  return value
}

export const deleteTopic: AdminCommand<{ topic: string; clusterName: string } & LossOptions> = {
  name: 'deleteTopic',
  summary:
    'Delete a topic with its messages and history. Only remoting push consumers can still get its retries and dead letters.',
  options: [
    OPTION.topic,
    { flags: '-c, --clusterName <cluster>', description: 'from this cluster', required: true },
    ...LOSS_OPTIONS,
  ],
  example: 'deleteTopic -c RaftCluster -t TopicTest',
  async run(admin, options, progress) {
    const { topic, clusterName } = options
    const brokers = await clusterBrokers(admin, clusterName)
    const leaders = brokers.map(leaderOf)
    const { counts, uncounted } = await countsByGroup(
      admin,
      leaders,
      topic,
      ({ waiting = 0, stranded = 0 }) => waiting + stranded,
    )
    const skipped = skippedView(counts, topic, uncounted)
    const pending = await pendingOf(admin, brokers, topic)
    // The accounting includes retries, but knows nothing about a topic without a consumer group.
    const losses = skippedView(counts, topic, uncounted, 'this would skip').json.warnings ?? []
    if (counts.length === 0) pushAll(losses, await deletionWarnings(admin, leaders, topic, options))
    for (const section of pendingSections(
      'pending messages that would lose their topic',
      pending,
    )) {
      if (section.kind === 'text') losses.push(section.text)
    }
    const preview = announceLosses(losses, options, progress, { skipped: counts, uncounted })
    if (preview !== undefined) return preview
    await changeBrokers(admin, leaders, {
      code: RequestCode.DELETE_TOPIC_IN_BROKER,
      ext: { topic },
    })
    await changeInSteps(async (done) => {
      done(`deleted ${topic} on ${leaders.join(', ')}`)
      await deleteRoutes(admin, clusterName, [topic])
    })
    const text = `deleted the topic ${topic} from ${clusterName} (${leaders.join(', ')})`
    return {
      json: { topic, cluster: clusterName, brokers: leaders, ...skipped.json, pending },
      sections: [
        { kind: 'text', text },
        ...skipped.sections,
        ...pendingSections('pending messages that have lost their topic', pending),
      ],
    }
  },
}

/** For topics that the brokers have deleted. */
export function deleteRoutes(
  admin: Admin,
  clusterName: string,
  topics: readonly string[],
): Promise<void> {
  const requests = topics.flatMap((topic) => [
    { code: RequestCode.DELETE_TOPIC_IN_NAMESRV, ext: { topic, clusterName } },
    { code: RequestCode.DELETE_KV_CONFIG, ext: { namespace: ORDER_NAMESPACE, key: topic } },
  ])
  return changeNameServersInTurn(admin, requests)
}
