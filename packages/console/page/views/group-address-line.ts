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
  readonly relay?: RelayStatus
}

export function groupAddressLine({ groupAddress, silence, relay }: GroupAddress): ComponentChild {
  const problem = silence === undefined ? problemOf(relay) : t('It does not respond to this host.')
  const served =
    relay &&
    t('Relay: {release}. Its connections: {count}.', {
      release: relay.release,
      count: whole(relay.connections),
    })
  return html`<p class=${problem ? 'bad' : 'quiet'} title=${silence}>
    ${t('Group address: {address}.', { address: groupAddress })} ${served} ${problem}</p>`
}

function problemOf(relay: RelayStatus | undefined): string | undefined {
  if (relay?.leader === '') return t('It reaches no leader.')
  return relay?.nameServerProblem ? t('It reaches no name server.') : undefined
}
