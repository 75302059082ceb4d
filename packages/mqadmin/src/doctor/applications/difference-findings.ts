/**
 * Findings about topics and consumer groups that differ between broker groups. Invariants: only
 * broker groups that accept sends to the same topic are compared, and no remedy shortens the time
 * for which messages are kept.
 */
import { shellWord } from '@ringledger/base'
import {
  defaultSubscriptionGroupConfig,
  HISTORY_RETENTION,
  isRequestMode,
  parseRetention,
} from '@ringledger/protocol'
import { numberText } from '../../client/text.ts'
import { isServed } from '../../scaling/copy-settings.ts'
import type { Attributes } from '../../scaling/user-quotas.ts'
import type { ClusterFacts, Fields, Finding, Metadata } from '../facts/facts.ts'
import { readersOf } from '../facts/metadata.ts'
import { accessDifferences, missingLimits } from './access-differences.ts'

/** Of each kind. The others appear once these are resolved. */
const MAX_FINDINGS = 20

/** Undefined: the default. */
type Value = string | undefined
type Settings = Readonly<Record<string, Value>>

/** The compared attributes of topics, each with the values that mean the same as none. */
const TOPIC_ATTRIBUTES: Readonly<Record<string, readonly string[]>> = {
  'message.type': ['UNSPECIFIED', 'NORMAL'],
  'store.once': ['false'],
  'lite.topic.expiration': ['-1', '0'],
  'retention.time': [],
  [HISTORY_RETENTION]: [],
}
/** `consumeEnable` is left to the finding about stranded messages. */
const GROUP_FLAGS: Readonly<Record<string, string>> = {
  consumeBroadcastEnable: '-d',
  consumeMessageOrderly: '-o',
  retryMaxTimes: '-r',
  groupRetryPolicy: '-p',
}
/** Where one value delivers more messages than another, the remedy takes the highest rank. */
const RANKS: Readonly<Record<string, (value: Value) => number>> = {
  'retention.time': (value) => parseRetention(value ?? '') ?? Number.MAX_VALUE,
  [HISTORY_RETENTION]: (value) => parseRetention(value ?? '') ?? 0,
  'lite.topic.expiration': (value) => Number(value ?? Number.MAX_VALUE),
  consumeBroadcastEnable: (value) => Number(value === undefined),
}
const GROUP_DEFAULTS: Fields = { ...defaultSubscriptionGroupConfig('') }

export function findDifferences({ metadata = [] }: Pick<ClusterFacts, 'metadata'>): Finding[] {
  const byKind = Map.groupBy(metadata.flatMap(differencesIn), ({ kind }) => kind)
  return [...byKind.values()].flatMap((findings) => {
    const last = findings[MAX_FINDINGS - 1]
    if (last === undefined || findings.length === MAX_FINDINGS) return findings
    const problem = `${last.problem} (and ${numberText(findings.length - MAX_FINDINGS)} more of this kind)`
    return [...findings.slice(0, MAX_FINDINGS - 1), { ...last, problem }]
  })
}

function differencesIn(cluster: readonly Metadata[]): Finding[] {
  const hostsOfTopics = new Map<string, Metadata[]>()
  const hostsOfGroups = new Map<string, Metadata[]>()
  for (const topic of new Set(cluster.flatMap(({ topics }) => [...(topics?.keys() ?? [])]))) {
    const hosts = cluster.filter(({ topics }) => {
      const config = topics?.get(topic)
      return config !== undefined && isServed(config)
    })
    if (hosts.length < 2) continue
    hostsOfTopics.set(topic, hosts)
    for (const group of hosts.flatMap((host) => readersOf(host, topic))) {
      hostsOfGroups.set(group, [...new Set([...(hostsOfGroups.get(group) ?? []), ...hosts])])
    }
  }
  return [
    ...accessDifferences(cluster, { Topic: hostsOfTopics, Group: hostsOfGroups }),
    ...[...hostsOfGroups].flatMap(([group, hosts]) => groupDifferences(group, hosts)),
    ...[...hostsOfTopics].flatMap(([topic, hosts]) => topicDifferences(topic, hosts)),
  ]
}

function topicDifferences(topic: string, hosts: readonly Metadata[]): Finding[] {
  const attributesAt = ({ topics }: Metadata): Attributes => attributesOf(topics?.get(topic))
  const settingsAt = (host: Metadata): Settings => {
    const entries = Object.entries(attributesAt(host))
    return Object.fromEntries(
      entries.filter(([key, value]) => TOPIC_ATTRIBUTES[key]?.includes(value) === false),
    )
  }
  const update = ({ address }: Metadata): string =>
    `mqadmin updateTopic -b ${shellWord(address)} -t ${shellWord(topic)} -a`
  const subject = `the topic ${topic}`
  const settings = deviationsOf(hosts, settingsAt)
    .filter(({ key, host }) => key !== HISTORY_RETENTION || host.config.objectStoreBucket)
    .map<Finding>((one) => ({
      kind: 'topicsDiffer',
      problem: problemOf(subject, one),
      advice: `to make them equal: ${update(one.host)} ${shellWord(changeOf(one))}`,
    }))
  return [...settings, ...missingLimits(subject, hosts, attributesAt, update)].map((one) => ({
    ...one,
    topic,
  }))
}

function groupDifferences(group: string, all: readonly Metadata[]): Finding[] {
  const subject = `the consumer group ${group}`
  const known = all.filter(({ groups }) => groups !== undefined)
  const lacking = known.filter(({ groups, config }) => {
    return !groups?.has(group) && config.autoCreateSubscriptionGroup === 'false'
  })
  const missing = lacking.map<Finding>(({ name, cluster }) => ({
    kind: 'consumerGroupsDiffer',
    problem: `${subject} does not exist on ${name}, which has queues of its topics`,
    advice: `create it with the settings that it has elsewhere: mqadmin updateSubGroup -c ${shellWord(cluster)} -g ${shellWord(group)}`,
  }))
  // On the others that lack it, its first consumer creates it with the defaults.
  const hosts = known.filter((host) => !lacking.includes(host))
  const update = ({ address }: Metadata, flag = '--attributes'): string =>
    `mqadmin updateSubGroup -b ${shellWord(address)} -g ${shellWord(group)} ${shellWord(flag)}`
  const deviations = deviationsOf(hosts, ({ groups }) => groupSettings(groups?.get(group)))
  const settings = deviations.map<Finding>((one) => {
    const flag = GROUP_FLAGS[one.key]
    const value = flag ? (one.wanted ?? textOf(GROUP_DEFAULTS[one.key])) : changeOf(one)
    return {
      kind: 'consumerGroupsDiffer',
      problem: problemOf(subject, one),
      advice: `to make them equal: ${update(one.host, flag)} ${shellWord(value)}`,
    }
  })
  const limits = missingLimits(
    subject,
    hosts,
    ({ groups }) => attributesOf(groups?.get(group)),
    update,
  )
  return [...missing, ...settings, ...limits].map((one) => ({ ...one, group }))
}

/** Limits depend on a broker group's hardware, and consumers cope with either request mode. */
function groupSettings(config: Fields = {}): Settings {
  const fields = Object.keys(GROUP_FLAGS)
    .filter((key) => key in config && textOf(config[key]) !== textOf(GROUP_DEFAULTS[key]))
    .map((key) => [key, textOf(config[key])])
  const attributes = Object.entries(attributesOf(config)).filter(([key]) => {
    return !/^(quota|cold\.read|sqs\.(created|modified|move))\./.test(key) && !isRequestMode(key)
  })
  return Object.fromEntries([...fields, ...attributes])
}

function attributesOf(config: Fields | undefined): Attributes {
  return (config?.attributes ?? {}) as Attributes
}

/** JSON with sorted keys, because tools write the fields of a retry policy in any order. */
function textOf(value: unknown): string {
  const keys = JSON.stringify(value).match(/(?<=")\w+(?=":)/g) ?? []
  return JSON.stringify(value, keys.toSorted())
}

interface Deviation {
  readonly key: string
  readonly host: Metadata
  readonly value: Value
  readonly source: Metadata
  readonly wanted: Value
}

/** Without a rank, the most frequent value that somebody has set is taken to be the intended one. */
function deviationsOf(
  hosts: readonly Metadata[],
  settingsAt: (host: Metadata) => Settings,
): Deviation[] {
  const all = hosts.map((host) => ({ host, settings: settingsAt(host) }))
  return [...new Set(all.flatMap(({ settings }) => Object.keys(settings)))].flatMap((key) => {
    const values = all.map(({ host, settings }) => ({ host, value: settings[key] }))
    const votes = (value: Value): number =>
      values.filter((one) => value && one.value === value).length
    const rank = RANKS[key] ?? votes
    const best = values.reduce((left, right) =>
      rank(right.value) > rank(left.value) ? right : left,
    )
    return values
      .filter(({ value }) => (key in RANKS ? rank(value) < rank(best.value) : value !== best.value))
      .map((one) => ({ ...one, key, source: best.host, wanted: best.value }))
  })
}

function problemOf(subject: string, { key, host, value, source, wanted }: Deviation): string {
  return `${key} of ${subject} is ${wanted ?? 'the default'} on ${source.name}, but ${value ?? 'the default'} on ${host.name}`
}

function changeOf({ key, wanted }: Deviation): string {
  return wanted === undefined ? `-${key}` : `+${key}=${wanted}`
}
