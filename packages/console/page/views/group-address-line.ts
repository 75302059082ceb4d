/** The group address of a broker group, and its relay, as the console's host finds them. */
import type { RelayStatus } from '@ringledger/protocol'
import type { ComponentChild } from 'preact'
import { html } from '../html.ts'
import { t } from '../language.ts'
import { whole } from '../texts.ts'

/** A row of `clusterList --relays`. */
export interface GroupAddress {
  readonly cluster: string
  readonly broker: string
  readonly groupAddress: string
  readonly silence?: string
  readonly rejection?: string
  readonly relay?: RelayStatus
}

export function groupAddressLine(row: GroupAddress): ComponentChild {
  const { groupAddress, silence, relay } = row
  const problem = problemOf(row)
  const served =
    relay &&
    t('Relay: {release}. Its connections: {count}.', {
      release: relay.release,
      count: whole(relay.connections),
    })
  return html`<p class=${problem ? 'bad' : 'quiet'} title=${silence}>
    ${t('Group address: {address}.', { address: groupAddress })} ${served} ${problem}</p>`
}

function problemOf({ silence, rejection, relay }: GroupAddress): string | undefined {
  if (silence !== undefined) return t('It does not respond to this host.')
  if (rejection !== undefined) return t('Its status is unknown: {reason}', { reason: rejection })
  if (relay?.leader === '') return t('It reaches no leader.')
  return relay?.nameServerProblem ? t('It reaches no name server.') : undefined
}
