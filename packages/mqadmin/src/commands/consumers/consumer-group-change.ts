/** updateSubGroup and resetOffsetByTime: change consumer groups. */

import { isDeepStrictEqual } from 'node:util'
import {
  defaultSubscriptionGroupConfig,
  inheritedAttributes,
  jsonBody,
  MESSAGE_MODEL,
  NEW_GROUP_FIELD,
  parseLenientJson,
  RequestCode,
  ResponseCode,
  type SubscriptionGroupConfig,
  storedGroupIn,
} from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { changeBrokers, changeEach } from '../../client/change.ts'
import { type AdminCommand, count, ON_BROKERS, OPTION, trueOrFalse } from '../../client/command.ts'
import { UsageError } from '../../client/errors.ts'
import {
  PRECONDITION_OPTIONS,
  type Precondition,
  preconditionFields,
  requireCreated,
  targetsUnder,
} from '../../client/precondition.ts'
import { parseTime } from '../../client/time.ts'
import { columns } from '../../client/view.ts'
import { skippedIn, skippedView } from '../../queries/accounting.ts'
import { warningLines } from '../../queries/acl-view.ts'
import { settingsSection } from '../../queries/consumer-groups.ts'
import { clusterBrokers, leaderOf, leadersOf, routeOf } from '../../queries/queries.ts'
import { queueEntries } from '../../queries/queue-keys.ts'
import { DROP_RETRIES, retriesAfterReset } from './reset-retries.ts'

/** With the default delays, they take less than a minute. */
const FEW_RETRIES = 4

interface GroupOptions extends Precondition {
  readonly groupName: string
  readonly brokerAddr?: string
  readonly clusterName?: string
  readonly consumeEnable?: boolean
  readonly consumeFromMinEnable?: boolean
  readonly consumeBroadcastEnable?: boolean
  readonly consumeMessageOrderly?: boolean
  readonly retryQueueNums?: number
  readonly retryMaxTimes?: number
  readonly brokerId?: number
  readonly whichBrokerWhenConsumeSlowly?: number
  readonly notifyConsumerIdsChanged?: boolean
  readonly groupRetryPolicy?: SubscriptionGroupConfig['groupRetryPolicy']
  readonly attributes?: Readonly<Record<string, string>>
}

export const updateSubGroup: AdminCommand<GroupOptions> = {
  name: 'updateSubGroup',
  summary: 'Create or update a consumer group. Settings without an option are unchanged.',
  options: [
    OPTION.group,
    ...ON_BROKERS,
    flag('-s, --consumeEnable <flag>', 'false: the consumer group receives no messages'),
    flag('-m, --consumeFromMinEnable <flag>', 'a new consumer group starts at the first message'),
    flag('-d, --consumeBroadcastEnable <flag>', 'allow broadcast consumption'),
    flag('-o, --consumeMessageOrderly <flag>', 'deliver the messages of a queue in order (FIFO)'),
    number('-q, --retryQueueNums <count>', 'queues of the retry topic'),
    {
      flags: '-r, --retryMaxTimes <count>',
      description: 'retries before a message goes to the dead-letter queue; -1: unlimited',
      parse: count(-1),
    },
    number('-i, --brokerId <id>', 'consume from this broker id'),
    number(
      '-w, --whichBrokerWhenConsumeSlowly <id>',
      'consume from this broker id when far behind',
    ),
    flag(
      '-a, --notifyConsumerIdsChanged <flag>',
      'notify consumers to rebalance when one joins or leaves',
    ),
    {
      flags: '-p, --groupRetryPolicy <json>',
      description: '{"type":"EXPONENTIAL",…} or {"type":"CUSTOMIZED",…}',
      parse: retryPolicy,
    },
    { flags: '--attributes <changes>', description: '+name=value,-name', parse: attributeChanges },
    ...PRECONDITION_OPTIONS,
  ],
  example: 'updateSubGroup -c RaftCluster -g my_group -r 16',
  async run(admin, options, progress) {
    const written: Record<string, SubscriptionGroupConfig> = {}
    const { groupName } = options
    const name = `the consumer group ${groupName}`
    const all = await Promise.all(
      (await leadersOf(admin, options)).map(async (address) => {
        return { address, current: await storedConfig(admin, address, groupName) }
      }),
    )
    const defaults = defaultSubscriptionGroupConfig(groupName)
    const found = await targetsUnder(options, name, all, (current) =>
      isDeepStrictEqual(
        { ...current, attributes: options.attributes ?? {} },
        changed(defaults, options),
      ),
    )
    // A broker group that lacks the consumer group gets the settings of the others.
    const template = found.find(({ current }) => current)?.current ?? defaults
    const targets = found.map(({ address }) => address)
    const responses = await changeEach(targets, (address, at) => {
      const { current } = found[at]!
      written[address] = {
        ...changed(current ?? template, options),
        ...(!current && {
          attributes: inheritedAttributes(template.attributes, options.attributes),
        }),
      }
      return admin.invokeBroker(address, {
        code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
        ext: preconditionFields(options),
        body: jsonBody(written[address]),
      })
    })
    requireCreated(name, responses)
    progress?.write(warningLines(Object.values(written).flatMap((one) => warningsOf(one, options))))
    return {
      json: written,
      sections: Object.entries(written).map(([address, config]) =>
        settingsSection(address, config),
      ),
    }
  },
}

/** Remoting's broadcasting never retries, so those who come from there do not expect a blocked queue. */
function warningsOf({ retryMaxTimes }: SubscriptionGroupConfig, options: GroupOptions): string[] {
  const isSet = options.attributes?.[`+${MESSAGE_MODEL}`] === 'broadcasting'
  const isLow = retryMaxTimes >= 0 && retryMaxTimes <= FEW_RETRIES
  if (!isSet || isLow || options.retryMaxTimes !== undefined) return []
  return [
    `a broadcast that fails blocks its queue for that consumer during ${retryMaxTimes < 0 ? 'unlimited' : retryMaxTimes} retries, which can take hours. Repeat this command with -r 2 to drop it sooner`,
  ]
}

function flag(flags: string, description: string) {
  return { flags, description: `${description} (true|false)`, parse: trueOrFalse }
}

function number(flags: string, description: string) {
  return { flags, description, parse: count(0) }
}

/** Keys keep their + or - prefix, as brokers expect. */
function attributeChanges(text: string): Readonly<Record<string, string>> {
  const changes = text.split(',').map((part): [string, string] => {
    const [, name, value] = /^(\+[^=]+)=(.+)$/.exec(part.trim()) ?? []
    if (name !== undefined && value !== undefined) return [name, value]
    if (/^-[^=]+$/.test(part.trim())) return [part.trim(), '']
    throw new UsageError(`an attribute is changed by +name=value or -name, not by '${part}'`)
  })
  return Object.fromEntries(changes)
}

function retryPolicy(text: string): unknown {
  let policy: unknown
  try {
    policy = parseLenientJson(text)
  } catch {
    throw new UsageError(`'${text}' is not valid JSON`)
  }
  const type = (policy as { type?: unknown } | null)?.type
  if (type === 'EXPONENTIAL' || type === 'CUSTOMIZED') return policy
  throw new UsageError('the type in the JSON must be EXPONENTIAL or CUSTOMIZED')
}

/** The consumer group's settings on the broker, or RocketMQ's defaults if it does not exist. */
export async function currentConfig(
  admin: Admin,
  address: string,
  group: string,
): Promise<SubscriptionGroupConfig> {
  return (await storedConfig(admin, address, group)) ?? defaultSubscriptionGroupConfig(group)
}

async function storedConfig(
  admin: Admin,
  address: string,
  group: string,
): Promise<SubscriptionGroupConfig | undefined> {
  const response = await admin.invokeBroker(address, {
    code: RequestCode.GET_SUBSCRIPTIONGROUP_CONFIG,
    ext: { group },
    accept: [ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST, ResponseCode.REQUEST_CODE_NOT_SUPPORTED],
  })
  return storedGroupIn(response, group)
}

function changed(config: SubscriptionGroupConfig, options: GroupOptions): SubscriptionGroupConfig {
  return {
    ...config,
    groupName: options.groupName,
    consumeEnable: options.consumeEnable ?? config.consumeEnable,
    consumeFromMinEnable: options.consumeFromMinEnable ?? config.consumeFromMinEnable,
    consumeBroadcastEnable: options.consumeBroadcastEnable ?? config.consumeBroadcastEnable,
    consumeMessageOrderly: options.consumeMessageOrderly ?? config.consumeMessageOrderly,
    retryQueueNums: options.retryQueueNums ?? config.retryQueueNums,
    retryMaxTimes: options.retryMaxTimes ?? config.retryMaxTimes,
    brokerId: options.brokerId ?? config.brokerId,
    whichBrokerWhenConsumeSlowly:
      options.whichBrokerWhenConsumeSlowly ?? config.whichBrokerWhenConsumeSlowly,
    notifyConsumerIdsChangedEnable:
      options.notifyConsumerIdsChanged ?? config.notifyConsumerIdsChangedEnable,
    groupRetryPolicy: options.groupRetryPolicy ?? config.groupRetryPolicy,
    // The broker keeps the attributes that are not listed.
    attributes: options.attributes ?? {},
  }
}

interface ResetOptions {
  readonly group: string
  readonly topic: string
  readonly timestamp: number
  readonly broker?: string
  readonly cluster?: string
  readonly queue?: number
  readonly offset?: number
  readonly dropRetries?: boolean
  readonly mustExist?: boolean
}

/** As an offset or queue id it means that none is given, as a timestamp the end of the queue. */
const NONE = -1

export const resetOffsetByTime: AdminCommand<ResetOptions> = {
  name: 'resetOffsetByTime',
  summary: 'Reset the offsets of a consumer group to a point in time, to replay or skip messages.',
  options: [
    { flags: '-g, --group <group>', description: 'consumer group name', required: true },
    OPTION.topic,
    {
      flags: '-s, --timestamp <time>',
      description: 'now (skips the backlog), milliseconds since 1970, or yyyy-MM-dd#HH:mm:ss:SSS',
      required: true,
      parse: (text) => (text === 'now' || text === String(NONE) ? NONE : parseTime(text)),
    },
    { flags: '-b, --broker <address>', description: 'only on this broker, host:port' },
    { flags: '-c, --cluster <cluster>', description: 'on the brokers of this cluster' },
    number('-q, --queue <id>', 'only this queue'),
    number('-o, --offset <offset>', 'to this offset of the queue, instead of the time'),
    DROP_RETRIES,
    { flags: '--mustExist', description: 'fail instead of creating a missing consumer group' },
    { flags: '-f, --force <flag>', description: 'has no effect', parse: trueOrFalse },
  ],
  example: 'resetOffsetByTime -g my_group -t TopicTest -s now',
  async run(admin, options) {
    const { group, topic, timestamp, broker, cluster, queue, offset, dropRetries = false } = options
    if (offset !== undefined && queue === undefined) {
      throw new UsageError('-o needs -q: an offset belongs to one queue')
    }
    if (dropRetries && queue !== undefined) {
      throw new UsageError('--dropRetries excludes -q: retries belong to no queue')
    }
    const brokers =
      cluster === undefined
        ? (await routeOf(admin, topic)).brokers
        : await clusterBrokers(admin, cluster)
    const ext = {
      group,
      topic,
      timestamp,
      isForce: true,
      queueId: queue ?? NONE,
      offset: offset ?? NONE,
      ...(dropRetries && { dropRetries }),
      ...(!options.mustExist && { createGroup: true }),
    }
    const queues = []
    const remarks = new Set<string>()
    const targets = broker === undefined ? brokers.map(leaderOf) : [broker]
    const request = { code: RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, ext }
    const responses = await changeBrokers(admin, targets, request)
    for (const response of responses) {
      if (response.remark) remarks.add(response.remark)
      if (response.ext[NEW_GROUP_FIELD]) remarks.add(`created ${group} with default settings`)
      for (const [{ brokerName, queueId }, to] of queueEntries(response.body, 'offsetTable')) {
        queues.push({ broker: brokerName, queueId, offset: Number(to) })
      }
    }
    const retries = retriesAfterReset({ group, topic, dropRetries }, targets, responses)
    const skipped = skippedView([skippedIn(group, responses)], topic, retries.warnings)
    return {
      json: {
        group,
        topic,
        queues,
        ...retries.json,
        ...skipped.json,
        ...(remarks.size > 0 && { notes: [...remarks] }),
      },
      sections: [
        {
          kind: 'table',
          columns: columns('Broker', '>Queue', '>New offset'),
          rows: queues.map((moved) => [moved.broker, moved.queueId, moved.offset]),
          empty: 'no offset was reset',
        },
        ...skipped.sections,
        ...Array.from(remarks, (remark) => ({ kind: 'text', text: `note: ${remark}` }) as const),
      ],
      exitCode: retries.exitCode,
    }
  },
}
