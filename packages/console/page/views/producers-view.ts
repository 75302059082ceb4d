/** The producers page: the connected producers of all broker groups. */
import type { ComponentChild } from 'preact'
import { html } from '../html.ts'
import { t } from '../language.ts'
import type { Column } from '../parts.ts'
import { type Report, useReplicaReports } from '../replica-reports.ts'
import { SearchTable } from '../search-table.ts'

interface Producer {
  readonly group: string
  readonly clientId: string
  readonly address: string
  readonly language: string
  readonly version: string
}

/** Every Java client registers it, also one that only consumes. */
const INTERNAL_GROUP = 'CLIENT_INNER_PRODUCER'
const COLUMNS: Column[] = ['~Producer group', '~Client', 'Host', 'Language', 'Version', '~Broker']

export function ProducersView(): ComponentChild {
  const note = t(
    'A producer appears with its first heartbeat. gRPC producers have no producer group, and are listed by topic.',
  )
  return html`<div class="row"><h1>${t('Producers')}</h1></div>
    ${useReplicaReports('producer', 'broker', list)}
    <p class="quiet">${note}</p>`
}

/** A producer has a connection to each broker group, and gets one row. */
function list(reports: readonly Report<Producer[]>[]): ComponentChild {
  const connections = reports
    .flatMap(({ node, value }) => value.map((producer) => ({ ...producer, broker: node.broker })))
    .filter(({ group }) => group !== INTERNAL_GROUP)
  const producers = Map.groupBy(connections, ({ group, clientId }) => `${group} ${clientId}`)
  const rows = Array.from(producers.values(), (own) => {
    const { group, clientId, language, version } = own[0]!
    const hosts = distinct(own.map(({ address }) => address.replace(/:\d+$/, '')))
    const brokers = distinct(own.map(({ broker }) => broker))
    const cells = [group, clientId, hosts, language, version, brokers]
    return { text: cells.join(' '), cells }
  }).sort((left, right) => left.text.localeCompare(right.text))
  return html`<${SearchTable} columns=${COLUMNS} rows=${rows} prompt=${t('Find a producer')}
    empty=${t('No producer is connected.')} />`
}

function distinct(names: readonly string[]): string {
  return [...new Set(names)].join(', ')
}
