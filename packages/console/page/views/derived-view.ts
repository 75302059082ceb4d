/** The canary lanes of a consumer group, or its broadcasting consumers. */
import type { ComponentChild } from 'preact'
import { html } from '../html.ts'
import { t } from '../language.ts'
import { type Column, table } from '../parts.ts'
import { whole } from '../texts.ts'

interface Place {
  readonly topic: string
  readonly broker: string
}

export interface Derived {
  readonly lanes?: readonly (Place & { readonly lane: string; readonly isOpen: boolean })[]
  readonly readers?: readonly (Place & {
    readonly count: number
    readonly slowest: { readonly clientId: string; readonly lag: number }
  })[]
}

const LANE_COLUMNS: Column[] = ['~Lane', '~Topic', 'Lane state', 'Broker']
const READER_COLUMNS: Column[] = ['~Topic', '>Consumers', '~Slowest consumer', '>Lag', 'Broker']

export function derived({ lanes, readers }: Derived): ComponentChild {
  if (readers !== undefined) {
    const rows = readers.map(({ topic, broker, count, slowest }) => {
      return [topic, whole(count), slowest.clientId, whole(slowest.lag), broker]
    })
    return html`<section class="card"><h2>${t('Broadcasting consumers')}</h2>
      ${table(READER_COLUMNS, rows, t('No consumer is online.'))}</section>`
  }
  if (lanes === undefined) return undefined
  const rows = lanes.map(({ lane, topic, broker, isOpen }) => [
    html`<a href=${`#/groups/${encodeURIComponent(lane)}`}>${lane}</a>`,
    topic,
    isOpen ? t('open') : t('closed'),
    broker,
  ])
  const bound = t(
    'The lag may be lower: a lane and its baseline also count the messages of each other.',
  )
  return html`<section class="card"><h2>${t('Canary lanes')}</h2>
    ${table(LANE_COLUMNS, rows, '')}<p class="quiet">${bound}</p></section>`
}
