/** The consumer group pages: lag, consumers, settings and dead letters. */

import type { PrefetchState, RetryBackoff } from '@ringledger/protocol'
import type { ComponentChild } from 'preact'
import {
  changedValues,
  confirmChange,
  type Field,
  IF_TAKEN,
  ifDeleted,
  type Notice,
  warningsIn,
} from '../dialogs.ts'
import { html } from '../html.ts'
import { t } from '../language.ts'
import { losses } from '../losses.ts'
import { type Column, failure, keyMetrics, renderResponse, table } from '../parts.ts'
import { gaps, type Metric, type Row, type Summary, SummaryList, totals } from '../summary-list.ts'
import { duration, tenths, time, whole } from '../texts.ts'
import { useCluster } from '../throughput.ts'
import { useResponse } from '../use-response.ts'
import { type Account, accounting } from './accounting-view.ts'
import { type BlockedReport, blockedKeys } from './blocked-keys-view.ts'
import { deadLettersLink } from './dead-letters-view.ts'
import { type Derived, derived } from './derived-view.ts'

const RETRY = '%RETRY%'
const LIST_EVERY_MS = 10_000
const METRICS: readonly Metric[] = [
  { key: 'consumers', heading: 'Consumers' },
  { key: 'outTps', heading: 'Out/s', draw: tenths },
  { key: 'lag', heading: 'Lag' },
  {
    key: 'deadLetters',
    heading: 'Dead letters',
    draw: (count, { name }) =>
      count === 0 ? '0' : html`<a class="bad" href=${deadLettersLink(name)}>${whole(count)}</a>`,
  },
]
const BLOCKED: Metric = {
  key: 'blockedKeys',
  heading: 'Blocked keys',
  draw: (count, { name }) =>
    html`<a class="bad" href=${`#/groups/${encodeURIComponent(name)}`}>${t('{count} blocked', { count: whole(count) })}</a>`,
}

function metricsFor(rows: readonly Row[]): readonly Metric[] {
  return rows.some((row) => BLOCKED.key in row) ? [...METRICS, BLOCKED] : METRICS
}

interface Progress extends Derived {
  readonly consumeTps: number
  readonly diffTotal: number
  readonly isLowerBound?: boolean
  readonly blocked?: BlockedReport
  readonly accounting?: readonly Account[]
  readonly unsubscribed?: readonly Account[]
  readonly queues: readonly {
    readonly topic: string
    readonly broker: string
    readonly queueId: number
    readonly brokerOffset: number
    readonly consumerOffset: number
    readonly diff: number
    readonly inflight: number
    readonly retrying: number
    readonly lastTimestamp: number
  }[]
}

interface Connections {
  readonly online: boolean
  readonly members: readonly {
    readonly clientId: string
    readonly clientAddr: string
    readonly language: string
    readonly version: string
    readonly prefetch?: PrefetchState
  }[]
  readonly subscriptions?: readonly { readonly topic: string; readonly expression: string }[]
  readonly mixedSubscriptions?: readonly {
    readonly topic: string
    readonly type: string
    readonly expression: string
    readonly consumers: number
    readonly clientIds: readonly string[]
  }[]
}

interface ConsumerGroupConfig {
  readonly retryMaxTimes: number
  readonly consumeMessageOrderly: boolean
  readonly consumeEnable: boolean
  readonly attributes?: Readonly<Record<string, string>>
}

/** The settings on one broker. */
interface Settings {
  readonly cluster: string
  readonly broker: string
  readonly config: ConsumerGroupConfig
  readonly backoff: RetryBackoff
}

export function ConsumerGroupsView({ isReadOnly }: { isReadOnly: boolean }): ComponentChild {
  const response = useResponse<Summary>('groupSummary', { blocked: true }, LIST_EVERY_MS)
  const { nodes = [] } = useCluster()
  const clusters = [...new Set(nodes.map(({ cluster }) => cluster))]
  return html`
    <div class="row">
      <h1>${t('Consumer groups')}</h1>
      ${!isReadOnly && html`<button class="main" disabled=${clusters.length === 0} onClick=${() => create(clusters, response.again)}>${t('New consumer group')}</button>`}
    </div>
    ${renderResponse(
      response,
      (summary) =>
        html`${totals(summary.rows, metricsFor(summary.rows))}
          <section class="card">${gaps(summary)}${list(summary.rows, summary)}</section>`,
    )}`
}

const ORDER_LEVEL = 'order.level'
const ORDERS: Readonly<Record<string, string>> = {
  concurrent: t('concurrent'),
  queue: t('ordered (FIFO)'),
  key: t('ordered by key'),
}

function orderOf(config?: ConsumerGroupConfig): string {
  if (config?.consumeMessageOrderly !== true) return 'concurrent'
  return config.attributes?.[ORDER_LEVEL] ?? 'queue'
}

/** Prefilled with the consumer group's settings, or with RocketMQ's defaults. */
function settingFields(config?: ConsumerGroupConfig): readonly Field[] {
  return [
    {
      name: 'retryMaxTimes',
      label: t('Retries before a message becomes a dead letter'),
      type: 'number',
      value: config?.retryMaxTimes ?? 16,
    },
    {
      name: 'order',
      label: t('Delivery order'),
      choices: Object.entries(ORDERS),
      value: orderOf(config),
    },
    {
      name: 'consumeEnable',
      label: t('Consumption enabled'),
      choices: [
        ['yes', t('yes')],
        ['no', t('no')],
      ],
      value: config?.consumeEnable === false ? 'no' : 'yes',
    },
  ]
}

function settings(
  values: Record<string, string>,
  before?: ConsumerGroupConfig,
): Record<string, string | boolean> {
  const { order, consumeEnable, ...rest } = values
  const removal = before?.attributes?.[ORDER_LEVEL] === undefined ? '' : `-${ORDER_LEVEL}`
  const attributes = order === 'key' ? `+${ORDER_LEVEL}=key` : removal
  return {
    ...rest,
    ...(order !== undefined && { consumeMessageOrderly: order !== 'concurrent', attributes }),
    ...(consumeEnable !== undefined && { consumeEnable: consumeEnable !== 'no' }),
  }
}

function create(clusters: readonly string[], done: () => void): void {
  const fields: Field[] = [
    { name: 'groupName', label: t('Name') },
    { name: 'clusterName', label: t('Cluster'), choices: clusters },
    ...settingFields(),
  ]
  confirmChange(
    'updateSubGroup',
    { title: t('New consumer group'), fields, action: t('Create'), done, ...IF_TAKEN },
    (values) => ({ ...settings(values), mustBeNew: true }),
  )
}

/** The consumer groups that read a topic. `names` includes those that have no offsets yet. */
export function Readers({ topic, names }: { topic: string; names: string[] }): ComponentChild {
  const response = useResponse<Summary>('groupSummary', { topic, blocked: true }, LIST_EVERY_MS)
  const draw = (summary: Summary): ComponentChild => {
    const known = new Map(summary.rows.map((row) => [row.name, row]))
    const rows = names.map((name) => known.get(name) ?? { name })
    return html`${gaps(summary)}${list(rows, summary, topic)}`
  }
  const none = html`<p class="quiet">${t('No consumer group has read this topic.')}</p>`
  return html`<section class="card"><h2>${t('Consumer groups')}</h2>
    ${names.length === 0 ? none : renderResponse(response, draw)}</section>`
}

function list(rows: readonly Row[], { unsupported }: Summary, topicName?: string): ComponentChild {
  // Apache's brokers are asked about each consumer group, so only about the visible ones.
  const useDetails = (shown: readonly Row[]): readonly Row[] => {
    const groups = unsupported.length === 0 ? '' : shown.map(({ name }) => name).join()
    const command = groups === '' ? undefined : 'consumerProgress'
    const { value } = useResponse<Details[]>(command, { groups, topicName }, LIST_EVERY_MS)
    return shown.map((row, at) => {
      const details = value?.[at]
      return details ? { ...row, consumers: details.members, lag: details.diffTotal } : row
    })
  }
  return html`<${SummaryList} rows=${rows} metrics=${metricsFor(rows)} view="groups"
    prompt=${t('Find a consumer group')} useDetails=${useDetails} />`
}

interface Details {
  readonly members: number
  readonly diffTotal: number
}

const QUEUE_COLUMNS: Column[] = [
  '~Topic',
  '>Queue',
  '>Lag',
  '>In flight',
  '>In retry',
  '>Consumer offset',
  '>Broker offset',
  'Last consumed',
  'Broker',
]
const VARIANT_COLUMNS: Column[] = ['Topic', 'Subscription', '>Consumers', '~Client']
const MEMBER_COLUMNS: Column[] = ['~Client', 'Address', 'Language', 'Version']
const PREFETCH_COLUMNS: Column[] = ['>Unacknowledged', '>Limit', 'At limit']

export function ConsumerGroupView({
  group,
  isReadOnly,
}: {
  group: string
  isReadOnly: boolean
}): ComponentChild {
  const progress = useResponse<Progress>('consumerProgress', { groupName: group }, 3_000)
  const connections = useResponse<Connections>(
    'consumerConnection',
    { consumerGroup: group },
    3_000,
  )
  const settings = useResponse<Settings[]>('getConsumerConfig', { groupName: group })
  const [current] = settings.value ?? []
  const isMissing = settings.error?.kind === 'missing'
  const topics = topicsOf(progress.value?.queues ?? [])
  return html`
    <p><a href="#/groups">${t('All consumer groups')}</a></p>
    <div class="row">
      <h1>${group}</h1>
      <a href=${deadLettersLink(group)}>${t('Dead letters')}</a>
      ${!isReadOnly && !isMissing && groupButtons(group, topics, progress.again)}
      ${!isReadOnly && current && settingButtons(group, current, settings.again)}
    </div>
    ${settings.error?.kind !== 'forbidden' && failure(settings.error)}
    ${settings.value && disabledNote(settings.value)}
    ${connections.value && differences(connections.value)}
    ${progress.value && metricsOf(progress.value)}
    ${progress.value?.blocked && blockedKeys(progress.value.blocked, isReadOnly, progress.again)}
    ${progress.value && derived(progress.value)}
    ${settings.value && delivery(settings.value)}
    <section class="card"><h2>${t('Consumers')}</h2>
      ${renderResponse(connections, members)}</section>
    <section class="card"><h2>${t('Queue details')}</h2>
      ${renderResponse(progress, waiting)}</section>
    ${accounting(progress.value?.accounting?.concat(progress.value.unsubscribed ?? []))}`
}

function disabledNote(all: readonly Settings[]): ComponentChild {
  const names = all.flatMap(({ broker, config }) => (config.consumeEnable ? [] : broker)).join(', ')
  return names && html`<p class="bad">${t('Consumption is disabled on {names}.', { names })}</p>`
}

/** Brokers store this for -1. */
const ENDLESS_RETRIES = 2 ** 31 - 2
const DELIVERY_COLUMNS: Column[] = ['Delivery order', 'Retry limit', '~Backoff', '~Broker']

/** Broker groups with the same settings share a row. */
function delivery(all: readonly Settings[]): ComponentChild {
  const cellsOf = ({ config, backoff }: Settings): unknown[] => [
    ORDERS[orderOf(config)],
    config.retryMaxTimes < 0 || config.retryMaxTimes >= ENDLESS_RETRIES
      ? t('unlimited')
      : whole(config.retryMaxTimes),
    backoffText(backoff),
  ]
  const rows = Array.from(Map.groupBy(all, (one) => cellsOf(one).join()).values(), (same) => [
    ...cellsOf(same[0]!),
    same.map(({ broker }) => broker).join(', '),
  ])
  const scope = t(
    'The backoff applies to gRPC push consumers. Remoting consumers set their order and retry limit in the client.',
  )
  return html`<section class="card"><h2>${t('Order and retries')}</h2>
    ${table(DELIVERY_COLUMNS, rows, '')}
    <p class="quiet">${scope}</p>
  </section>`
}

function backoffText(backoff: RetryBackoff): string {
  if (backoff.kind === 'delayLevels') return t("the broker's delay levels")
  if (backoff.kind === 'listed') return backoff.delaysMs.map(delayText).join(', ')
  return t('from {initial} to {max}, multiplied by {factor}', {
    initial: delayText(backoff.initialMs),
    max: delayText(backoff.maxMs),
    factor: backoff.multiplier,
  })
}

function delayText(delayMs: number): string {
  return delayMs % 1_000 === 0
    ? duration(delayMs, (exact) => exact)
    : t('{count} ms', { count: delayMs })
}

function metricsOf({ diffTotal, consumeTps, isLowerBound, queues }: Progress): ComponentChild {
  const sumOf = (part: 'inflight' | 'retrying'): string =>
    whole(queues.reduce((sum, queue) => sum + queue[part], 0))
  const metrics = keyMetrics([
    ['Lag', whole(diffTotal)],
    ['In flight', sumOf('inflight')],
    ['In retry', sumOf('retrying')],
    ['Out/s', tenths(consumeTps)],
  ])
  return html`${metrics}
    ${isLowerBound && html`<p class="quiet">${t('The lag may be higher: a broker is still counting.')}</p>`}`
}

function waiting({ queues }: Progress): ComponentChild {
  const rows = queues.map((queue) => [
    queue.topic,
    queue.queueId,
    whole(queue.diff),
    whole(queue.inflight),
    whole(queue.retrying),
    queue.consumerOffset,
    queue.brokerOffset,
    time(queue.lastTimestamp),
    queue.broker,
  ])
  return table(QUEUE_COLUMNS, rows, t('This consumer group has no offsets yet.'))
}

function members({ members: all }: Connections): ComponentChild {
  const more = all.some(({ prefetch }) => prefetch) ? PREFETCH_COLUMNS : []
  const rows = all.map(({ clientId, clientAddr, language, version, prefetch }) => [
    ...[clientId, clientAddr, language, version],
    ...(prefetch ? prefetchCells(prefetch) : more.map(() => '')),
  ])
  return table([...MEMBER_COLUMNS, ...more], rows, t('No consumer is online.'))
}

function prefetchCells({ unacknowledged, limit, isWaiting }: PrefetchState): string[] {
  const limitText = limit === undefined ? t('unlimited') : whole(limit)
  return [whole(unacknowledged), limitText, isWaiting ? t('yes') : t('no')]
}

function differences({ mixedSubscriptions }: Connections): ComponentChild {
  if (mixedSubscriptions === undefined) return undefined
  const names: Record<string, string> = {
    NONE: t('not subscribed'),
    BROADCASTING: t('broadcasting'),
    UNKNOWN: t('not yet known to the new leader'),
  }
  const rows = mixedSubscriptions.map(({ topic, type, expression, consumers, clientIds }) => [
    topic,
    names[type] ?? `${type}: ${expression}`,
    whole(consumers),
    [...clientIds, ...(consumers > clientIds.length ? ['…'] : [])].join(', '),
  ])
  const advice = t(
    'Queues can stall while these consumers differ. Give each application its own consumer group, or all consumers the same subscriptions.',
  )
  return html`<section class="card"><h2>${t('Subscriptions differ')}</h2>
    <p class="bad">${advice}</p>
    ${table(VARIANT_COLUMNS, rows, '')}</section>`
}

/** The retry topic of remoting consumers comes last. */
function topicsOf(queues: Progress['queues']): string[] {
  const rank = (topic: string): number => (topic.startsWith(RETRY) ? 1 : 0)
  return [...new Set(queues.map(({ topic }) => topic))].sort((a, b) => rank(a) - rank(b))
}

function groupButtons(group: string, topics: readonly string[], again: () => void): ComponentChild {
  // A new consumer group has no offsets yet, so any topic may be typed.
  const topic = {
    name: 'topic',
    label: t('Topic'),
    suggestions: topics,
    value: topics.find((one) => !one.startsWith(RETRY)) ?? '',
  }
  const retries: Field = {
    name: 'dropRetries',
    label: t('Its retries and messages in flight'),
    choices: [
      ['', t('are still delivered')],
      ['true', t('are dropped')],
    ],
  }
  const reset = {
    title: t('Reset the offsets of {group}', { group }),
    text: t(
      'Consumption resumes at the first message stored at that time, replaying or skipping messages.',
    ),
    fields: [topic, { name: 'at', label: t('Time'), type: 'datetime-local' as const }, retries],
    action: t('Reset'),
    isDanger: true,
    done: again,
  }
  const skip = {
    title: t('Skip the backlog of {group}?', { group }),
    fields: [{ name: 'topic', label: t('Topic'), choices: topics }, retries],
    preview: (values: object) =>
      losses('skipAccumulatedMessage', { group, ...values, dryRun: true }),
    action: t('Skip'),
    isDanger: true,
    done: again,
  }
  const noticeOf = (result: Reset): Notice | undefined => afterReset(group, result)
  const move = (): void =>
    confirmChange(
      'resetOffsetByTime',
      reset,
      ({ at = '', ...values }) => {
        return { group, ...values, timestamp: new Date(at).getTime(), mustExist: true }
      },
      noticeOf,
    )
  const drop = (): void =>
    confirmChange('skipAccumulatedMessage', skip, (values) => ({ group, ...values }), noticeOf)
  return html`
    <button onClick=${move}>${t('Reset offsets')}</button>
    <button disabled=${topics.length === 0} class="danger"
      onClick=${drop}>${t('Skip backlog')}</button>`
}

interface Reset {
  readonly warnings?: readonly string[]
  readonly leftBehind?: number
}

/** The command's advice on the retries that stay names its option, and not the dialog's field. */
function afterReset(group: string, { warnings = [], leftBehind }: Reset): Notice | undefined {
  const left = t(
    'Still delivered, because they are in flight or in retry: {count}. Skip backlog can drop them. Remoting consumers have the retries of all their topics in {topic}.',
    { count: whole(leftBehind), topic: RETRY + group },
  )
  const others = warnings.filter((text) => !/\. To drop /.test(text))
  return warningsIn({ warnings: leftBehind ? [...others, left] : others })
}

function settingButtons(
  group: string,
  { cluster, config }: Settings,
  done: () => void,
): ComponentChild {
  const place = { groupName: group, clusterName: cluster }
  const change = {
    title: t('Change {name}', { name: group }),
    fields: settingFields(config),
    action: t('Change'),
    done,
    ...ifDeleted(group),
  }
  const drop = {
    title: t('Delete {name}?', { name: group }),
    text: t('Its offsets and dead letters are also deleted.'),
    preview: () => losses('deleteSubGroup', { ...place, removeOffset: true, dryRun: true }),
    fields: [
      {
        name: 'running',
        label: t('If its consumers run'),
        choices: [
          ['keep', t('Do not delete it')],
          ['force', t('Delete it anyway; they create it again with default settings')],
        ],
      },
    ] satisfies Field[],
    action: t('Delete'),
    isDanger: true,
    done: () => {
      location.hash = '#/groups'
    },
  }
  const onChange = (): void =>
    confirmChange('updateSubGroup', change, (values) => ({
      ...place,
      mustExist: true,
      ...settings(changedValues(change.fields, values), config),
    }))
  const onDelete = (): void =>
    confirmChange('deleteSubGroup', drop, ({ running }) => ({
      ...place,
      removeOffset: true,
      force: running === 'force',
    }))
  return html`
    <button onClick=${onChange}>${t('Change')}</button>
    <button class="danger" onClick=${onDelete}>${t('Delete')}</button>`
}
