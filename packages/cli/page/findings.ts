/** What `mqadmin doctor` says, with ways out that the page has itself. */
import type { ComponentChild } from 'preact'
import { useEffect } from 'preact/hooks'
import { useResponse } from './answers.ts'
import { askToChange } from './dialogs.ts'
import { html } from './html.ts'
import { responded } from './parts.ts'

interface Finding {
  readonly kind: string
  readonly problem: string
  readonly advice: string
  readonly topic?: string
  readonly group?: string
  /** A broker that may have been removed on purpose. */
  readonly missing?: string
}

interface Props {
  /** What the page itself sees; while there is some, nobody is told that all is well. */
  readonly trouble: string
  readonly isReadOnly: boolean
}

export function Findings({ trouble, isReadOnly }: Props): ComponentChild {
  const response = useResponse<Finding[]>('doctor', {}, 15_000)
  const { value, again } = response
  // The doctor looks again when something has changed.
  useEffect(again, [trouble])
  if (value?.length === 0) {
    return trouble === ''
      ? html`<p class="good">All is well.</p>`
      : html`<p class="bad">Something is missing; looking what to do …</p>`
  }
  return responded(response, (found) => {
    const entries = found.map(
      (finding) =>
        html`<p><b class="bad">${finding.problem}</b><br />${wayOut(finding)}
          ${!isReadOnly && finding.missing && forgetButton(finding.missing, again)}</p>`,
    )
    return html`<section class="card" aria-label="What needs care">${entries}</section>`
  })
}

/** In place of the command that shows or does it, where the page can do that, too. */
function wayOut({ kind, advice, topic, group }: Finding): ComponentChild {
  if (topic !== undefined) {
    return html`<a href=${`#/messages?topic=${encodeURIComponent(topic)}`}>Show the messages</a>`
  }
  if (group === undefined) return advice.replace(/\. If it is gone for good.*/s, '.')
  const place = `#/groups/${encodeURIComponent(group)}`
  return kind === 'nobodyConsumes'
    ? html`Start its consumers, or <a href=${place}>delete the group</a>.`
    : html`<a href=${place}>See which queue stands still</a>`
}

function forgetButton(brokerName: string, done: () => void): ComponentChild {
  const question = {
    title: `Forget ${brokerName}?`,
    text: 'Then nobody misses it. If it comes back, it is known again.',
    action: 'Forget',
    done,
  }
  const ask = (): void => askToChange('forgetBroker', question, () => ({ brokerName }))
  return html`<button onClick=${ask}>It is gone for good</button>`
}
