/**
 * GET_BROKER_RUNTIME_INFO (28). Invariant: the response has every key of RocketMQ 4.9 and 5.4, in
 * their format, because tools such as rocketmq-exporter report no metrics at all if one is missing.
 * Components that this broker lacks (thread pools, a timer wheel, a page cache lock) are reported
 * as 0.
 */

import { type DiskLevel, releaseText } from '@ringledger/base'
import { copiesOf } from '@ringledger/engine/membership-steps'
import { memberAt } from '@ringledger/engine/settings'
import {
  BrokerStatus,
  jsonBody,
  OWN_VERSION,
  OWN_VERSION_TEXT,
  RequestCode,
  ResponseCode,
  type StatusValues,
  SystemTopic,
} from '@ringledger/protocol'
import { formatPeers, isPlain } from '@ringledger/settings'
import { regrouped, SEND_TIME_BOUNDS_MS } from '../../../metrics/bounds.ts'
import { diskUsageOf } from '../../../shared/disk-state.ts'
import type { Caller } from '../../common/context/request.ts'
import type { RoleView } from '../../common/context/role.ts'
import { loaded } from '../../common/context/sliced-requests.ts'
import { StatName, WHOLE_BROKER } from '../../common/stats/stats.ts'
import type { AdminContext, AnyHandler, Needs, SlicedHandler } from '../context.ts'
import { slowClientFields } from '../metrics/client-memory.ts'
import { limitUsages } from '../metrics/limit-usage.ts'
import { slowFailoverClients } from './slow-failovers.ts'

/** Time spans of the rates in `putTps` and its like. */
const RATE_SPANS_MS = [10_000, 60_000, 600_000]
const MAX_LOOKED_AT = 200_000

export const handleRuntimeInfo: SlicedHandler = function* ({ ext, caller }, context) {
  yield* context.putCounts.refresh()
  const consumers = yield* context.consuming.status(ext.withKeyedTopics === 'true')
  const slow = ext.withSlowFailovers === 'true' ? yield* slowFailoverClients(context) : undefined
  const status = yield* loaded(context, () =>
    BrokerStatus.of({
      ...consumers,
      slowFailoverClients: slow,
      ...clientProblems(caller, context),
      ...identity(context),
      ...elections(context),
      ...messageTotals(context),
      ...logState(context),
      ...diskState(context),
      deletionBlockedBy: context.retention.obstacle,
      limitedGroups: context.stats.rejectedClients.limitHits(context.clock.monotonicMs()),
      ...slowClientFields(context),
      limits: limitUsages(context),
      ...delayProgress(context),
      ...unfinished(context),
      ...backupState(context),
      ...context.openWork().repair.status,
      ...context.stuck.status,
      ...historyState(context),
      lastDueMs: ext.withLastDue === 'true' ? lastDueMs(context) : undefined,
      ...sendTimes(context),
      getMessageEntireTimeMax: Math.ceil(context.stats.longestReadMs),
      sendThreadPoolQueueSize: 0,
    }),
  )
  const table = { ...status.toJSON(), ...ABSENT_PARTS }
  return { code: ResponseCode.SUCCESS, body: jsonBody({ table }) }
}

function elections({ clock, role, store }: Needs<'clock' | 'role' | 'store'>): StatusValues {
  const ageMsOf = (atMs: number): number => Math.floor(clock.monotonicMs() - atMs)
  const { unplannedElectionsMs = [], leaderChangesMs = [] } = role
  return {
    raftElectionAgesMs: unplannedElectionsMs.map(ageMsOf),
    raftLeaderChangeAgesMs: leaderChangesMs.length > 0 ? leaderChangesMs.map(ageMsOf) : undefined,
    raftTermAfterCrash: store.lastExitWasClean ? undefined : role.firstTerm,
  }
}

function backupState({ openWork }: Needs<'openWork'>): StatusValues {
  const { view } = openWork().backup
  if (view === undefined) return {}
  return {
    backupState: view.state,
    backupAgeMs: view.ageMs && Math.ceil(view.ageMs),
    backupLagBytes: view.lagBytes,
    backupProblem: view.problem,
    backupFailedRequests: view.failedRequests,
  }
}

function historyState({ openWork, store }: Needs<'openWork' | 'store'>): StatusValues {
  const { topics } = store.state.history
  if (topics.size === 0) return {}
  const { view } = openWork().history
  return {
    historyTopics: topics.size,
    historyBytes: topics.values().reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
    historyReadProblem: store.history.lookups.recentFailure,
    historyLagBytes: view?.lagBytes,
    historyAwaitedMs: view && Math.floor(view.awaitedMs),
    historyProblem: view?.problem,
    historyFailedRequests: view?.failedRequests,
  }
}

/** It names users, so of RocketMQ 4's accounts only administrators get it. */
function clientProblems(caller: Caller | undefined, context: AdminContext): StatusValues {
  const gate = context.access?.gate
  const need = {
    type: 'Cluster',
    name: context.settings.brokerClusterName,
    actions: ['Get'],
  } as const
  if (gate === undefined) return { rejectedClients: context.consuming.lastingRejections() }
  if (!gate.allows(caller, RequestCode.GET_BROKER_RUNTIME_INFO, need)) return {}
  const rejected = gate.deniedClients.recent((group) => {
    return context.store.state.groups.has(group) && context.consumers.of(group).members.length === 0
  })
  const invalid = context.access?.invalidDenials() ?? []
  return {
    rejectedClients: [...gate.deniedClients.lasting(), ...context.consuming.lastingRejections()],
    rejectedConsumers: rejected.length > 0 ? rejected : undefined,
    invalidDenials: invalid.length > 0 ? invalid : undefined,
  }
}

/** For `mqadmin drain` and `doctor`. */
function unfinished({ store, openWork }: Needs<'openWork' | 'store'>): StatusValues {
  const abandoned = store.queues.find(SystemTopic.TRANS_CHECK_MAX_TIME, 0)
  return {
    waitingTimers: store.timers.size,
    openTransactions: openWork().transactions.openCount ?? 0,
    storedAbandonedTransactions: abandoned ? abandoned.maxOffset - abandoned.minOffset : 0,
    unacknowledgedPops: openWork().pop.openPops,
    popLimitedGroups: openWork().pop.limitedGroups,
  }
}

/**
 * The latest delivery time of a pending delayed message; 0 if there is none. The scan is bounded,
 * so it can miss some timer messages.
 */
function lastDueMs({ store }: Needs<'store'>): number {
  const { timers, queues, state } = store
  let lastMs = 0
  const looked = Math.min(timers.maxOffset, timers.floor + MAX_LOOKED_AT)
  for (let at = timers.floor; at < looked;) {
    const next = timers.read(at, looked - at, (_, dueMs) => {
      lastMs = Math.max(lastMs, dueMs)
    })
    if (next <= at) break
    at = next
  }
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  for (let level = 1; level <= store.storedDelayLevels; level++) {
    const queue = queues.find(SystemTopic.SCHEDULE, level - 1)
    if (queue === undefined || queue.maxOffset <= state.delayOffset(level)) continue
    if (queue.unitAt(queue.maxOffset - 1, unit)) lastMs = Math.max(lastMs, unit.tagsCode)
  }
  return lastMs
}

/** Each bucket with its upper bound. RocketMQ counts whole milliseconds. */
const PUT_TIME_SPANS: readonly (readonly [span: string, boundMs: number])[] = [
  ['<=0ms', 1],
  ['0~10ms', 10],
  ['10~50ms', 50],
  ['50~100ms', 100],
  ['100~200ms', 200],
  ['200~500ms', 500],
  ['500ms~1s', 1_000],
  ['1~2s', 2_000],
  ['2~3s', 3_000],
  ['3~4s', 4_000],
  ['4~5s', 5_000],
  ['5~10s', 10_000],
  ['10s~', Number.POSITIVE_INFINITY],
]

/** Send latency during the last minute. */
function sendTimes({ requestTimes: { sendLatency } }: Needs<'requestTimes'>): StatusValues {
  const bounds = PUT_TIME_SPANS.slice(0, -1).map(([, boundMs]) => boundMs)
  const counts = regrouped(sendLatency.recentCounts(), SEND_TIME_BOUNDS_MS, bounds)
  return {
    putMessageDistributeTime: PUT_TIME_SPANS.map(
      ([span], index) => `[${span}]:${counts[index]} `,
    ).join(''),
    putMessageEntireTimeMax: Math.ceil(sendLatency.recentMs(1)),
    putLatency50: sendLatency.recentMs(0.5),
    putLatency99: sendLatency.recentMs(0.99),
    putLatency999: sendLatency.recentMs(0.999),
  }
}

/**
 * Metrics that only Apache's broker has; the tools need the keys. The capacities are Apache's
 * defaults, so that no tool reports a queue as full.
 */
const ABSENT_PARTS: Readonly<Record<string, string>> = {
  putMessageFailedTimes: '0',
  dispatchMaxBuffer: '0',
  remainTransientStoreBufferNumbs: '2147483647',
  sendThreadPoolQueueCapacity: '10000',
  pullThreadPoolQueueCapacity: '100000',
  litePullThreadPoolQueueCapacity: '100000',
  queryThreadPoolQueueCapacity: '20000',
  ackThreadPoolQueueCapacity: '100000',
  EndTransactionThreadPoolQueueCapacity: '100000',
  sendThreadPoolQueueHeadWaitTimeMills: '0',
  pullThreadPoolQueueSize: '0',
  pullThreadPoolQueueHeadWaitTimeMills: '0',
  litePullThreadPoolQueueSize: '0',
  litePullThreadPoolQueueHeadWaitTimeMills: '0',
  queryThreadPoolQueueSize: '0',
  queryThreadPoolQueueHeadWaitTimeMills: '0',
  ackThreadPoolQueueSize: '0',
  ackThreadPoolQueueHeadWaitTimeMills: '0',
  EndTransactionQueueSize: '0',
  pageCacheLockTimeMills: '0',
  timerReadBehind: '0',
  timerOffsetBehind: '0',
  timerCongestNum: '0',
  timerEnqueueTps: '0.0',
  timerDequeueTps: '0.0',
}

function identity(
  context: Needs<
    | 'access'
    | 'clock'
    | 'damagedEntries'
    | 'diskFull'
    | 'liveSettings'
    | 'role'
    | 'settings'
    | 'startedAtMs'
  >,
): StatusValues {
  const { clock, startedAtMs, role, diskFull, damagedEntries, access } = context
  const runtimeSeconds = Math.floor((clock.wallMs() - startedAtMs) / 1000)
  return {
    brokerVersionDesc: OWN_VERSION_TEXT,
    brokerVersion: OWN_VERSION,
    brokerActive: true,
    bootTimestamp: startedAtMs,
    wallClockMs: clock.wallMs(),
    startAcceptSendRequestTimeStamp: 0,
    runtime: Math.max(runtimeSeconds, 0),
    raftRole: role.role,
    raftTerm: role.term,
    raftLeaderId: role.leaderId,
    raftLeaderWaits: (role.role === 'leader' && !role.serving) || undefined,
    raftGroupId: role.standing?.groupId,
    raftBlocked: role.standing?.blocked,
    raftRecovering: role.standing?.isRecovering,
    raftAdmitsWithoutSecret: role.standing?.admitsWithoutSecret || undefined,
    raftSecretMismatches: role.standing?.secretMismatchIds?.join(', ') || undefined,
    diskFull: diskFull(),
    // Each `DiskLevel` rejects one more kind.
    diskLevel: (['message', 'copy', 'record'] as const).filter(diskFull).length as DiskLevel,
    damagedEntries: damagedEntries(),
    consumptionPaused: context.settings.pauseConsumption || undefined,
    release: releaseText(),
    ...membership(context),
    ...degradations(role),
    ...siteState(context),
    aclFilesDigest: access?.gate.filesDigest || undefined,
  }
}

/**
 * Lets tools identify this replica and detect missing ones without permission to read the
 * configuration. After a membership change, `dLegerLearners` lists the learners.
 */
function membership({
  settings,
  liveSettings,
  role,
}: Needs<'liveSettings' | 'role' | 'settings'>): StatusValues {
  if (isPlain(settings)) return {}
  if (role.members.length > 0) {
    const learners = role.members.filter(({ votes }) => !votes)
    return {
      dLegerSelfId: settings.dLegerSelfId,
      dLegerPeers: formatPeers(role.members.map(({ id, address }) => memberAt(id, address))),
      dLegerLearners: learners.map(({ id }) => id),
      ...witnesses(role.members, role),
    }
  }
  const shown = new Map(liveSettings.entries())
  const { dLegerSelfId = '', dLegerPeers = '' } = Object.fromEntries(shown)
  return { dLegerSelfId, dLegerPeers, ...witnesses(settings.peers, role) }
}

function siteState({
  settings: { siteName },
  role,
  clock,
}: Needs<'clock' | 'role' | 'settings'>): StatusValues {
  const { standbySite } = role
  const untilMs = Math.floor(standbySite?.completeUntilMs ?? 0)
  return {
    siteName: siteName || undefined,
    standby: standbySite && true,
    standbyCompleteUntilMs: standbySite && untilMs,
    standbyHearsLeader: standbySite?.hearsLeader,
    standbyBehindMs: untilMs > 0 ? Math.max(0, clock.wallMs() - untilMs) : undefined,
  }
}

/** A stalled replica responds to no tool, so every replica also reports on its peers. */
function degradations({ degraded = [] }: RoleView): StatusValues {
  const causes = Object.fromEntries(
    degraded.flatMap((one) => (one.degraded ? [[one.id, one.degraded]] : [])),
  )
  return degraded.length === 0 ? {} : { raftDegraded: causes }
}

function witnesses(
  replicas: readonly { readonly id: string; readonly witness?: true }[],
  { serving, progress = [] }: RoleView,
): StatusValues {
  const ids = replicas.filter(({ witness }) => witness).map(({ id }) => id)
  if (ids.length === 0) return {}
  const reported = serving ? progress.filter(({ witness }) => witness) : []
  if (reported.length === 0) return { dLegerWitnesses: ids }
  return { dLegerWitnesses: ids, raftWitnesses: reported, raftDataCopies: copiesOf(progress) }
}

function messageTotals({ clock, stats }: Needs<'clock' | 'stats'>): StatusValues {
  const nowMs = clock.monotonicMs()
  const { todayMorning, yesterdayMorning } = stats.dayTotals
  const ratesOf = (name: StatName, of: 'value' | 'times' = 'value'): number[] =>
    RATE_SPANS_MS.map((spanMs) => stats.rate(name, WHOLE_BROKER, spanMs, nowMs, of))
  const transferred = ratesOf(StatName.BROKER_GET_NUMS)
  const found = ratesOf(StatName.BROKER_GET_NUMS, 'times')
  const missed = ratesOf(StatName.BROKER_GET_MISSES)
  const put = stats.total(StatName.BROKER_PUT_NUMS, WHOLE_BROKER)
  const putBytes = stats.total(StatName.BROKER_PUT_SIZE, WHOLE_BROKER)
  return {
    putTps: ratesOf(StatName.BROKER_PUT_NUMS),
    getTransferredTps: transferred,
    getTransferedTps: transferred,
    getFoundTps: found,
    getMissTps: missed,
    getTotalTps: found.map((rate, span) => rate + (missed[span] ?? 0)),
    putMessageTimesTotal: put,
    putMessageSizeTotal: putBytes,
    putMessageAverageSize: putBytes / Math.max(put, 1),
    msgPutTotalTodayNow: put,
    msgPutTotalTodayMorning: todayMorning.put,
    msgPutTotalYesterdayMorning: yesterdayMorning.put,
    msgGetTotalTodayNow: stats.total(StatName.BROKER_GET_NUMS, WHOLE_BROKER),
    msgGetTotalTodayMorning: todayMorning.get,
    msgGetTotalYesterdayMorning: yesterdayMorning.get,
  }
}

function logState({ store }: Needs<'store'>): StatusValues {
  const firstPosition = store.queues.logMinPosition
  const firstMessage = store.reader.messageOffsetAt(firstPosition)
  const sizeBytes = store.reader.sizeAt(firstMessage)
  return {
    commitLogMinOffset: firstPosition,
    commitLogMaxOffset: store.dispatchedPosition,
    dispatchBehindBytes: store.undispatchedBytes,
    remainHowManyDataToFlush: sizeText(store.unsyncedBytes),
    earliestMessageTimeStamp: store.reader.storeTimestampAt(firstMessage, sizeBytes),
  }
}

function diskState({ retention, settings }: Needs<'retention' | 'settings'>): StatusValues {
  const { log, rest } = retention.usedRatios
  const { freeBytes, totalBytes } = diskUsageOf(settings.storePathDLedgerCommitLog)
  return {
    commitLogDiskRatio: log,
    commitLogDiskRatio_: new Map([[settings.storePathDLedgerCommitLog, log]]),
    consumeQueueDiskRatio: rest,
    retentionHolders: retention.holders.length > 0 ? retention.holders : undefined,
    diskFullInMs: retention.diskFullInMs,
    commitLogDirCapacity: `Total : ${sizeText(totalBytes)}, Free : ${sizeText(freeBytes)}.`,
  }
}

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']

export function sizeText(sizeBytes: number): string {
  if (sizeBytes < 1024) return `${sizeBytes} B`
  const power = Math.min(Math.floor(Math.log2(sizeBytes) / 10), UNITS.length - 1)
  return `${(sizeBytes / 1024 ** power).toFixed(1)} ${UNITS[power]}`
}

/** For each delay level in use: next offset to deliver, and next offset of the level's queue. */
function delayProgress({ store }: Needs<'store'>): StatusValues {
  const levels = new Map<string, [number, number]>()
  for (let level = 1; level <= store.storedDelayLevels; level++) {
    const maxOffset = store.queues.maxOffset(SystemTopic.SCHEDULE, level - 1)
    if (maxOffset <= 0) continue
    levels.set(String(level), [store.state.delayOffset(level), maxOffset])
  }
  return { scheduleMessageOffset_: levels }
}

export const ADMIN_RUNTIME_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map<number, AnyHandler>([
  [RequestCode.GET_BROKER_RUNTIME_INFO, handleRuntimeInfo],
])
