/** The messages that a consumer group has not received: stranded, expired and skipped ones. */
import type { ComponentChild } from 'preact'
import { html } from '../html.ts'
import { t } from '../language.ts'
import { type Column, table } from '../parts.ts'
import { time, whole } from '../texts.ts'

export interface Account {
  readonly topic: string
  readonly broker: string
  readonly waiting: number
  readonly stranded: readonly {
    readonly messages: number
    readonly cause: string
    readonly remedy: string
  }[]
  readonly expired: number
  readonly skipped: number
  readonly isUpperBound: boolean
  readonly isSubscribed?: boolean
  readonly expiry?: { readonly leftMs: number }
}

const COLUMNS: Column[] = [
  '~Topic',
  '>Waiting',
  '>Stranded',
  '>Expired',
  '>Skipped',
  'Oldest message expires',
  'Broker',
]

/** Nothing if all messages are consumed, or the brokers have no accounting. */
export function accounting(accounts: readonly Account[] = []): ComponentChild {
  const shown = accounts.filter((one) => countsOf(one).some((count) => count > 0))
  if (shown.length === 0) return undefined
  const rows = shown.map((one) => [
    one.isSubscribed === false ? t('{topic} (no subscriber)', { topic: one.topic }) : one.topic,
    ...countsOf(one).map((count) => countText(count, one)),
    one.expiry === undefined ? '–' : time(Date.now() + one.expiry.leftMs),
    one.broker,
  ])
  const reasons = shown.flatMap((one) =>
    one.stranded.map(({ messages, cause, remedy }) => {
      const words = { count: countText(messages, one), topic: one.topic, cause }
      const text = t('Stranded in {topic}: {count} ({cause}). To deliver them:', words)
      return html`<p class="bad">${text} <code>${remedy}</code></p>`
    }),
  )
  return html`<section class="card"><h2>${t('Message accounting')}</h2>
    ${reasons}${table(COLUMNS, rows, '')}</section>`
}

function countsOf({ waiting, stranded, expired, skipped }: Account): number[] {
  return [waiting, stranded.reduce((sum, one) => sum + one.messages, 0), expired, skipped]
}

function countText(count: number, { isUpperBound }: Account): string {
  return isUpperBound && count > 0 ? t('up to {count}', { count: whole(count) }) : whole(count)
}
