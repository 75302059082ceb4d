/** The cluster page: broker groups with their replicas, throughput and send latency. */
import type { StatusValues, WitnessStatus } from '@ringledger/protocol'
import type { ComponentChild } from 'preact'
import { confirmChange } from '../dialogs.ts'
import { html } from '../html.ts'
import { type Text, t } from '../language.ts'
import { type Column, failure, renderResponse, table } from '../parts.ts'
import { Plot } from '../plot.ts'
import { clock, duration, since, size, tenths, whole } from '../texts.ts'
import { type BrokerNode, type ReplicaHealth, useCluster } from '../throughput.ts'
import { useResponse } from '../use-response.ts'
import { Findings } from './findings.ts'
import { type GroupAddress, groupAddressLine } from './group-address-line.ts'

/** Apart from the replicas' polls, which a silent group address would delay. */
const ADDRESSES_EVERY_MS = 5_000

export function ClusterView({ isReadOnly }: { isReadOnly: boolean }): ComponentChild {
  const { nodes, error, rates, atSeconds } = useCluster()
  const addresses = useResponse<GroupAddress[]>('clusterList', { relays: true }, ADDRESSES_EVERY_MS)
  const [times, puts, gots, sends] = rates
  if (nodes === undefined) return renderResponse({ value: nodes, error }, () => undefined)
  const groups = Map.groupBy(nodes, titleOf)
  const addressOf = new Map(addresses.value?.map((one) => [titleOf(one), one]))
  const missing = nodes.filter(({ answers, refusal, joining }) => !answers && !refusal && !joining)
  const unhealthy = [...nodes, ...nodes.flatMap(witnessesOf)].filter((one) => health(one))
  const fault = [...missing, ...unhealthy, ...leaderless(groups)]
    .map(({ address }) => address)
    .join()
  const stale =
    error &&
    html`<p class="bad">${t('Stale data, last updated at {time}.', { time: clock(atSeconds ?? 0) })}</p>`
  return html`
    ${failure(error)}
    ${error ? stale : html`<${Findings} trouble=${fault} isReadOnly=${isReadOnly} />`}
    <div class=${error ? 'stale' : ''}>
      <div class="plots">
        <${Plot} title=${t('Inbound messages/s')} times=${times} values=${puts} />
        <${Plot} title=${t('Outbound messages/s')} times=${times} values=${gots} />
        <${Plot} title=${t('Send latency p99, ms')} times=${times} values=${sends}
          text=${tenths} />
      </div>
      ${[...groups].map(([name, members]) => group(name, members, addressOf.get(name), isReadOnly))}
    </div>`
}

function titleOf({ cluster, broker }: Pick<BrokerNode, 'cluster' | 'broker'>): string {
  return `${cluster} / ${broker}`
}

/** The replicas of broker groups that have no leader. */
function leaderless(groups: ReadonlyMap<string, readonly BrokerNode[]>): BrokerNode[] {
  return [...groups.values()].filter((members) => !members.some(({ id }) => id === 0)).flat()
}

const COLUMNS: Column[] = [
  'Replica',
  'Role',
  '>Replication lag',
  '>Round trip',
  '>Disk',
  'Release',
  'Uptime',
  '',
]

function group(
  name: string,
  members: readonly BrokerNode[],
  address: GroupAddress | undefined,
  isReadOnly: boolean,
): ComponentChild {
  const leader = members.find(({ id }) => id === 0)
  const term = leader?.status?.raftTerm
  return html`<section class="card" aria-label=${name}>
    <h2>${name} <span class="quiet">${term !== undefined && t('term {term}', { term })}</span></h2>
    ${leader === undefined && html`<p class="bad">${t('No leader: this broker group rejects sends.')}</p>`}
    ${table(
      COLUMNS,
      [...members.map((member) => row(member, leader, isReadOnly)), ...witnessRows(leader)],
      '',
    )}
    ${address && groupAddressLine(address)}
    ${copies(leader?.status ?? {})}
    ${backup(leader?.status ?? {})}
    ${topicHistory(leader?.status ?? {})}
  </section>`
}

const CAUSES: Readonly<Record<string, Text>> = {
  disk_full: 'full disk',
  slow_disk: 'slow disk',
  stuck_thread: 'stuck thread',
  slow_dispatch: 'slow dispatch',
  no_name_server: 'not registered',
  blocked_dispatch: 'blocked dispatch',
}

/** Undefined for a healthy replica. */
function health({ degraded, replicating }: ReplicaHealth): ComponentChild {
  if (degraded !== undefined) {
    const known = CAUSES[degraded]
    const cause = known === undefined ? degraded : t(known)
    return html`<b class="bad">${t('degraded: {cause}', { cause })}</b>`
  }
  return replicating === false ? html`<b class="bad">${t('not replicating')}</b>` : undefined
}

function roundTrip({ roundTripMs }: ReplicaHealth): string {
  return roundTripMs === undefined ? '' : t('{time} ms', { time: tenths(roundTripMs) })
}

function witnessesOf(leader: BrokerNode | undefined): readonly WitnessStatus[] {
  return leader?.status?.raftWitnesses ?? []
}

function witnessRows(leader: BrokerNode | undefined): (readonly unknown[])[] {
  return witnessesOf(leader).map((witness) => {
    const { id, address, connected, behindBytes, disk, release } = witness
    const name = html`<span title=${address}>${id}</span>`
    if (!connected) return [name, html`<b class="bad">${t('witness, down')}</b>`]
    const space =
      disk === undefined || disk.fullInMs < 0
        ? disk && t('{size} free', { size: size(disk.freeBytes) })
        : html`<b class="bad">${t('full in {duration}', { duration: duration(disk.fullInMs) })}</b>`
    const role = html`<span title=${t('Votes, and keeps only what a data replica still lacks.')}>${t('witness')}</span>`
    return [
      name,
      html`${role} ${health(witness)}`,
      size(behindBytes),
      roundTrip(witness),
      space,
      release,
    ]
  })
}

function orUnknown(value: number | undefined, format: (value: number) => string): string {
  return value === undefined ? t('unknown') : format(value)
}

function copies({ raftDataCopies: count }: StatusValues): ComponentChild {
  if (count === undefined) return undefined
  return html`<p class=${count === 1 ? 'bad' : 'quiet'}>${t('Copies of older messages: {count}.', { count })}</p>`
}

function backup(status: StatusValues): ComponentChild {
  const { backupState: state, backupAgeMs: ageMs } = status
  if (state === undefined) return undefined
  const age =
    ageMs === undefined
      ? t('Backup: no restore is known to work.')
      : t('Backup: a restore would lack up to {duration}.', {
          duration: duration(ageMs, Math.ceil),
        })
  const requests = t('To upload: {size}. Failed requests: {count}.', {
    size: orUnknown(status.backupLagBytes, size),
    count: orUnknown(status.backupFailedRequests, whole),
  })
  const isWell = state === 'continuous' && status.backupProblem === ''
  return html`<p class=${isWell ? 'quiet' : 'bad'}>${age} ${state !== 'unknown' && requests}</p>`
}

function topicHistory(status: StatusValues): ComponentChild {
  if (status.historyProblem === undefined) return undefined
  const stored = t('History: {size} before compression. Topics: {count}.', {
    size: orUnknown(status.historyBytes, size),
    count: orUnknown(status.historyTopics, whole),
  })
  const requests = t('Log kept for its upload: {size}. Failed requests: {count}.', {
    size: orUnknown(status.historyLagBytes, size),
    count: orUnknown(status.historyFailedRequests, whole),
  })
  const isWell = status.historyProblem === '' && status.historyReadProblem === ''
  return html`<p class=${isWell ? 'quiet' : 'bad'}>${stored} ${requests}</p>`
}

function row(
  member: BrokerNode,
  leader: BrokerNode | undefined,
  isReadOnly: boolean,
): readonly unknown[] {
  const { id, address, status, refusal } = member
  const site = member.siteName && html` <span class="quiet">${member.siteName}</span>`
  const name = html`<span title=${address}>${member.name}</span>${site}`
  if (member.fenced === true) {
    const reason = t('Its broker group was superseded. It keeps its data, and serves no client.')
    return [name, html`<b class="bad" title=${reason}>${t('fenced')}</b>`]
  }
  if (member.joining !== undefined) {
    const { isConnected, behindBytes } = member.joining
    const state = isConnected ? t('joining') : t('joining, not connected yet')
    return [name, html`<b>${state}</b>`, isConnected && size(behindBytes)]
  }
  if (refusal !== undefined) {
    return [
      name,
      html`<span class="quiet" title=${refusal}>${t('no permission to read its metrics')}</span>`,
    ]
  }
  if (status === undefined) {
    return [
      html`<b class="bad" title=${address}>${member.name}</b>${site}`,
      member.degraded === undefined
        ? html`<b class="bad">${member.replicating ? t('unreachable') : t('down')}</b>`
        : health(member),
      member.standby && standbyLag(member),
    ]
  }
  const disk = status.commitLogDiskRatio
  const votes = status.raftRole !== undefined && member.learner !== true
  const canLead = id > 0 && !isReadOnly && votes && health(member) === undefined
  return [
    name,
    html`${role(member)} ${health(member)}`,
    member.standby ? standbyLag(member) : behind(status, leader?.status),
    roundTrip(member),
    disk !== undefined && disk >= 0 ? `${whole(disk * 100)} %` : '',
    status.release ?? status.brokerVersionDesc,
    orUnknown(status.bootTimestamp, since),
    canLead && html`<button onClick=${() => makeLeader(member)}>${t('Make leader')}</button>`,
  ]
}

function role({ id, learner, standby }: BrokerNode): ComponentChild {
  if (id === 0) return html`<b class="good">${t('leader')}</b>`
  if (standby === true)
    return html`<span title=${t('Replicates the log, and serves no client until its site takes over.')}>${t('standby site')}</span>`
  if (learner === true)
    return html`<span title=${t('Replicates the log without voting.')}>${t('learner')}</span>`
  return id > 0 ? t('follower') : html`<span class="bad">${t('running, no leader')}</span>`
}

/**
 * A disaster would lose the messages of this time, so the replica's own figure is rounded up. The
 * leader's figure is only a lower bound, because it starts again at a failover.
 */
function standbyLag({ behindMs = 0, status }: BrokerNode): string {
  if (status?.standbyBehindMs !== undefined) return duration(behindMs, Math.ceil)
  if (behindMs < 1_000) return t('unknown')
  return t('at least {duration}', { duration: duration(behindMs, Math.floor) })
}

function behind(own: StatusValues, leading: StatusValues | undefined): string {
  if (leading?.commitLogMaxOffset === undefined || own.commitLogMaxOffset === undefined) return ''
  const bytes = leading.commitLogMaxOffset - own.commitLogMaxOffset
  // Replicas do not respond at the same instant, so a small difference is not replication lag.
  return bytes < 1024 * 1024 ? '0' : size(bytes)
}

function makeLeader({ broker, cluster, id, name }: BrokerNode): void {
  confirmChange(
    'electMaster',
    {
      title: t('Make {name} the leader?', { name }),
      text: t('Clients switch to the new leader within a fraction of a second.'),
      action: t('Make leader'),
      done: () => {},
    },
    () => ({ brokerId: id, brokerName: broker, clusterName: cluster }),
  )
}
