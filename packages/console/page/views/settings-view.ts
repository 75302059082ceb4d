/** The settings page: the brokers' effective settings, and where replicas differ. */
import type { ComponentChild } from 'preact'
import { queryFlag } from '../address.ts'
import { html } from '../html.ts'
import { t } from '../language.ts'
import type { Column } from '../parts.ts'
import { type Report, replicaNames, useReplicaReports } from '../replica-reports.ts'
import { type SearchRow, SearchTable } from '../search-table.ts'

/** The response of `getBrokerConfig`: the settings by a replica's address. */
export type BrokerConfigs = Readonly<Record<string, Readonly<Record<string, string>>>>
type Reports = readonly Report<BrokerConfigs>[]

const COLUMNS: Column[] = ['Name', '~Value']

export function SettingsView(): ComponentChild {
  const onlyDifferent = queryFlag('different')
  const draw = (reports: Reports): ComponentChild => {
    const names = reports.flatMap(({ node, value }) => Object.keys(value[node.address] ?? {}))
    const rows = [...new Set(names)]
      .sort((left, right) => left.localeCompare(right))
      .map((name) => row(name, reports))
      .filter(({ differs }) => differs || !onlyDifferent.checked)
    return html`<${SearchTable} columns=${COLUMNS} rows=${rows} prompt=${t('Find a setting')}
      empty=${t('Nothing found.')} />`
  }
  const label = t('only differences between replicas')
  return html`
    <div class="row">
      <h1>${t('Broker settings')}</h1>
      <label><input type="checkbox" ...${onlyDifferent} /> ${label}</label>
    </div>
    ${useReplicaReports('getBrokerConfig', 'brokerAddr', draw)}`
}

function row(name: string, reports: Reports): SearchRow & { readonly differs: boolean } {
  const variants = Map.groupBy(reports, ({ node, value }) => value[node.address]?.[name] || '–')
  const differs = variants.size > 1
  const lines = Array.from(variants, ([value, own]) => {
    const owners = differs && html`<span class="quiet">${ownersOf(own, reports)}</span>`
    return html`<div><code>${value}</code> ${owners}</div>`
  })
  return { text: [name, ...variants.keys()].join(' '), cells: [name, lines], differs }
}

/** Names a broker group instead of all its replicas. */
function ownersOf(own: Reports, all: Reports): string {
  const nodes = own.map(({ node }) => node)
  return Array.from(
    Map.groupBy(nodes, ({ broker }) => broker),
    ([broker, replicas]) => {
      const isWhole = all.filter(({ node }) => node.broker === broker).length === replicas.length
      return isWhole ? broker : replicaNames(replicas)
    },
  ).join(', ')
}
