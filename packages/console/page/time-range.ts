/** The fields `from` and `to` of a form. The form uses local time, and the URL uses UTC. */
import type { ComponentChild } from 'preact'
import { html } from './html.ts'
import { t } from './language.ts'

const NAMES = ['from', 'to'] as const

export function rangeFields(query: URLSearchParams): ComponentChild {
  return NAMES.map(
    (name) => html`<label>${t(name)} <input type="datetime-local" name=${name} step="1"
      defaultValue=${localText(query.get(name))} /></label>`,
  )
}

function localText(address: string | null): string {
  const at = new Date(address ?? '')
  if (Number.isNaN(at.getTime())) return ''
  return new Date(at.getTime() - at.getTimezoneOffset() * 60_000).toISOString().slice(0, 19)
}

/** A form's values as the parameters of a URL. */
export function withUtcRange(values: Readonly<Record<string, string>>): Record<string, string> {
  const times = NAMES.flatMap((name) =>
    values[name] ? [[name, new Date(values[name]).toISOString()]] : [],
  )
  return { ...values, ...Object.fromEntries(times) }
}

/** The options of a command. The range includes the whole second that is its end. */
export function rangeIn(query: URLSearchParams): {
  beginTimestamp?: number
  endTimestamp?: number
} {
  const [from, to] = NAMES.map((name) => query.get(name))
  return {
    ...(from && { beginTimestamp: new Date(from).getTime() }),
    ...(to && { endTimestamp: Math.floor(new Date(to).getTime() / 1_000) * 1_000 + 999 }),
  }
}
