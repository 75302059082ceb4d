/**
 * Deliberate bugs in the broker, each an expression in place of another. The loader puts all of
 * them into the shipped code behind a switch, so that one warm thread can try one after another.
 * The first ones were real defects of a release. The simulation must find each one.
 */

import { edited } from '../../support/planted-bugs.ts'
import { mutationNamed } from '../mutate.ts'
import { AGED_MUTATIONS } from './aged/mutations.ts'
import { CLUSTER_MUTATIONS } from './cluster/mutations.ts'
import { GRAY_MUTATIONS } from './gray/mutations.ts'
import { KEY_MUTATIONS } from './keys/mutations.ts'
import { SHIPPED_WINDOW, sourcePath, WINDOW } from './limits.ts'
import type { BrokerMutation, Suits } from './mutation-types.ts'
import { HISTORY_MUTATIONS } from './mutations-history.ts'
import { MEMORY_MUTATIONS } from './mutations-memory.ts'
import { POPS_MUTATIONS } from './mutations-pops.ts'
import { QUOTA_MUTATIONS } from './mutations-quotas.ts'
import { SLOT_MUTATIONS } from './mutations-slots.ts'
import { NAME_MUTATIONS } from './names/mutations.ts'
import {
  type Fault,
  FIRST_BACKUP_SEED,
  FIRST_GROUP_ADDRESS_SEED,
  type Scenario,
} from './settings.ts'
import { STANDBY_MUTATIONS } from './standby/mutations.ts'
import { UNSYNCED_MUTATIONS } from './unsynced/mutations.ts'

/** Each is found within so many seeds that suit it. */
const SEEDS = 40

function bug(
  name: string,
  breaks: string,
  path: string,
  find: string,
  replace: string,
  suits: Suits = FAILOVERS,
): BrokerMutation {
  return { name, breaks, file: sourcePath(path), find, replace, seeds: SEEDS, suits }
}

/** Three replicas, and frequent faults of which most are of these kinds. */
function mostly(...kinds: Fault[]): Suits {
  const sum = (weights: number[]): number => weights.reduce((all, weight) => all + weight, 0)
  return ({ faults, faultMs, nodes, members }) => {
    const share = sum(kinds.map((kind) => faults[kind])) / sum(Object.values(faults))
    return nodes === 3 && members === 3 && faultMs <= 600 && share > 0.7
  }
}

/** No fault deletes messages, which would excuse their loss. */
function keepsLog({ faults }: Scenario): boolean {
  return faults.retention + faults.lagBehindRetention + faults.fullDisk === 0
}

const FAILOVERS: Suits = (seed) => mostly('transfer', 'kill')(seed) && keepsLog(seed)
const CLOCK_STEPS: Suits = (seed) => mostly('clockStep')(seed) && keepsLog(seed)
const RESTARTS: Suits = (seed) => mostly('kill', 'power', 'powerOfAll')(seed) && keepsLog(seed)
const POWER_LOSSES: Suits = (seed) =>
  mostly('power')(seed) &&
  keepsLog(seed) &&
  seed.syncMs < 1_000 &&
  seed.flushMs < 1_000 &&
  seed.broker.maxIndexNum === 1_024
const ALONE: Suits = (seed) => seed.nodes === 1 && seed.faultMs > 600 && keepsLog(seed)

export const FORMER_DEFECTS: readonly BrokerMutation[] = [
  bug(
    'stale-offsets-trusted',
    'running consumers skip the messages that follow a restore',
    'service/consuming/groups/stale-offsets.ts',
    'point === undefined',
    'true',
    (seed) => seed.hasProcedures,
  ),
  bug(
    'pop-identity-by-time',
    'a message that was stored while the clock was ahead is never redelivered',
    'service/consuming/pop/redelivery.ts',
    'msgPhysicalOffset(bytes, 0) < recordPosition',
    'new MessageView(bytes).storeTimestampMs <= checkpoint.popTimeMs + 60_000',
    CLOCK_STEPS,
  ),
  bug(
    'check-back-by-store-time',
    'a transaction that was opened while the clock was ahead is never checked back',
    'service/producing/transactions/check-back.ts',
    'this.#ages.ageMs(half.queueOffset, half.storeTimestampMs, this.#halves.maxOffset)',
    'this.#context.clock.wallMs() - half.storeTimestampMs',
    CLOCK_STEPS,
  ),
  {
    ...bug(
      'delays-after-clock-set-back',
      'store times stay ahead of a corrected clock, so delayed messages are delivered at once',
      'service/producing/timers/schedule.ts',
      'delayMs - ages.ageMs(next, dueWallMs - delayMs, queue.maxOffset)',
      '(dueWallMs > Date.now() + delayMs ? 0 : dueWallMs - Date.now())',
      CLOCK_STEPS,
    ),
    others: [
      {
        file: 'packages/broker/src/core/log-appender.ts',
        find: 'this.#nowMs - wallMs > MAX_HELD_MS',
        replace: 'false',
      },
    ],
  },
  bug(
    'once-by-id-alone',
    'store.once acknowledges and drops another message with the same id',
    'service/common/messages/same-message.ts',
    'sent.body.equals(stored.body) &&\n    isSubset(sent.properties, stored.properties, ignored) &&\n    isSubset(stored.properties, sent.properties, ignored)',
    'true',
    ALONE,
  ),
  {
    ...bug(
      'once-reads-before-commit',
      'store.once reads its keys before the commit position is known, and forgets them',
      'service/common/messages/stored-keys.ts',
      'nowMs < this.nextMs',
      'false',
      RESTARTS,
    ),
    others: [
      {
        file: 'packages/broker/src/service/common/messages/read-or-repair.ts',
        find: 'nowMs - first.atMs < limitMs',
        replace: "scope === 'per offset' && nowMs - first.atMs < limitMs",
      },
    ],
  },
  bug(
    'open-pops-rewritten-for-ever',
    'an idle leader with many open pops never stops writing',
    'service/consuming/pop/checkpoint-log.ts',
    'RECORDS_BEHIND_PER_OPEN * this.#openCount',
    '0',
    (seed) =>
      ALONE(seed) &&
      seed.hasStuckGroup &&
      seed.limits['service/consuming/pop/checkpoint-log.ts MIN_RECORDS_BEHIND'] === 8,
  ),
  bug(
    'timers-pin-the-log',
    'a burst of timer messages in one segment stops all deletion',
    'service/producing/timers/timer-mover.ts',
    'waitingBytes * share > endPosition - position',
    'waitingBytes * share > endPosition - (blocked.endPositions[index - 1] ?? position)',
    (seed) => ALONE(seed) && seed.farTimers > 10 && seed.broker.mappedFileSizeCommitLog === 16_384,
  ),
  bug(
    'one-group-takes-all-pops',
    'a consumer group that never acknowledges starves the others',
    'service/consuming/pop/open-pop-limit.ts',
    'this.countOf(group) >= Math.max(MIN_SHARE, maxOpenPops - this.#size)',
    'this.#size >= maxOpenPops',
    (seed) =>
      ALONE(seed) &&
      seed.hasStuckGroup &&
      seed.broker.maxOpenPops === 20 &&
      seed.faultPhaseMs > 6_000,
  ),
  bug(
    'lite-topics-outlive-log',
    'a lite topic never expires once retention has deleted its last message',
    'service/consuming/lite/lite-expiry.ts',
    'logBeginsMs < 0 ? queue.writtenAtMs : Math.min(queue.writtenAtMs, logBeginsMs)',
    'Infinity',
    ALONE,
  ),
  bug(
    'open-transactions-deleted',
    'retention deletes the half message of an open transaction',
    'service/storage/retention/retention.ts',
    'batch.filter((end) => end <= openPosition)',
    'batch',
    (seed) =>
      mostly('retention')(seed) &&
      seed.faults.fullDisk === 0 &&
      seed.farTimers === 0 &&
      seed.broker.mappedFileSizeCommitLog === 16_384,
  ),
  bug(
    'full-disk-rejects-pops',
    'POP consumers cannot drain a full disk',
    'service/common/messages/revive-queue.ts',
    "'record'",
    "'message'",
    ({ faults, nodes }) => nodes === 1 && faults.fullDisk > 0,
  ),
  bug(
    'locks-not-restored',
    'after a failover two consumers hold one queue',
    'service/consuming/locks/lock-log.ts',
    'this.#context.locks.restore(group, clientId, queues, mark.atMs)',
    'undefined',
  ),
]

const IN_DELIVERY: readonly BrokerMutation[] = [
  bug(
    'shared-retry-topic',
    'consumer groups with similar names read the retries of each other',
    'service/consuming/groups/retry-owners.ts',
    '!isOwnRetry(context, retry, reader)',
    'false',
    (scenario) => scenario.seed % 2 === 0 && keepsLog(scenario),
  ),
  bug(
    'checkpoints-released-early',
    'a new leader skips the oldest open checkpoint',
    'service/consuming/pop/checkpoint-log.ts',
    'this.#queue.release(next, nowMs)',
    'this.#queue.release(Math.min(next + 1, end), nowMs)',
    (seed) => FAILOVERS(seed) && seed.invisibleMs === 3_000 && seed.faultPhaseMs > 6_000,
  ),
  bug(
    'acks-not-restored',
    'a new leader redelivers what was acknowledged',
    'service/consuming/pop/checkpoint-log.ts',
    "read.kind === 'done'",
    'false',
  ),
  bug(
    'invisible-time-not-restored',
    'a new leader redelivers at once',
    'service/consuming/pop/checkpoint-log.ts',
    'nowMs - Math.max(0, wallMs - record.messages.popTimeMs)',
    'nowMs - record.messages.invisibleMs',
  ),
  bug(
    'pop-offsets-not-restored',
    'a new leader pops again what the saved consumer offset has not passed',
    'service/consuming/pop/offset-recovery.ts',
    'nextOffset > knownOffset',
    'false',
  ),
  bug(
    'ordered-hold-not-restored',
    'a new leader opens a queue that an ordered consumer holds',
    'service/consuming/pop/order-recovery.ts',
    'hadMessage(this.#context, queue, lastOffset, notedAt)',
    'delivery.isDone',
  ),
  bug(
    'ordered-offset-skips',
    'one acknowledgement moves an ordered group past the whole pop',
    'service/consuming/pop/order/windows.ts',
    'this.commit(queue, firstUnfinished)',
    'this.commit(queue, window.delivery.offsets.at(-1) + 1)',
    ALONE,
  ),
  bug(
    'lite-offsets-from-zero',
    'a new leader numbers the messages of a lite topic from 0 again',
    'service/common/messages/light-queues.ts',
    '{ next, stored: next, inFlight: 0 }',
    '{ next: 0, stored: 0, inFlight: 0 }',
  ),
  bug(
    'lite-counters-stale',
    'a leader that returns gives offsets in lite topics that another leader has given',
    'service/common/messages/light-queues.ts',
    'this.#counters = new Map()',
    'undefined',
    (seed) => FAILOVERS(seed) && seed.favouriteKind === 'lite' && seed.faults.kill === 0,
  ),
  bug(
    'once-window-halved',
    'store.once forgets keys before the end of its window',
    'store/index/seen-keys.ts',
    'this.#older.has(keyHash)',
    'false',
    (seed) =>
      ALONE(seed) &&
      seed.favouriteKind === 'once' &&
      !seed.usesWebAssembly &&
      seed.limits[WINDOW] !== SHIPPED_WINDOW,
  ),
  {
    ...bug(
      'commit-not-looked-up',
      'a transaction that is committed across a failover is delivered twice',
      'service/producing/transactions/completions.ts',
      'mayBeDone && wasCommitted(this.#context, half)',
      'false',
      (seed) =>
        FAILOVERS(seed) &&
        seed.maxDelaySlots === 2 &&
        seed.sendMs < 200 &&
        seed.faultPhaseMs > 6_000,
    ),
    from: 30_968,
    failure: /commit-\d+ is stored 2 times/,
    // A leader hardly ever fails between two entries of one batch, so the op message comes later.
    others: [
      {
        file: sourcePath('service/producing/transactions/completions.ts'),
        find: 'this.#writes.extend(opSlot, this.#ops.encode(ending.halfOffset))',
        replace: "this.#writeLater({ ...ending, writes: 'nothing' })",
      },
    ],
  },
  bug(
    'open-transactions-forgotten',
    'the saved offset passes open transactions, so the next leader never checks them back',
    'service/producing/transactions/outcome-log.ts',
    'offsets.update(SystemTopic.TRANS_HALF, GROUP, 0, floor, nowMs)',
    'offsets.update(SystemTopic.TRANS_HALF, GROUP, 0, store.queues.maxOffset(SystemTopic.TRANS_HALF, 0), nowMs)',
  ),
  {
    ...bug(
      'timer-early',
      'a timer message that was read ahead is delivered at once',
      'service/producing/timers/timer-delivery.ts',
      'this.#ready.nextMs <= nowMs',
      'this.#ready.nextMs <= nowMs + READY_AHEAD_MS',
      ALONE,
    ),
    others: [
      {
        file: 'packages/broker/src/service/producing/timers/timer-delivery.ts',
        find: 'dueMs > nowMs',
        replace: 'false',
      },
    ],
  },
  bug(
    'recall-ignored',
    'a timer message is delivered although it was recalled',
    'service/producing/timers/timer-delivery.ts',
    'store.timers.isDone(queueOffset)',
    'false',
    ALONE,
  ),
  bug(
    'delay-progress-lost',
    'a new leader delivers delayed messages again',
    'state/delay-progress.ts',
    'offset === progress',
    'false',
  ),
  bug(
    'once-ignores-uncommitted',
    'store.once looks for a repetition before the first message is in the index',
    'service/common/messages/deduplicator.ts',
    'position <= dispatchedPosition',
    'true',
    mostly('slowDisk'),
  ),
]

const IN_STORE_AND_LEADERSHIP: readonly BrokerMutation[] = [
  bug(
    'serves-before-barrier',
    'a leader serves before it has applied the entries of earlier leaders',
    'service/broker-agent.ts',
    'store.dispatchedPosition < role.barrierEnd',
    'false',
    mostly('slowDisk', 'transfer'),
  ),
  bug(
    'forwarding-denies-effect',
    'a follower reports a send as not stored although the leader may have stored it',
    'sockets/request-forwarder.ts',
    'isPoll ? EMPTY_POLL : OUTCOME_UNKNOWN',
    '{ code: ResponseCode.SYSTEM_BUSY }',
    (seed) =>
      mostly('kill', 'power')(seed) &&
      seed.strayRate > 0.1 &&
      seed.sendMs < 200 &&
      seed.maxDelaySlots === 2 &&
      seed.broker.followersTakeSends === true,
  ),
  bug(
    'grants-not-withdrawn',
    'the fast path takes sends of a user whose permission was revoked',
    'service/common/port/core-port.ts',
    'Atomics.add(this.#accessChanges, 0, 1)',
    'undefined',
    (seed) => ALONE(seed) && seed.hasUsers && seed.usesWebAssembly,
  ),
  bug(
    'page-cache-trusted',
    'after a power loss, queues and index count as written although they were not synced',
    'store/store-recovery.ts',
    'checkpoint.bootId === bootId',
    'true',
    POWER_LOSSES,
  ),
  bug(
    'index-not-synced',
    'the checkpoint counts index entries as synced that are not',
    'store/writer/store-writer.ts',
    'this.#files.noteUnsynced(job.path, job.first === 1 ? 1 : 0)',
    'undefined',
    (seed) =>
      POWER_LOSSES(seed) &&
      seed.faults.lostFiles + seed.faults.unitRot + seed.faults.indexRot === 0,
  ),
  bug(
    'units-not-scrubbed',
    'a corrupt unit that no consumer reads is never repaired',
    'store/repair/queue-repair.ts',
    'this.repairUnit(queue, at, end)',
    'undefined',
    mostly('unitRot'),
  ),
  {
    ...bug(
      'tag-codes-trusted',
      'a tag filter skips a message whose unit has a corrupt tag code',
      'service/consuming/scan/pull-scan.ts',
      "state === 'intact'",
      'true',
      mostly('unitRot'),
    ),
    from: 4_584,
  },
  bug(
    'waiting-timers-deleted',
    'retention deletes timer messages that wait',
    'store/broker-store.ts',
    'Math.min(this.neededFromPosition, this.timers.oldestPosition)',
    'this.neededFromPosition',
    (seed) => ALONE(seed) && seed.farTimers > 0,
  ),
  bug(
    'waiting-delays-deleted',
    'retention deletes messages that wait for their delay level',
    'store/broker-store.ts',
    'Math.min(kept, this.oldestDelayedPosition)',
    'kept',
    (seed) =>
      seed.favouriteKind === 'delayed' &&
      seed.faults.retention + seed.faults.lagBehindRetention > 0 &&
      seed.broker.mappedFileSizeCommitLog === 16_384,
  ),
  bug(
    'snapshot-without-offsets',
    'a replica that starts from a snapshot forgets where empty queues end',
    'store/broker-store.ts',
    'this.queues.raise(...raised)',
    'undefined',
    (seed) =>
      seed.faults.lagBehindRetention > 500 &&
      seed.nodes === 3 &&
      seed.faultMs > 600 &&
      seed.favouriteKind === 'timer' &&
      seed.sendMs > 200 &&
      seed.farTimers === 0,
  ),
  bug(
    'snapshot-revives-queue',
    'a snapshot that is written while a topic is deleted brings its queue back',
    'service/storage/retention/snapshot-writer.ts',
    'part.queues === undefined',
    'true',
    (seed) =>
      FAILOVERS(seed) &&
      seed.broker.mappedFileSizeCommitLog === 16_384 &&
      seed.maxDelaySlots === 2 &&
      seed.limits['state/snapshot.ts PART_CHARACTERS'] === 1_024,
  ),
  bug(
    'tables-not-caught-up',
    'a restart skips the state records between the saved tables and the checkpoint',
    'store/broker-store.ts',
    'this.#keeper.catchUp(this.logFirstPosition, Math.min(mark.position, mark.stateEnd))',
    'undefined',
    (seed) =>
      mostly('kill')(seed) &&
      keepsLog(seed) &&
      seed.flushMs < 1_000 &&
      seed.limits['store/dispatch/state-keeper.ts STATE_SAVE_MS'] === 2_000,
  ),
  bug(
    'waiting-timers-not-caught-up',
    'a restart forgets which timer messages were delivered since their last save',
    'store/broker-store.ts',
    'this.timers.catchUp(mark.position)',
    'undefined',
    RESTARTS,
  ),
]

const SLOW_READS: Suits = (seed) =>
  FAILOVERS(seed) && seed.maxReadMs > 0 && seed.broker.readCacheSizeBytes === 0

const IN_READS: readonly BrokerMutation[] = [
  bug(
    'pull-reads-on-broker-thread',
    'the broker thread waits for the disk on behalf of a consumer',
    'service/consuming/scan/find-messages.ts',
    'reader.require(scan)',
    '0',
    SLOW_READS,
  ),
  bug(
    'delivery-not-verified',
    'a consumer gets the bytes that replaced its messages after the decision',
    'shared/delivery-writer.ts',
    '!packer.pack(queueId, frames, topicAt | 0, topicEnd | 0)',
    'packer.pack(queueId, frames, topicAt | 0, topicEnd | 0) && false',
  ),
]

const ROLLS: Suits = ({ members, nodes, clientsReconnect, broker }) => {
  return members === 3 && nodes === 3 && clientsReconnect && broker.followersTakeSends === true
}

const IN_ROLLING_RESTARTS: readonly BrokerMutation[] = [
  bug(
    'send-not-returned',
    'a send fails if a leadership transfer begins while the broker thread has it',
    'service/create-context.ts',
    'response.isMisdirected',
    'false',
    ROLLS,
  ),
  bug(
    'long-polls-not-ended',
    'a reset cuts off the long polls of a drained connection',
    'sockets/client-gate.ts',
    'this.#dependencies.brokerPort.endLongPolls(connection.id)',
    'undefined',
    ROLLS,
  ),
  bug(
    'forwarded-not-drained',
    'a stopping follower resets the connections that it forwards at an arbitrary moment',
    'sockets/client-port.ts',
    'this.#group?.drainForwardedBy(command.followerId)',
    'undefined',
    ROLLS,
  ),
].map((one) => ({ ...one, from: FIRST_GROUP_ADDRESS_SEED }))

const WRITER = '../../tier/src/backup/backup-writer.ts'
const PLAN = '../../tier/src/backup/restore-plan.ts'
const CATALOG = '../../tier/src/backup/catalog.ts'
const BACKED_UP: Suits = ({ backup, nodes }) => backup?.hasOutage === false && nodes === 3
const ALONE_BACKED_UP: Suits = ({ backup, nodes }) => backup?.hasOutage === false && nodes === 1
const REWINDS: Suits = (seed) => ALONE_BACKED_UP(seed) && seed.backup?.rewindHours === 24
const NO_REWIND: Suits = (seed) => ALONE_BACKED_UP(seed) && seed.backup?.rewindHours === 0
const OUTAGE: Suits = ({ backup, nodes }) => backup?.hasOutage === true && nodes === 1
const GAPS: Suits = (seed) =>
  OUTAGE(seed) && seed.faults.retention > 150 && seed.broker.mappedFileSizeCommitLog === 16_384

const IN_BACKUP: readonly BrokerMutation[] = [
  bug(
    'backup-of-uncommitted',
    'the bucket gets entries that a failover may replace',
    WRITER,
    'Math.min(committed, this.#dependencies.log.durablePosition())',
    'this.#dependencies.log.durablePosition()',
    BACKED_UP,
  ),
  bug(
    'backup-not-awaited',
    'an upload that fails leaves a gap in a backup that is reported as current',
    WRITER,
    'this.#put(logKey(object), bytes, object.crc)',
    'void this.#put(logKey(object), bytes, object.crc).catch(() => {})',
    ALONE_BACKED_UP,
  ),
  bug(
    'upload-not-confirmed',
    "a proxy's page with the status 200 counts as an upload",
    '../../tier/src/objects/retries.ts',
    'await store.put(key, bytes, crc)',
    '(await store.put(key, bytes, crc)) || true',
    ALONE_BACKED_UP,
  ),
  bug(
    'backup-gap-ignored',
    'objects on both sides of a gap count as one log',
    CATALOG,
    'run.to < object.from',
    'false',
    GAPS,
  ),
  bug(
    'backup-age-too-young',
    'the age of the backup stays low during an outage',
    '../../tier/src/backup/commit-times.ts',
    'committedPosition <= to',
    'true',
    OUTAGE,
  ),
  bug(
    'backup-deletes-needed',
    'garbage collection deletes the object in which a start lies',
    CATALOG,
    'to <= kept.position',
    'kept.position > 0 && to <= kept.position + 8_192',
    NO_REWIND,
  ),
  bug(
    'backup-deletes-unmerged',
    'an object is deleted although the merged one has only a part of it, or nothing',
    '../../tier/src/backup/merge.ts',
    'object.to > outer.to',
    'object.from > outer.to',
    ALONE_BACKED_UP,
  ),
  bug(
    'backup-forgets-rewind',
    'a restore to a time before the last deletion of a segment is impossible',
    WRITER,
    'this.#progress.wallMs - rewindMs',
    'this.#progress.wallMs',
    REWINDS,
  ),
  {
    ...bug(
      'backup-orphans',
      'superseded starts stay in the bucket forever',
      CATALOG,
      'isBelow(start, kept)',
      'false',
      NO_REWIND,
    ),
    failure: /is orphaned/,
  },
  bug(
    'backup-shared-directory',
    'a restored broker group writes into the backup of its original',
    WRITER,
    'first.groupId',
    "'0'.repeat(16)",
    ALONE_BACKED_UP,
  ),
  bug(
    'restore-ends-at-failure',
    'a restore takes an object that it cannot read for the end of the log',
    '../../tier/src/backup/backup-reader.ts',
    'yield [object, await (reads.shift() as Promise<Buffer>)]',
    '(await reads[0].then(() => true, () => false)) ? yield [object, await reads.shift()] : (objects.length = 0)',
    (seed) => ALONE_BACKED_UP(seed) && seed.backup?.faultRate === 0.5,
  ),
  bug(
    'restore-passes-until',
    'a restore repeats the accident before which it should stop',
    PLAN,
    'storedMs <= untilMs',
    'true',
    ALONE_BACKED_UP,
  ),
  {
    ...bug(
      'restore-ends-early',
      'a restore to a time that the backup does not reach succeeds',
      PLAN,
      '!isReached',
      'false',
      ALONE_BACKED_UP,
    ),
    failure: /ends before its time/,
  },
].map((one) => ({ ...one, from: FIRST_BACKUP_SEED }))

const WITHOUT_BUCKET: readonly BrokerMutation[] = [
  ...FORMER_DEFECTS,
  ...IN_DELIVERY,
  ...IN_STORE_AND_LEADERSHIP,
  ...IN_READS,
  ...IN_ROLLING_RESTARTS,
  ...QUOTA_MUTATIONS,
  ...MEMORY_MUTATIONS,
  ...SLOT_MUTATIONS,
  ...POPS_MUTATIONS,
  ...KEY_MUTATIONS,
  ...NAME_MUTATIONS,
  ...GRAY_MUTATIONS,
  ...AGED_MUTATIONS,
  ...STANDBY_MUTATIONS,
  ...UNSYNCED_MUTATIONS,
]

export const BROKER_MUTATIONS: readonly BrokerMutation[] = [
  ...WITHOUT_BUCKET,
  ...IN_BACKUP,
  ...HISTORY_MUTATIONS,
]

const ALL_MUTATIONS: readonly BrokerMutation[] = [...BROKER_MUTATIONS, ...CLUSTER_MUTATIONS]

/** What `--mutate` can hunt for as a whole. */
export const HUNTS: Readonly<Record<string, readonly BrokerMutation[]>> = {
  all: BROKER_MUTATIONS,
  local: WITHOUT_BUCKET,
  backup: IN_BACKUP,
  history: HISTORY_MUTATIONS,
  quotas: QUOTA_MUTATIONS,
  keys: KEY_MUTATIONS,
  names: NAME_MUTATIONS,
  memory: MEMORY_MUTATIONS,
  slots: SLOT_MUTATIONS,
  pops: POPS_MUTATIONS,
  gray: GRAY_MUTATIONS,
  aged: AGED_MUTATIONS,
  standby: STANDBY_MUTATIONS,
  unsynced: UNSYNCED_MUTATIONS,
  cluster: CLUSTER_MUTATIONS,
}

/** Every change, under the name of its bug. */
export const CHANGES: readonly BrokerMutation[] = ALL_MUTATIONS.flatMap((one) => {
  return [one, ...(one.others ?? []).map((edit) => ({ ...one, ...edit }))]
})

let activeBug = ''

/** Switches this bug on and all others off. @throws Error for an unknown name */
export function activateBug(name: string): void {
  activeBug = mutationNamed(name, ALL_MUTATIONS).name
}

export function deactivateBugs(): void {
  activeBug = ''
}

/** Called by the shipped files as the loader has changed them. */
export function isActiveBug(name: string): boolean {
  return name === activeBug
}

/** The source with a switch at the place of each of its bugs. `file` is a path from the root. */
export function withBugs(file: string, source: string): string {
  const own = CHANGES.filter((one) => one.file === file)
  if (own.length === 0) return source
  // No parenthesis in front: at the start of a line it would continue the line before.
  const switches = own.map(({ name, find, replace }) => {
    return { file, find, replace: `either(isActiveBug('${name}') ? ${replace} : ${find})` }
  })
  const changed = edited(file, source, switches)
  const imported = `import { isActiveBug } from '${import.meta.url}'`
  return `${changed}\n${imported}\nfunction either(value) { return value }\n`
}
