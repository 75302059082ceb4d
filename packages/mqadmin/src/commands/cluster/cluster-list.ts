/** clusterList: prints every broker with its state, including those that do not respond. */

import type { Cell, Degradation } from '@ringledger/base'
import type { ReplicaView } from '@ringledger/engine/membership-steps'
import type { Admin } from '../../client/admin.ts'
import type { AdminCommand } from '../../client/command.ts'
import { answerOf, factOrDenial } from '../../client/fact.ts'
import { durationText, sizeText } from '../../client/text.ts'
import { columns, type Section, type View } from '../../client/view.ts'
import { type KnownBrokers, promptlyKnownBrokers } from '../../queries/known-brokers.ts'
import { type Broker, compare, listedBrokers } from '../../queries/queries.ts'
import {
  degradationsIn,
  isReplicating,
  PROGRESS_COLUMNS,
  progressAt,
  progressRow,
  standbyBehindMs,
} from '../../queries/replica-health.ts'
import { isLearner, replicaName } from '../../queries/replica-names.ts'
import {
  listedReplicas,
  missingReplicas,
  NOT_LISTED,
  type ReplicaState,
} from '../../queries/replica-states.ts'
import { witnessesIn, witnessState } from '../../queries/witnesses.ts'
import { groupAddressList } from './group-address-list.ts'

interface Options {
  readonly clusterName?: string
  readonly moreStats?: boolean
  readonly replication?: boolean
  readonly missing?: boolean
  readonly ownAddresses?: boolean
  readonly relays?: boolean
}

/** According to the other replicas too, so it is also known of one that does not respond. */
interface Health {
  readonly degraded: Degradation | undefined
  readonly replicating: boolean | undefined
  readonly roundTripMs: number | undefined
}

interface StateWithProgress extends ReplicaState {
  /** Empty unless the replica leads. */
  readonly progress: readonly ReplicaView[]
}

interface SiteState {
  readonly siteName?: string | undefined
  readonly standby?: true
  readonly behindMs?: number | undefined
  readonly fenced?: true
}

interface Row extends StateWithProgress {
  readonly site: SiteState
  readonly health: Health
  /** Of a leader. The table shows it as routes do, because Apache's tools accept no other master. */
  readonly groupAddress: string | undefined
}

const HOUR_MS = 3_600_000

export const clusterList: AdminCommand<Options> = {
  name: 'clusterList',
  summary: 'List clusters and their brokers with version, throughput, disk usage and role.',
  options: [
    { flags: '-c, --clusterName <cluster>', description: 'only this cluster' },
    { flags: '-m, --moreStats', description: 'show daily message counts instead' },
    {
      flags: '--replication',
      description: "show each replica's health, lag and round trip instead",
    },
    { flags: '--missing', description: 'also list replicas that are down, with the id -1' },
    {
      flags: '--own-addresses',
      description: "show the leader's own address instead of the group address",
    },
    { flags: '--relays', description: 'show the group addresses and their relays instead' },
  ],
  example: 'clusterList -n 127.0.0.1:9876',
  async run(admin, { clusterName, moreStats, replication, missing, ownAddresses, relays }) {
    if (relays === true) return groupAddressList(admin, await listedBrokers(admin, clusterName))
    const known = missing === true ? await promptlyKnownBrokers(admin, clusterName) : new Map()
    const brokers = await listedBrokers(admin, clusterName)
    const listed = await listedReplicas(admin, brokers, known)
    // Missing credentials must not be reported as an outage.
    const [first] = listed
    if (first?.refusal?.isUnknownCaller && listed.every(({ refusal }) => refusal)) {
      throw first.refusal
    }
    const others = missing === true ? await missingReplicas(admin, listed, known) : []
    const fenced = missing === true ? fencedReplicas(brokers) : []
    const down = others.filter((one) => !fenced.some(({ address }) => address === one.address))
    const all = [...listed, ...down, ...fenced].sort(inOrder)
    const states = await Promise.all(all.map((state) => withProgress(admin, state)))
    const groupAddresses = new Map(brokers.map(({ name, groupAddress }) => [name, groupAddress]))
    const routed = states.map((state) => ({
      ...state,
      health: healthOf(state, states),
      site: siteOf(state, states, brokers, known),
      groupAddress: state.id === 0 && !ownAddresses ? groupAddresses.get(state.broker) : undefined,
    }))
    if (replication === true)
      return viewOf(routed, [replicationTable(routed), ...healthNotes(routed)])
    return viewOf(
      routed,
      moreStats === true
        ? [dayTable(routed)]
        : [
            loadTable(routed),
            ...witnessTable(routed),
            ...healthNotes(routed),
            ...leaderNotes(routed),
          ],
    )
  },
}

/** Sorts by broker group, with the leader first and missing replicas last. */
function inOrder(left: ReplicaState, right: ReplicaState): number {
  const rank = ({ id }: ReplicaState): number => (id === NOT_LISTED ? Number.MAX_VALUE : id)
  return (
    compare(left.cluster, right.cluster) ||
    compare(left.broker, right.broker) ||
    rank(left) - rank(right) ||
    compare(left.selfId ?? '', right.selfId ?? '')
  )
}

async function withProgress(admin: Admin, state: ReplicaState): Promise<StateWithProgress> {
  const leads = state.runtime?.or('raftRole', undefined) === 'leader'
  const progress = leads ? answerOf(await factOrDenial(progressAt(admin, state.address))) : []
  return { ...state, progress: progress ?? [] }
}

function healthOf(
  { broker, id, selfId }: ReplicaState,
  states: readonly StateWithProgress[],
): Health {
  const members = states.filter((one) => one.broker === broker)
  const ownId = selfId ?? `n${id - 1}`
  const progress = members.flatMap((one) => one.progress).find((one) => one.id === ownId)
  return {
    degraded: degradationsIn(members.map(({ runtime }) => runtime)).get(ownId),
    replicating: progress && isReplicating(progress),
    roundTripMs: progress?.roundTripMs,
  }
}

function fencedReplicas(brokers: readonly Broker[]): ReplicaState[] {
  return brokers.flatMap(({ cluster, name: broker, replicas = [] }) =>
    [...replicas].flatMap(([address, { fenced, selfId }]) =>
      fenced ? { cluster, broker, id: NOT_LISTED, address, selfId, runtime: undefined } : [],
    ),
  )
}

function siteOf(
  { broker, address, selfId, runtime }: ReplicaState,
  states: readonly StateWithProgress[],
  brokers: readonly Broker[],
  known: KnownBrokers,
): SiteState {
  const origin = brokers.find(({ name }) => name === broker)?.replicas?.get(address)
  const siteName =
    runtime?.optional('siteName') ?? origin?.siteName ?? known.get(broker)?.sites?.[address]
  if (origin?.fenced) return { siteName, fenced: true }
  const leader = states.find((one) => one.broker === broker && one.progress.length > 0)
  const progress = leader?.progress.find(({ id }) => id === (selfId ?? origin?.selfId))
  const isRemote = siteName !== undefined && siteName !== leader?.runtime?.optional('siteName')
  if (!runtime?.optional('standby') && !(isRemote && progress?.votes === false)) return { siteName }
  return { siteName, standby: true, behindMs: standbyBehindMs(runtime, progress) }
}

/** These also cover witnesses, and replicas that are not registered. */
function healthNotes(rows: readonly Row[]): Section[] {
  const lines = [...Map.groupBy(rows, ({ broker }) => broker)].flatMap(([broker, members]) =>
    Array.from(
      degradationsIn(members.map(({ runtime }) => runtime)),
      ([id, cause]) => `${id} of ${broker} is degraded: ${cause}`,
    ),
  )
  return lines.length === 0 ? [] : [{ kind: 'text', text: lines.join('\n') }]
}

function replicationTable(states: readonly Row[]): Section {
  return {
    kind: 'table',
    columns: columns('Broker', ...PROGRESS_COLUMNS),
    rows: states.flatMap(({ broker, runtime, progress }) =>
      progress.map((one) => [broker, ...progressRow(one, runtime?.or('raftLeaderId', undefined))]),
    ),
    empty: 'no leader reports its followers',
  }
}

function leaderNotes(rows: readonly Row[]): Section[] {
  const lines = rows.flatMap(({ broker, address, groupAddress }) =>
    groupAddress === undefined
      ? []
      : `${groupAddress} is the group address of ${broker}; its leader is at ${address}`,
  )
  return lines.length === 0 ? [] : [{ kind: 'text', text: lines.join('\n') }]
}

function viewOf(states: readonly Row[], sections: readonly Section[]): View {
  const json = states.map(
    ({
      cluster,
      broker,
      id,
      address,
      groupAddress,
      selfId,
      runtime,
      refusal,
      joining,
      health,
      site,
    }) => ({
      cluster,
      broker,
      id,
      address,
      groupAddress,
      name: replicaName(selfId, address),
      answers: runtime !== undefined,
      ...(isLearner(selfId, runtime?.optional('dLegerLearners')) ? { learner: true } : {}),
      refusal: refusal?.message,
      joining,
      ...health,
      ...site,
      runtime: runtime?.toJSON(),
      status: runtime?.forDisplay(),
    }),
  )
  return { json, sections }
}

const NO_BROKER = 'no broker has registered at this name server'

function loadTable(states: readonly Row[]): Section {
  return {
    kind: 'table',
    columns: columns(
      'Cluster',
      'Broker',
      '>Id',
      'Address',
      'Version',
      '>In/s',
      '>Out/s',
      '>Queued',
      '>Hours',
      '>Disk',
      'Replica',
      'Release',
      'Active',
    ),
    rows: states.map(
      ({
        cluster,
        broker,
        id,
        address,
        groupAddress,
        selfId,
        runtime,
        refusal,
        joining,
        site,
      }): Cell[] => {
        const place = [cluster, broker, id, groupAddress ?? address]
        const silent = joining ? 'joining' : refusal ? 'rejected' : 'no response'
        if (runtime === undefined)
          return [...place, '', '', '', '', '', '', selfId, '', site.fenced ? 'fenced' : silent]
        const shown = runtime.forDisplay()
        return [
          ...place,
          shown.brokerVersionDesc,
          shown.putTps?.[0]?.toFixed(2),
          (shown.getTransferredTps ?? shown.getTransferedTps)?.[0]?.toFixed(2),
          shown.sendThreadPoolQueueSize,
          hoursSince(shown.earliestMessageTimeStamp),
          percent(shown.commitLogDiskRatio),
          isLearner(selfId, shown.dLegerLearners)
            ? `${selfId} (${site.standby ? 'standby site' : 'learner'})`
            : selfId,
          shown.release,
          String(runtime.or('brokerActive', true)),
        ]
      },
    ),
    empty: NO_BROKER,
  }
}

function witnessTable(states: readonly Row[]): Section[] {
  const rows = states.flatMap(({ broker, runtime }) =>
    witnessesIn(runtime).map((witness): Cell[] => {
      const { id, address, disk, release } = witness
      const free = disk && sizeText(disk.freeBytes)
      const fullIn =
        disk && (disk.fullInMs < 0 ? 'not growing' : durationText(disk.fullInMs / 1000))
      const state = witnessState(witness)
      return [
        broker,
        id,
        address,
        state,
        release,
        free,
        fullIn,
        runtime?.optional('raftDataCopies'),
      ]
    }),
  )
  const names = columns(
    'Broker',
    'Witness',
    'Address',
    'State',
    'Release',
    '>Free',
    'Full in',
    '>Copies of older messages',
  )
  return rows.length === 0 ? [] : [{ kind: 'table', columns: names, rows, empty: '' }]
}

function dayTable(states: readonly ReplicaState[]): Section {
  return {
    kind: 'table',
    columns: columns(
      'Cluster',
      'Broker',
      '>Id',
      '>In yesterday',
      '>In today',
      '>Out yesterday',
      '>Out today',
    ),
    rows: states.map(({ cluster, broker, id, runtime }): Cell[] => {
      const shown = runtime?.forDisplay() ?? {}
      return [
        cluster,
        broker,
        id,
        growth(shown.msgPutTotalYesterdayMorning, shown.msgPutTotalTodayMorning),
        growth(shown.msgPutTotalTodayMorning, shown.msgPutTotalTodayNow),
        growth(shown.msgGetTotalYesterdayMorning, shown.msgGetTotalTodayMorning),
        growth(shown.msgGetTotalTodayMorning, shown.msgGetTotalTodayNow),
      ]
    }),
    empty: NO_BROKER,
  }
}

function growth(from: number | undefined, to: number | undefined): number | undefined {
  return from === undefined || to === undefined ? undefined : to - from
}

function hoursSince(timestampMs: number | undefined): string | undefined {
  if (timestampMs === undefined || timestampMs <= 0) return undefined
  return (Math.max(0, Date.now() - timestampMs) / HOUR_MS).toFixed(2)
}

function percent(ratio: number | undefined): string | undefined {
  return ratio !== undefined && ratio >= 0 ? `${(ratio * 100).toFixed(0)} %` : undefined
}
