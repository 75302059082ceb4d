/** The fields of a filter by tag, key, property and text, for the search and the live tail. */
import type { ComponentChild } from 'preact'
import { html } from './html.ts'
import { t } from './language.ts'

/** By the names of the options of `queryMsgByTime`. */
const LABELS = {
  tag: t('Tag'),
  key: t('Key'),
  property: t('Property: name or name=value'),
  text: t('Text in the body'),
}

/** Only the parts that are given. */
export type Filter = Readonly<Record<string, string>>

export function filterIn(values: URLSearchParams): Filter {
  const parts = Object.keys(LABELS).map((name) => [name, (values.get(name) ?? '').trim()])
  return Object.fromEntries(parts.filter(([, text]) => text !== ''))
}

export function filterFields(filter: Filter): ComponentChild {
  return Object.entries(LABELS).map(
    ([name, label]) => html`<input type="search" name=${name} aria-label=${label}
      placeholder=${label} defaultValue=${filter[name] ?? ''} />`,
  )
}
