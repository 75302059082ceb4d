/** The quotas page: limits, usage and throttling, with the heaviest subjects first. */
import type { QuotaUsage } from '@ringledger/protocol'
import type { ComponentChild } from 'preact'
import { html } from '../html.ts'
import { type Text, t } from '../language.ts'
import { type Column, renderResponse, table } from '../parts.ts'
import { size, whole } from '../texts.ts'
import { useResponse } from '../use-response.ts'

interface Usage extends QuotaUsage {
  readonly broker: string
}

interface Quotas {
  readonly rows: readonly Usage[]
  readonly unreachable: readonly string[]
  readonly unsupported: readonly string[]
}

const EVERY_MS = 5_000
const TITLES = {
  user: 'Users',
  topic: 'Topics',
  consumerGroup: 'Consumer groups',
} as const satisfies Record<string, Text>
const STATES = {
  delayed: 'slowed down',
  rejected: 'sends are rejected',
  dropped: 'one-way sends are dropped',
} as const satisfies Record<string, Text>
const COLUMNS: Column[] = [
  '~Name',
  'Direction',
  '>Messages/s',
  '>Peak',
  '>Limit',
  '>Bytes/s',
  '>Peak',
  '>Limit',
  'Throttling',
  'Broker',
]

export function QuotasView(): ComponentChild {
  return renderResponse(useResponse<Quotas>('quotas', {}, EVERY_MS), (quotas) => {
    const missing = [...quotas.unreachable, ...quotas.unsupported].join(', ')
    return html`
      <div class="row"><h1>${t('Quotas')}</h1></div>
      ${missing && html`<p class="bad">${t('Not included: {replicas}', { replicas: missing })}</p>`}
      ${Object.entries(TITLES).map(([kind, title]) => {
        const rows = quotas.rows.filter((usage) => usage.kind === kind).map(row)
        return html`<section class="card" aria-label=${t(title)}><h2>${t(title)}</h2>
          ${table(COLUMNS, rows, t('No quota, and no recent traffic.'))}</section>`
      })}`
  })
}

function row(usage: Usage): unknown[] {
  const { byteLimit, throttling } = usage
  const style = throttling === 'delayed' ? undefined : 'bad'
  return [
    usage.name,
    usage.direction === 'send' ? t('sends') : t('receives'),
    ...[usage.messageRate, usage.peakMessageRate, usage.messageLimit].map(whole),
    ...[usage.byteRate, usage.peakByteRate].map(size),
    byteLimit === undefined ? '–' : size(byteLimit),
    throttling === undefined ? '–' : html`<span class=${style}>${t(STATES[throttling])}</span>`,
    usage.broker,
  ]
}
