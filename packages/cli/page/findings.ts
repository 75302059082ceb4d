/** The findings of `mqadmin doctor`. Links and buttons replace commands that the page offers. */
import type { ComponentChild } from 'preact'
import { useEffect } from 'preact/hooks'
import { confirmChange } from './dialogs.ts'
import { html } from './html.ts'
import { t } from './language.ts'
import { renderResponse } from './parts.ts'
import { useResponse } from './use-response.ts'

interface Finding {
  readonly kind: string
  readonly problem: string
  readonly advice: string
  readonly topic?: string
  readonly group?: string
  /** A missing broker group, which may have been removed on purpose. */
  readonly missing?: string
}

interface Props {
  /**
   * Replicas that the page sees as down or leaderless. If any, the cluster is not shown as healthy.
   */
  readonly trouble: string
  readonly isReadOnly: boolean
}

export function Findings({ trouble, isReadOnly }: Props): ComponentChild {
  const response = useResponse<Finding[]>('doctor', {}, 15_000)
  const { value, again } = response
  // Runs `doctor` again when that set changes.
  useEffect(again, [trouble])
  if (value?.length === 0) {
    return trouble === ''
      ? html`<p class="good">${t('The cluster is healthy.')}</p>`
      : html`<p class="bad">${t('A replica or leader is missing; diagnosing …')}</p>`
  }
  return renderResponse(response, (found) => {
    const entries = found.map(
      (finding) =>
        html`<p><b class="bad">${finding.problem}</b><br />${remedy(finding)}
          ${!isReadOnly && finding.missing && forgetButton(finding.missing, again)}</p>`,
    )
    return html`<section class="card" aria-label=${t('Problems')}>${entries}</section>`
  })
}

/** The remedy, as a link instead of a command where the page has an equivalent. */
function remedy({ kind, advice, topic, group }: Finding): ComponentChild {
  if (topic !== undefined) {
    return html`<a href=${`#/messages?topic=${encodeURIComponent(topic)}`}>${t('Show the messages')}</a>`
  }
  if (group === undefined) return advice.replace(/\. If it was removed permanently.*/s, '.')
  const place = `#/groups/${encodeURIComponent(group)}`
  return kind === 'nobodyConsumes'
    ? html`<a href=${place}>${t('Start its consumers, or delete the consumer group')}</a>`
    : html`<a href=${place}>${t('Show the lag per queue')}</a>`
}

function forgetButton(brokerName: string, done: () => void): ComponentChild {
  const question = {
    title: t('Forget {name}?', { name: brokerName }),
    text: t('It is no longer reported as down. If it restarts, it registers again.'),
    action: t('Forget'),
    done,
  }
  const ask = (): void => confirmChange('forgetBroker', question, () => ({ brokerName }))
  return html`<button onClick=${ask}>${t('Mark as removed')}</button>`
}
