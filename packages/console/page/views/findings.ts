/** The findings of `mqadmin doctor`. Links and buttons replace commands that the page offers. */

import type { ComponentChild } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { confirmChange } from '../dialogs.ts'
import { html } from '../html.ts'
import { type Text, t } from '../language.ts'
import { renderResponse } from '../parts.ts'
import { useResponse } from '../use-response.ts'
import { deadLettersLink } from './dead-letters-view.ts'
import { type KeptLog, keptLog } from './kept-log.ts'

interface Finding extends KeptLog {
  readonly kind: string
  readonly problem: string
  readonly advice: string
  /** A missing broker group, which may have been removed on purpose. */
  readonly missing?: string
}

interface Props {
  /**
   * Replicas that the page sees as down, unhealthy or leaderless. If any, the cluster is not shown
   * as healthy.
   */
  readonly trouble: string
  readonly isReadOnly: boolean
}

/** `doctor` words its findings in English, so each gets a heading in the page's language. */
const HEADINGS: Readonly<Record<string, Text>> = {
  aclFilesDiffer: 'ACL files differ',
  invalidDenial: 'Invalid Deny entry',
  aclsDiffer: 'Broker groups differ',
  consumerGroupsDiffer: 'Broker groups differ',
  quotasDiffer: 'Broker groups differ',
  topicsDiffer: 'Broker groups differ',
  usersDiffer: 'Broker groups differ',
  backup: 'Backup',
  certificateEnds: 'Certificate expires',
  clocksApart: 'Clocks differ',
  damage: 'Data corruption',
  deadLetters: 'Dead letters',
  diskFull: 'Disk full',
  diskUse: 'Disk filling up',
  groupAddressDown: 'Group address down',
  groupBehind: 'Consumer lag',
  history: 'History',
  historyReads: 'History',
  hotKey: 'Hot key',
  keyBlocked: 'Blocked keys',
  memberBehind: 'Replica lagging',
  memberDegraded: 'Replica degraded',
  memberDown: 'Replica down',
  memberJoining: 'Replica joining',
  memberNotReplicating: 'Replica not replicating',
  memberUnreachable: 'Replica unreachable',
  oneCopy: 'Only one copy',
  messagesStuck: 'Stuck messages',
  transactionsAbandoned: 'Abandoned transactions',
  transactionsWithoutProducer: 'Transactions without a producer',
  witnessDisk: 'Witness disk filling up',
  messagesExpired: 'Messages expired',
  messagesExpireSoon: 'Messages expire soon',
  messagesStranded: 'Stranded messages',
  mixedSubscriptions: 'Subscriptions differ',
  nameServerDown: 'Name server down',
  noBroker: 'No broker',
  nobodyConsumes: 'No consumer',
  noLeader: 'No leader',
  noStandby: 'No standby site',
  notChecked: 'Not checked',
  notRegistered: 'Broker not registered',
  oldAddress: 'Outdated address',
  peersOutdated: 'Outdated membership',
  quota: 'Quota exceeded',
  limit: 'Limit',
  logKept: 'Log cannot be deleted',
  popLimit: 'Limit reached',
  consumerIdle: 'Idle consumer',
  consumerLimit: 'Limit reached',
  consumptionPaused: 'Consumption paused',
  consumerRejected: 'Consumer rejected',
  producerRejected: 'Producer rejected',
  readerBlocked: 'Broadcast blocked',
  relayCutOff: 'Relay cut off',
  repeatedElections: 'Repeated elections',
  splitBrain: 'Split brain',
  nameServerKey: 'Old key at a name server',
  superseded: 'Superseded, but not fenced',
  fenced: 'Fenced replicas',
  standbyBehind: 'Standby site is behind',
  sameClientId: 'Same client id',
  settingsDiffer: 'Settings differ',
  slowClients: 'Slow clients',
}
/** The most urgent come first. Hundreds of others must not push the replicas off the screen. */
const FIRST_FINDINGS = 5

export function Findings({ trouble, isReadOnly }: Props): ComponentChild {
  const response = useResponse<Finding[]>('doctor', { losses: true }, 15_000)
  const { value, again } = response
  const [showsAll, setShowsAll] = useState(false)
  // Runs `doctor` again when that set changes.
  const examined = useRef(trouble)
  useEffect(() => {
    if (examined.current !== trouble) again()
    examined.current = trouble
  }, [trouble])
  if (value?.every(isPast)) {
    if (value.length > 0 && trouble === '') return pastLosses(value)
    return trouble === ''
      ? html`<p class="good">${t('The cluster is healthy.')}</p>`
      : html`<p class="bad">${t('A replica or leader is missing or unhealthy; diagnosing …')}</p>`
  }
  return renderResponse(response, (all) => {
    const found = all.filter((one) => !isPast(one))
    const entries = (showsAll ? found : found.slice(0, FIRST_FINDINGS)).map(
      (finding) =>
        html`<p><b class="badge">${t(HEADINGS[finding.kind] ?? 'Problems')}</b>
          ${keptLog(finding) ?? html`<b>${finding.problem}</b><br />${remedy(finding)}`}
          ${!isReadOnly && finding.missing && forgetButton(finding.missing, again)}</p>`,
    )
    const more =
      entries.length < found.length &&
      html`<button onClick=${() => setShowsAll(true)}>
        ${t('Show all {count}', { count: found.length })}</button>`
    return html`<section class="card" aria-label=${t('Problems')}>${entries}${more}</section>`
  })
}

function isPast({ cause }: Finding): boolean {
  return cause === 'past'
}

/** Nothing can be done about them, but the cluster has not been healthy. */
function pastLosses(losses: readonly Finding[]): ComponentChild {
  const groups = [...new Set(losses.map(({ group = '' }) => group))]
  const links = groups
    .slice(0, FIRST_FINDINGS)
    .map((group) => html`${' '}<a href=${`#/groups/${encodeURIComponent(group)}`}>${group}</a>`)
  const text = t(
    'There is no current problem, but messages expired before these consumer groups consumed them:',
  )
  return html`<p>${text}${links}${groups.length > links.length && ' …'}</p>`
}

/** The remedy, as a link instead of a command where the page has an equivalent. */
function remedy({ kind, advice, group }: Finding): ComponentChild {
  if (kind === 'deadLetters' && group !== undefined) {
    return html`<a href=${deadLettersLink(group)}>${t('Resend or discard them')}</a>`
  }
  const plain = [
    'hotKey',
    'consumerGroupsDiffer',
    'quotasDiffer',
    'popLimit',
    'consumerIdle',
    'consumerLimit',
    'consumerRejected',
    'messagesStranded',
    'messagesExpireSoon',
    'sameClientId',
  ]
  if (plain.includes(kind)) return advice
  if (group === undefined) return advice.replace(/\. If it was removed permanently.*/s, '.')
  const place = `#/groups/${encodeURIComponent(group)}`
  if (kind === 'keyBlocked') return html`<a href=${place}>${t('Show the blocked keys')}</a>`
  if (kind === 'mixedSubscriptions')
    return html`<a href=${place}>${t('Compare the subscriptions')}</a>`
  return kind === 'nobodyConsumes' || kind === 'messagesExpired'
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
