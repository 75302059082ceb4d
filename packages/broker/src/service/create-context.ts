/** Creates the broker thread's tables and assembles the context. */

import {
  DebugLog,
  type EventLog,
  eventLogOf,
  Guard,
  LedgerError,
  LIMITS,
  LogRateLimiter,
} from '@ringledger/base'
import type { SendMeters } from '@ringledger/hot-path'
import { isEncodable, type MemoryBudget } from '@ringledger/network/shared'
import {
  decodeCommand,
  encodeCommand,
  isRetryTopic,
  LANE_PROPERTY,
  requestName,
  UniqueIds,
} from '@ringledger/protocol'
import { hasBackup, isPlain } from '@ringledger/settings'
import {
  checkFitsSnapshot,
  HISTORY_RETENTION,
  historyRetentionMs,
  LatestTables,
  parseDelayLevels,
  type StateRecord,
} from '@ringledger/store/state'
import type { Histogram } from 'sharedarraybuffer-ringbuffer'
import { maxEntryBytesOf } from '../settings/ledger-settings.ts'
import { LiveSettings } from '../settings/live-settings.ts'
import { debugSwitch } from '../settings/log-level.ts'
import { addressTail, ownHost } from '../shared/addresses/own-host.ts'
import { storeHostOf } from '../shared/addresses/store-host.ts'
import type { CorePort } from '../shared/core-port-api.ts'
import { RETURNED_FLAG } from '../shared/leader-requests.ts'
import { type Response, type Ticket, writeResponse } from '../shared/response-frames.ts'
import { type Access, createAccess } from './access/create-access.ts'
import { derivationProblem, derivingAttributeOf } from './common/configs/derived-configs.ts'
import { SubscriptionGroups } from './common/configs/subscription-groups.ts'
import type { BrokerContext, StoreWithHistory } from './common/context/context.ts'
import { failConnection, failRequest } from './common/context/failures.ts'
import type { OpenWork } from './common/context/open-work.ts'
import type { BrokerReport } from './common/context/report.ts'
import type { RoleView } from './common/context/role.ts'
import { SkippedTime } from './common/context/skipped-time.ts'
import { StateChanges } from './common/context/state-changes.ts'
import type { StoreView } from './common/context/store-view.ts'
import { HistoryReader } from './common/history/history-reader.ts'
import { Deduplicator } from './common/messages/deduplicator.ts'
import { LightQueues } from './common/messages/light-queues.ts'
import { sentMessages } from './common/messages/sent-messages.ts'
import { StuckMessages } from './common/messages/stuck-messages.ts'
import { ClientCalls } from './common/port/client-calls.ts'
import { Connections } from './common/port/connections.ts'
import { Producers } from './common/port/producers.ts'
import { ResponseMemory } from './common/port/response-memory.ts'
import { Meters } from './common/quotas/meters.ts'
import { Quotas } from './common/quotas/quotas.ts'
import { PutCounts } from './common/stats/put-counts.ts'
import { isFailure } from './common/stats/rejected-clients.ts'
import { RequestTimes } from './common/stats/request-times.ts'
import { BrokerStats, StatName, WHOLE_BROKER } from './common/stats/stats.ts'
import { ClusterRoutes } from './common/topics/cluster-routes.ts'
import { Topics } from './common/topics/topics.ts'
import { Consuming } from './consuming/api.ts'
import type { ConsumingContext, Needs } from './consuming/context.ts'
import { QueueLocks } from './consuming/groups/locks.ts'
import { Consumers } from './consuming/groups/members/consumers.ts'
import { RebalanceNotifier } from './consuming/groups/members/rebalance-notifier.ts'
import { beginsAtFirst } from './consuming/groups/offsets/initial-offsets.ts'
import { ConsumerOffsets } from './consuming/groups/offsets/offsets.ts'
import { LiteClients } from './consuming/lite/lite-clients.ts'
import { PopLongPolls } from './consuming/pop/delivery/long-polling.ts'
import { openPopPosition } from './consuming/pop/records/checkpoint-log.ts'
import { PriorityOrder } from './consuming/pull/priority-order.ts'
import { PullLongPolls } from './consuming/pull/pull-long-polls.ts'
import { PullRedirects } from './consuming/pull/pull-redirects.ts'
import { LongPolls, type OnPollFailure } from './consuming/scan/long-polls.ts'
import { Producing, type ProducingApi } from './producing/api.ts'
import type { ProducingContext } from './producing/context.ts'
import { TimerRecalls } from './producing/timers/timer-recalls.ts'
import { openTransactionPosition } from './producing/transactions/outcome-log.ts'
import type { StorageContext } from './storage/context.ts'
import type { MigratedState } from './storage/migration/migration-records.ts'
import type { LogSegments } from './storage/retention/log-segments.ts'
import { Retention } from './storage/retention/retention.ts'
import { BucketProbe } from './storage/tier/bucket-probe.ts'

/** The largest response body: the frame limit minus space for the header. */
const MAX_RESPONSE_BODY_BYTES = 16 * 1024 * 1024 - 128 * 1024
const SUCCESS = 0
const SYSTEM_ERROR = 1
const SYSTEM_BUSY = 2

export interface AgentDependencies
  extends Needs<'clock' | 'damagedEntries' | 'diskFull' | 'port' | 'random' | 'settings'> {
  readonly budget: MemoryBudget
  readonly store: StoreView
  readonly report: BrokerReport
  /** What the broker group migrates from earlier brokers, if any. */
  readonly migrated?: MigratedState
  readonly processId: number
  /** The files of this replica's log. */
  readonly segments: LogSegments
  /** How full their disk is, and that of the rest of the store; 0 to 1. */
  usedRatios(): { readonly log: number; readonly rest: number }
  /** Latency in milliseconds of fast-path sends, which do not reach this thread. */
  readonly fastSendTimes: Histogram
  /** Counts an exception for the metrics. */
  readonly onContained?: () => void
  /** Absent without the fast path. */
  readonly sendMeters?: SendMeters | undefined
}

type Dependencies = AgentDependencies & Needs<'store'>

/** One object serves all areas, and each sees its part. Only the files of this folder see it all. */
export type WholeContext = { readonly access: Access | undefined } & ConsumingContext &
  StorageContext &
  ProducingContext &
  ProducingApi

export function createContext(
  local: AgentDependencies,
  role: RoleView,
  openWork: () => OpenWork,
): WholeContext {
  const tables = createTables(local, role, openWork)
  const context = Object.assign(tables, { consuming: new Consuming(tables) })
  return Object.assign(context, { producing: new Producing(context) })
}

function createTables(
  local: AgentDependencies,
  role: RoleView,
  openWork: () => OpenWork,
): Omit<WholeContext, 'consuming' | 'producing'> {
  const { settings, clock, random, port, report } = local
  const { log, guard } = createLogs(local)
  const store = withHistory(local, role, log)
  const meters = new Meters(store.state, local.sendMeters)
  const dependencies = { ...local, store }
  const storeHost = storeHostOf(settings)
  const changes = createChanges(dependencies, storeHost)
  const { topics, deduplicator } = createTopics(dependencies, changes, meters, role)
  const subscriptionGroups = createGroups(local, changes, role)
  const connections = new Connections()
  const own = { ...dependencies, connections, role }
  const calls = new ClientCalls({ port, clock, connections })
  const polls = createLongPolls({ clock, store, topics }, (ticket, error) =>
    failRequest({ guard, respond }, ticket, error),
  )
  const consumers = new Consumers({ ...own, ...polls, calls })
  const { stats, requestTimes, memory, respond } = createResponses({ ...own, guard, log })
  return {
    settings,
    liveSettings: new LiveSettings(settings, clock),
    access: createAccess({ settings, store, clock, connections, report, port, meters }),
    clock,
    skipped: new SkippedTime(),
    random,
    port,
    role,
    storeHost,
    store,
    bucketProbe: new BucketProbe(local, report),
    quotas: new Quotas({ meters, topics: store.state.topics, clock, random, role }),
    changes,
    topics,
    clusterRoutes: createClusterRoutes(local, topics),
    subscriptionGroups,
    consumers,
    producers: new Producers(),
    lightQueues: new LightQueues({ settings, store, topics }),
    deduplicator,
    stuck: new StuckMessages({ clock, storeHost, log, guard }),
    recalls: new TimerRecalls(store),
    offsets: createOffsets({ ...own, changes, consumers }),
    openWork,
    locks: new QueueLocks(),
    ...polls,
    pullRedirects: new PullRedirects({ ...own, ...polls, consumers, respond }),
    connections,
    calls,
    rebalanceNotifier: new RebalanceNotifier({ consumers, subscriptionGroups, calls }),
    stats,
    putCounts: new PutCounts({ queues: store.queues, stats, sizes: stats.messageSizes, role }),
    requestTimes,
    retention: createRetention(dependencies),
    memory,
    uniqueIds: new UniqueIds(addressTail(ownHost(settings)), dependencies.processId, random),
    delayLevelsMs: parseDelayLevels(settings.messageDelayLevel),
    startedAtMs: clock.wallMs(),
    diskFull: dependencies.diskFull,
    damagedEntries: dependencies.damagedEntries,
    ...{ respond, log, guard },
  }
}

function createResponses(
  local: AgentDependencies & Needs<'connections' | 'guard' | 'log'>,
): Needs<'memory' | 'requestTimes' | 'respond' | 'stats'> {
  const { clock } = local
  const stats = new BrokerStats()
  const requestTimes = new RequestTimes(clock, local.fastSendTimes)
  const memory = new ResponseMemory(local.budget, clock)
  requestTimes.logTo(debugLogOf(local), local.connections)
  const all = { ...local, memory, stats, requestTimes }
  const send = createResponder(all)
  // Shared work, such as the completion of a group commit, responds to many clients in turn.
  const respond: BrokerContext['respond'] = (ticket, response) => {
    try {
      send(ticket, response)
    } catch (error) {
      failConnection(all, ticket.connectionId, error)
    }
  }
  return { stats, requestTimes, memory, respond }
}

function createLogs({ clock, report, onContained }: AgentDependencies): Needs<'guard' | 'log'> {
  const events = eventLogOf(report.log)
  const guard = new Guard(events, { clock, onContained })
  return { log: new LogRateLimiter(events, { clock }).log, guard }
}

function createGroups(
  local: AgentDependencies,
  changes: StateChanges,
  role: RoleView,
): SubscriptionGroups {
  const { groups: table, derived } = local.store.state
  return new SubscriptionGroups({ ...local, table, derived, changes, role })
}

function createLongPolls(
  { clock, store, topics }: Needs<'clock' | 'store' | 'topics'>,
  onFailure: OnPollFailure,
) {
  const longPolls = new LongPolls(LIMITS.longPolls.capacity, onFailure)
  return {
    longPolls,
    pullLongPolls: new PullLongPolls(longPolls),
    priorityOrder: new PriorityOrder(),
    popLongPolls: new PopLongPolls(longPolls, { store, topics }),
    liteClients: new LiteClients({ store, clock, longPolls }),
  }
}

function createClusterRoutes({ clock, report }: AgentDependencies, topics: Topics): ClusterRoutes {
  return new ClusterRoutes({
    clock,
    ask: (questions) => report.askCluster(questions),
    onOutdated: (topic) => topics.setKeyRoute(topic, undefined),
  })
}

function createOffsets(
  context: Needs<'changes' | 'clock' | 'connections' | 'consumers' | 'role' | 'settings' | 'store'>,
): ConsumerOffsets {
  return new ConsumerOffsets(context.store.state, context.changes, {
    ...context,
    beginsAtFirst: (topic, queueId) => beginsAtFirst(topic, queueId, context),
  })
}

function withHistory(
  { clock, report, settings, store }: AgentDependencies,
  role: RoleView,
  log: EventLog,
): StoreWithHistory {
  const ask = hasBackup(settings) ? report.ask : undefined
  const history = new HistoryReader({ clock, log, role, store, ask })
  return Object.assign(store, { history })
}

function createRetention(dependencies: Dependencies): Retention {
  return new Retention({
    ...dependencies,
    openTransactionPosition: () => openTransactionPosition(dependencies.store),
    openPopPosition: () => openPopPosition(dependencies),
    log: eventLogOf(dependencies.report.log),
  })
}

function createChanges(dependencies: AgentDependencies, storeHost: Buffer): StateChanges {
  const { clock, port, settings, store } = dependencies
  const latest = new LatestTables(store.state)
  return new StateChanges({
    port,
    clock,
    storeHost,
    latest,
    check: (record) => checkChange(record, latest, dependencies),
    applyHere: isPlain(settings) ? (record) => store.applyHere(record) : undefined,
    dispatchedPosition: () => store.dispatchedPosition,
  })
}

function debugLogOf({ report, settings, clock }: AgentDependencies): DebugLog {
  return new DebugLog(report.debugLog ?? (() => {}), debugSwitch(settings), clock)
}

/** Each of the two asks the other. */
function createTopics(
  { clock, store, port, settings, report }: Dependencies,
  changes: StateChanges,
  meters: Meters,
  role: RoleView,
): Pick<BrokerContext, 'topics' | 'deduplicator'> {
  const log = eventLogOf(report.log)
  const deduplicator = new Deduplicator(
    sentMessages({ clock, log, role, store }, () => topics.onSentKeys()),
  )
  const topics: Topics = new Topics({
    table: store.state.topics,
    meters,
    changes,
    port,
    settings,
    report,
    knowsSentKeys: () => deduplicator.knowsEarlier,
    maxOffset: (topic, queueId) => store.queues.maxOffset(topic, queueId),
  })
  return { topics, deduplicator }
}

/** Creates the function that sends responses, except to one-way requests and closed connections. */
function createResponder(
  dependencies: Needs<
    'clock' | 'port' | 'memory' | 'connections' | 'stats' | 'requestTimes' | 'log'
  >,
): BrokerContext['respond'] {
  const { clock, port, memory, connections, stats, requestTimes } = dependencies
  return (ticket, wanted) => {
    const response = memory.admitted(ticket, wanted)
    if (ticket.onResponse !== undefined) {
      ticket.onResponse(response)
      return
    }
    if (response.isMisdirected && ticket.frame !== undefined) {
      const send = decodeCommand(ticket.frame)
      if (isEncodable(send, ticket.frame)) {
        const returned = encodeCommand({ ...send, flag: send.flag | RETURNED_FLAG })
        port.returnSend(ticket.connectionId, returned)
        return
      }
    }
    if (response.code === SYSTEM_BUSY) stats.add(StatName.BUSY_ANSWERS, WHOLE_BROKER, 1)
    if (ticket.topic !== undefined && isFailure(response.code)) {
      stats.rejectedClients.noteResponse(ticket, response, clock.monotonicMs())
    }
    requestTimes.responded(ticket, response.code)
    if (ticket.oneWay || !connections.has(ticket.connectionId)) return
    if (response.code === SUCCESS || !ticket.ignoresFailure) sendResponse(port, ticket, response)
    else logDroppedResponse(dependencies, ticket, response)
  }
}

/** @throws LedgerError if the record must not enter the log */
function checkChange(
  record: StateRecord,
  latest: LatestTables,
  dependencies: AgentDependencies,
): void {
  const { store } = dependencies
  const { history } = store.state
  const hasHistory = record.kind === 'topic' && historyRetentionMs(record.config) !== undefined
  // A leader that lacks the bucket must still change such a topic, and write its retries.
  const isNew = hasHistory && !history.topics.has(record.config.topicName)
  if (isNew && !isRetryTopic(record.config.topicName)) checkCanPack(dependencies)
  if (record.kind === 'group') {
    const attribute = derivingAttributeOf(record.config)
    const begins =
      attribute !== derivingAttributeOf(store.state.groups.get(record.config.groupName))
    const problem =
      begins && attribute === LANE_PROPERTY && isPlain(dependencies.settings)
        ? `the attribute ${LANE_PROPERTY} is rejected: lanes require a Raft log (enableDLegerCommitLog=true)`
        : derivationProblem(record.config, store.state, latest)
    if (problem !== undefined) throw new LedgerError('BAD_REQUEST', problem)
  }
  store.state.check(record, latest)
  checkFitsSnapshot(record, maxEntryBytesOf(dependencies.settings))
}

function checkCanPack({ settings }: AgentDependencies): void {
  if (hasBackup(settings)) return
  const reason = isPlain(settings)
    ? 'history requires a Raft log (enableDLegerCommitLog=true)'
    : 'history requires object storage. Set objectStoreBucket on every replica of the broker group'
  throw new LedgerError('BAD_REQUEST', `the attribute ${HISTORY_RETENTION} is rejected: ${reason}`)
}

function logDroppedResponse(
  { connections, log }: Pick<BrokerContext, 'connections' | 'log'>,
  { connectionId, code }: Ticket,
  response: Response,
): void {
  const client = connections.addressOf(connectionId)
  const reason = response.remark ?? `code ${response.code}`
  const request = requestName(code)
  const line = `${request} from ${client} failed; sending no response, because the client would ignore the error: ${reason}`
  log(line, 'request.response_dropped', { client, request, responseCode: response.code })
}

function sendResponse(port: CorePort, ticket: Ticket, response: Response): void {
  const bodyBytes = response.body?.length ?? 0
  if (bodyBytes <= MAX_RESPONSE_BODY_BYTES) {
    writeResponse(port, ticket, response)
    return
  }
  const remark = `the response of ${bodyBytes} bytes is larger than a frame`
  writeResponse(port, ticket, { code: SYSTEM_ERROR, remark })
}
