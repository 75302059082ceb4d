/** The topic pages: the list of topics, and one topic with its queues and consumer groups. */

import type { ComponentChild } from 'preact'
import { useMemo } from 'preact/hooks'
import { queryFlag } from '../address.ts'
import { Rejection, change as runChange } from '../cluster-client.ts'
import {
  changedValues,
  confirmChange,
  type Field,
  IF_TAKEN,
  ifDeleted,
  type Notice,
  showDialog,
  warningsIn,
} from '../dialogs.ts'
import { html } from '../html.ts'
import { type Text, t } from '../language.ts'
import { losses } from '../losses.ts'
import { type Column, keyMetrics, renderResponse, table } from '../parts.ts'
import { type Pending, pendingLosses, pendingMetrics, uncountedText } from '../pending.ts'
import { gaps, type Metric, type Summary, SummaryList, totals } from '../summary-list.ts'
import { size, tenths, time, whole } from '../texts.ts'
import { useCluster } from '../throughput.ts'
import { useResponse } from '../use-response.ts'
import { Readers } from './consumer-groups-view.ts'
import { linkTo } from './messages-view.ts'

const LIST_EVERY_MS = 10_000
const METRICS: readonly Metric[] = [
  { key: 'queues', heading: 'Queues' },
  { key: 'messages', heading: 'Messages' },
  { key: 'inTps', heading: 'In/s', draw: tenths },
  { key: 'outTps', heading: 'Out/s', draw: tenths },
  { key: 'lag', heading: 'Lag' },
]
const WITH_HISTORY: readonly Metric[] = [
  ...METRICS,
  { key: 'historyBytes', heading: 'History', draw: size },
]

export function TopicsView({ isReadOnly }: { isReadOnly: boolean }): ComponentChild {
  const system = queryFlag('system')
  const withSystem = system.checked
  const response = useResponse<Summary>('topicSummary', { all: withSystem }, LIST_EVERY_MS)
  // The names alone come sooner, above all after a restart, when brokers first open their queues.
  const { value: names } = useResponse<string[]>('topicList', { user: !withSystem })
  const unmeasured = useMemo(() => names?.map((name) => ({ name })), [names])
  const { value: summary, error } = response
  const { nodes = [] } = useCluster()
  const clusters = [...new Set(nodes.map(({ cluster }) => cluster))]
  const metrics = summary?.rows.some((row) => 'historyBytes' in row) ? WITH_HISTORY : METRICS
  return html`
    <div class="row">
      <h1>${t('Topics')}</h1>
      <label><input type="checkbox" ...${system} /> ${t('include system topics')}</label>
      ${!isReadOnly && html`<button class="main" disabled=${clusters.length === 0} onClick=${() => create(clusters, response.again)}>${t('New topic')}</button>`}
    </div>
    ${renderResponse(
      { value: summary?.rows ?? unmeasured, error },
      (rows) =>
        html`${totals(rows, METRICS)}<section class="card">${summary && gaps(summary)}
          <${SummaryList} rows=${rows} metrics=${metrics} view="topics"
            prompt=${t('Find a topic')} /></section>`,
    )}`
}

/** By RocketMQ's permission bits. */
const PERMISSIONS: ReadonlyMap<number, string> = new Map([
  [6, t('read and write')],
  [4, t('read only')],
  [2, t('write only')],
])

/** Prefilled with the topic's settings. */
function queueFields(
  { readQueueNums, perm }: QueueData = { readQueueNums: 8, perm: 6 },
  attributes: Attributes = {},
): Field[] {
  const choices = [...PERMISSIONS.values()]
  const value = PERMISSIONS.get(perm & 6) ?? choices[0]!
  return [
    { name: 'queues', label: t('Queues on each broker'), type: 'number', value: readQueueNums },
    { name: 'perm', label: t('Permission'), choices, value },
    {
      name: 'attributes',
      label: t('Attributes, such as retention.time=12h'),
      value: textOf(attributes),
      isOptional: true,
    },
  ]
}

function create(clusters: readonly string[], done: () => void): void {
  const fields: Field[] = [
    { name: 'topic', label: t('Name') },
    { name: 'clusterName', label: t('Cluster'), choices: clusters },
    ...queueFields(),
  ]
  confirmChange(
    'updateTopic',
    { title: t('New topic'), fields, action: t('Create'), done, ...IF_TAKEN },
    (values) => ({ ...settings(values), mustBeNew: true }),
  )
}

function settings(values: Record<string, string>, before: Attributes = {}): Record<string, string> {
  const { queues, perm: chosen, attributes, ...rest } = values
  const [perm] = [...PERMISSIONS].find(([, text]) => text === chosen) ?? []
  return {
    ...rest,
    ...(queues !== undefined && { readQueueNums: queues, writeQueueNums: queues }),
    ...(perm !== undefined && { perm: String(perm) }),
    ...(attributes !== undefined && { attributes: attributeChange(before, attributes) }),
  }
}

export interface TopicStatus {
  readonly topic: string
  readonly queues: readonly {
    readonly broker: string
    readonly queueId: number
    readonly minOffset: number
    readonly localMinOffset?: number
    readonly maxOffset: number
    readonly lastUpdateTimestamp: number
  }[]
  readonly groups: readonly string[]
  readonly pending?: Pending
  readonly estimatedSizeBytes?: number
  readonly attributes?: Attributes
  /** For each broker group on which the topic has one. */
  readonly history?: readonly { readonly sizeBytes: number; readonly hasGap: boolean }[]
}

type Attributes = Readonly<Record<string, string>>

interface QueueData {
  readonly readQueueNums: number
  readonly perm: number
}

interface Route {
  readonly brokerDatas: readonly { readonly cluster: string }[]
  readonly queueDatas: readonly (QueueData & { readonly brokerName: string })[]
}

const QUEUE_COLUMNS: Column[] = [
  'Broker',
  '>Queue',
  '>Messages',
  '>Min offset',
  '>Max offset',
  'Last message',
]
const HISTORY_COLUMNS = QUEUE_COLUMNS.toSpliced(4, 0, '>Local min offset')

export function TopicView({
  topic,
  isReadOnly,
}: {
  topic: string
  isReadOnly: boolean
}): ComponentChild {
  const response = useResponse<TopicStatus>('topicStatus', { topic, size: true }, 5_000)
  const { value: route, again: readRoute } = useResponse<Route>('topicRoute', { topic }, 5_000)
  const attributes = response.value?.attributes ?? {}
  const pending = response.value?.pending
  const changed = (): void => {
    response.again()
    readRoute()
  }
  return html`
    <p><a href="#/topics">${t('All topics')}</a></p>
    <div class="row">
      <h1>${topic}</h1>
      <a href=${`#/messages?topic=${encodeURIComponent(topic)}`}>${t('Messages')}</a>
      <a href=${`#/topics/${encodeURIComponent(topic)}/tail`}>${t('Live tail')}</a>
      ${!isReadOnly && route && topicButtons(topic, route, attributes, pending, changed)}
    </div>
    ${route && restrictions(route)}
    ${attributesText(response.value?.attributes)}
    ${renderResponse(response, topicStatus)}`
}

/** By the permission bits for reading and writing. */
const RESTRICTIONS: ReadonlyMap<number, Text> = new Map([
  [4, 'Read only on {names}: sends are rejected there.'],
  [2, 'Write only on {names}: consumers receive nothing from there.'],
  [0, 'Neither readable nor writable on {names}.'],
])

function restrictions({ queueDatas }: Route): ComponentChild {
  return Array.from(RESTRICTIONS, ([bits, text]) => {
    const names = queueDatas.flatMap(({ perm, brokerName }) =>
      (perm & 6) === bits ? brokerName : [],
    )
    return names.length > 0 && html`<p class="bad">${t(text, { names: names.join(', ') })}</p>`
  })
}

function attributesText(attributes: Attributes = {}): ComponentChild {
  const text = textOf(attributes)
  return text !== '' && html`<p>${text}</p>`
}

function textOf(attributes: Attributes): string {
  return Object.entries(attributes)
    .map((pair) => pair.join('='))
    .sort()
    .join(' ')
}

/** The added, changed and removed attributes, in the syntax of `mqadmin updateTopic -a`. */
export function attributeChange(before: Attributes, text: string): string {
  const wanted = text.split(/[\s,]+/).filter((part) => part !== '')
  const names = new Set(wanted.map((part) => part.split('=')[0]))
  const known = new Set(Object.entries(before).map((pair) => pair.join('=')))
  return [
    ...wanted.filter((part) => !known.has(part)).map((part) => `+${part}`),
    ...Object.keys(before).flatMap((name) => (names.has(name) ? [] : [`-${name}`])),
  ].join(',')
}

function topicStatus({
  topic,
  queues,
  groups,
  history = [],
  pending,
  estimatedSizeBytes: sizeBytes,
}: TopicStatus): ComponentChild {
  const total = queues.reduce((sum, { minOffset, maxOffset }) => sum + maxOffset - minOffset, 0)
  const hasHistory = history.length > 0
  const columns = hasHistory ? HISTORY_COLUMNS : QUEUE_COLUMNS
  const rows = queues.map((queue) => [
    queue.broker,
    queue.queueId,
    whole(queue.maxOffset - queue.minOffset),
    queue.minOffset,
    ...(hasHistory ? [queue.localMinOffset ?? queue.minOffset] : []),
    queue.maxOffset,
    time(queue.lastUpdateTimestamp),
  ])
  const historyBytes = history.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
  const gap =
    history.some(({ hasGap }) => hasGap) &&
    html`<p class="bad">${t('The history has a gap, which an operator has accepted.')}</p>`
  const uncounted = uncountedText(pending)
  const metrics = keyMetrics([
    ['Messages', whole(total)],
    ...(sizeBytes === undefined ? [] : [['Estimated size', size(sizeBytes)] as const]),
    ...pendingMetrics(pending),
    ['Queues', whole(queues.length)],
    ['Consumer groups', whole(groups.length)],
    ...(hasHistory ? [['History', size(historyBytes)] as const] : []),
  ])
  return html`${metrics}${uncounted && html`<p>${uncounted}</p>`}${gap}
    <${Readers} topic=${topic} names=${groups} />
    <section class="card"><h2>${t('Queue details')}</h2>
      ${table(columns, rows, t('This topic has no queues.'))}</section>`
}

function topicButtons(
  topic: string,
  route: Route,
  attributes: Attributes,
  pending: Pending | undefined,
  done: () => void,
): ComponentChild {
  const clusterName = route.brokerDatas[0]?.cluster
  const fields = queueFields(route.queueDatas[0], attributes)
  const hasHistory = 'tiered.retention.time' in attributes
  const warning = t('Removing or shortening tiered.retention.time discards history permanently.')
  const resize = {
    title: t('Change {name}', { name: topic }),
    ...(hasHistory && { text: warning }),
    fields,
    action: t('Change'),
    done,
    ...ifDeleted(topic),
  }
  const loss = hasHistory
    ? t('Its messages become unreadable, and its history is discarded.')
    : t('Its messages become unreadable.')
  const drop = {
    title: t('Delete {name}?', { name: topic }),
    text: [
      loss,
      t(
        'Its dead letters stay, but cannot be resent, except to remoting push consumers. Their retries are still delivered.',
      ),
      ...pendingLosses(pending),
    ].join(' '),
    preview: () => losses('deleteTopic', { topic, clusterName, dryRun: true }),
    action: t('Delete'),
    isDanger: true,
    done: () => {
      location.hash = '#/topics'
    },
  }
  const change = (): void =>
    confirmChange('updateTopic', resize, (values) => ({
      topic,
      clusterName,
      mustExist: true,
      ...settings(changedValues(fields, values), attributes),
    }))
  const remove = (): void => confirmChange('deleteTopic', drop, () => ({ topic, clusterName }))
  return html`
    <button onClick=${() => sendTo(topic, done)}>${t('Send a message')}</button>
    <button onClick=${change}>${t('Change')}</button>
    <button class="danger" onClick=${() => purge(topic, done)}>${t('Purge')}</button>
    <button class="danger" onClick=${remove}>${t('Delete')}</button>`
}

function purge(topic: string, done: () => void): void {
  const act = async (): Promise<Notice | undefined> => {
    const result = await runChange('purgeTopic', { topic, yes: true })
    const names = (result as { unreachable: string[] }).unreachable.join(', ')
    if (names === '') return warningsIn(result)
    throw new Rejection(t('Not included, because it is down: {names}', { names }))
  }
  showDialog({
    title: t('Purge {name}?', { name: topic }),
    text: t(
      'No consumer group receives the messages that its queues hold now. Retries, messages in flight and pending messages are still delivered. This cannot be undone.',
    ),
    preview: () => losses('purgeTopic', { topic }),
    action: t('Purge'),
    isDanger: true,
    act,
    done,
    ...ifDeleted(topic),
  })
}

interface Sent {
  readonly broker: string
  readonly queueId: number
  readonly queueOffset: number
  readonly messageId: string
  readonly offsetMessageId: string
}

function sendTo(topic: string, done: () => void): void {
  const fields: Field[] = [
    { name: 'body', label: t('Message'), type: 'area' },
    { name: 'tags', label: t('Tag'), isOptional: true },
    { name: 'key', label: t('Keys, separated by spaces'), isOptional: true },
  ]
  const question = { title: t('Send to {topic}', { topic }), fields, action: t('Send'), done }
  const noticeOf = ({ messageId, offsetMessageId, ...place }: Sent): Notice => ({
    title: t('Message stored'),
    text: html`${t('{broker}, queue {queueId}, offset {queueOffset}', place)}<br />${t('Id')}: <a
      href=${linkTo({ topic, offsetMessageId })}>${messageId}</a>`,
  })
  confirmChange(
    'sendMessage',
    { ...question, ...ifDeleted(topic) },
    (values) => ({ topic, ...values, mustExist: true }),
    noticeOf,
  )
}
