/**
 * Bugs in the delivery, the store and the leadership of one broker group. Those up to
 * `locks-not-restored` were defects of a release.
 */
import type { Fault, Scenario } from '../../sim/broker/settings.ts'
import { type Bug, bugSet, type Suits } from '../bug.ts'

/** The value that a seed draws for the constant of this name. */
function limitOf({ limits }: Scenario, name: string): number {
  const key = Object.keys(limits).find((one) => one.endsWith(` ${name}`))
  if (key === undefined) throw new Error(`no seed draws ${name}`)
  return limits[key]!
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
const SLOW_READS: Suits = (seed) =>
  FAILOVERS(seed) && seed.maxReadMs > 0 && seed.broker.readCacheSizeBytes === 0
const ROLLS: Suits = ({ members, nodes, clientsReconnect, broker }) => {
  return members === 3 && nodes === 3 && clientsReconnect && broker.followersTakeSends === true
}

const SIGNATURES_TEST = 'packages/broker/src/network/send-signatures.slow.test.ts'

export const CORE: Bug[] = bugSet('core', { oracle: 'broker', seeds: 40 }, [
  {
    name: 'stale-offsets-trusted',
    breaks: 'running consumers skip the messages that follow a restore',
    suits: (seed) => seed.hasProcedures,
    edits: [
      [
        'packages/broker/src/service/consuming/groups/offsets/stale-offsets.ts',
        'point === undefined',
        'true',
      ],
    ],
  },
  {
    name: 'pop-identity-by-time',
    breaks: 'a message that was stored while the clock was ahead is never redelivered',
    suits: CLOCK_STEPS,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/redelivery/redelivery.ts',
        'msgPhysicalOffset(bytes, 0) < recordPosition',
        'new MessageView(bytes).storeTimestampMs <= checkpoint.popTimeMs + 60_000',
      ],
    ],
  },
  {
    name: 'check-back-by-store-time',
    breaks: 'a transaction that was opened while the clock was ahead is never checked back',
    suits: CLOCK_STEPS,
    edits: [
      [
        'packages/broker/src/service/producing/transactions/check-back.ts',
        'this.#ages.ageMs(half.queueOffset, half.storeTimestampMs, this.#halves.maxOffset)',
        'this.#context.clock.wallMs() - half.storeTimestampMs',
      ],
    ],
  },
  {
    name: 'delays-after-clock-set-back',
    breaks:
      'store times stay ahead of a corrected clock, so delayed messages are delivered at once',
    suits: CLOCK_STEPS,
    edits: [
      [
        'packages/broker/src/service/producing/timers/schedule.ts',
        'delayMs - ages.ageMs(next, dueWallMs - delayMs, queue.maxOffset)',
        '(dueWallMs > Date.now() + delayMs ? 0 : dueWallMs - Date.now())',
      ],
      ['packages/broker/src/core/log-appender.ts', 'this.#nowMs - wallMs > MAX_HELD_MS', 'false'],
    ],
  },
  {
    name: 'once-by-id-alone',
    breaks: 'store.once acknowledges and drops another message with the same id',
    suits: ALONE,
    edits: [
      [
        'packages/broker/src/service/common/messages/same-message.ts',
        `sent.body.equals(stored.body) &&
    isSubset(sent.properties, stored.properties, ignored) &&
    isSubset(stored.properties, sent.properties, ignored)`,
        'true',
      ],
    ],
  },
  {
    name: 'once-reads-before-commit',
    breaks: 'store.once reads its keys before the commit position is known, and forgets them',
    suits: RESTARTS,
    edits: [
      [
        'packages/broker/src/service/common/messages/stored-keys.ts',
        'nowMs < this.nextMs',
        'false',
      ],
      [
        'packages/broker/src/service/common/messages/read-or-repair.ts',
        'nowMs - first.atMs < limitMs',
        "scope === 'per offset' && nowMs - first.atMs < limitMs",
      ],
    ],
  },
  {
    name: 'open-pops-rewritten-for-ever',
    breaks: 'an idle leader with many open pops never stops writing',
    suits: (seed) => ALONE(seed) && seed.hasStuckGroup && limitOf(seed, 'MIN_RECORDS_BEHIND') === 8,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/records/checkpoint-log.ts',
        'RECORDS_BEHIND_PER_OPEN * this.#openCount',
        '0',
      ],
    ],
  },
  {
    name: 'timers-pin-the-log',
    breaks: 'a burst of timer messages in one segment stops all deletion',
    suits: (seed) =>
      ALONE(seed) && seed.farTimers > 10 && seed.broker.mappedFileSizeCommitLog === 16_384,
    edits: [
      [
        'packages/broker/src/service/producing/pending/pending-mover.ts',
        'waitingBytes * share > endPosition - position',
        'waitingBytes * share > endPosition - (blocked.endPositions[index - 1] ?? position)',
      ],
    ],
  },
  {
    name: 'one-group-takes-all-pops',
    breaks: 'a consumer group that never acknowledges starves the others',
    suits: (seed) =>
      ALONE(seed) &&
      seed.hasStuckGroup &&
      seed.broker.maxOpenPops === 20 &&
      seed.faultPhaseMs > 6_000,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/records/open-pop-limit.ts',
        'this.countOf(group) >= Math.max(MIN_SHARE, maxOpenPops - this.#size)',
        'this.#size >= maxOpenPops',
      ],
    ],
  },
  {
    name: 'lite-topics-outlive-log',
    breaks: 'a lite topic never expires once retention has deleted its last message',
    suits: ALONE,
    edits: [
      [
        'packages/broker/src/service/consuming/lite/lite-expiry.ts',
        'logBeginsMs < 0 ? queue.writtenAtMs : Math.min(queue.writtenAtMs, logBeginsMs)',
        'Infinity',
      ],
    ],
  },
  {
    name: 'open-transactions-deleted',
    breaks: 'retention deletes the half message of an open transaction',
    suits: (seed) =>
      mostly('retention')(seed) &&
      seed.faults.fullDisk === 0 &&
      seed.farTimers === 0 &&
      seed.broker.mappedFileSizeCommitLog === 16_384,
    edits: [
      [
        'packages/broker/src/service/storage/retention/retention.ts',
        'batch.filter((end) => end <= openPosition)',
        'batch',
      ],
    ],
  },
  {
    name: 'full-disk-rejects-pops',
    breaks: 'POP consumers cannot drain a full disk',
    suits: ({ faults, nodes }) => nodes === 1 && faults.fullDisk > 0,
    edits: [
      ['packages/broker/src/service/consuming/groups/revive-queue.ts', "'record'", "'message'"],
    ],
  },
  {
    name: 'locks-not-restored',
    breaks: 'after a failover two consumers hold one queue',
    suits: FAILOVERS,
    edits: [
      [
        'packages/broker/src/service/consuming/locks/lock-log.ts',
        'this.#context.locks.restore(group, clientId, queues, mark.atMs)',
        'undefined',
      ],
    ],
  },
  {
    name: 'shared-retry-topic',
    breaks: 'consumer groups with similar names read the retries of each other',
    suits: (scenario) => scenario.seed % 2 === 0 && keepsLog(scenario),
    edits: [
      [
        'packages/broker/src/service/consuming/groups/retry-owners.ts',
        '!isOwnRetry(context, retry, reader)',
        'false',
      ],
    ],
  },
  {
    name: 'checkpoints-released-early',
    breaks: 'a new leader skips the oldest open checkpoint',
    suits: (seed) => FAILOVERS(seed) && seed.invisibleMs === 3_000 && seed.faultPhaseMs > 6_000,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/records/checkpoint-log.ts',
        'this.#queue.release(next, nowMs)',
        'this.#queue.release(Math.min(next + 1, end), nowMs)',
      ],
    ],
  },
  {
    name: 'acks-not-restored',
    breaks: 'a new leader redelivers what was acknowledged',
    suits: FAILOVERS,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/records/checkpoint-log.ts',
        "read.kind === 'done'",
        'false',
      ],
    ],
  },
  {
    name: 'invisible-time-not-restored',
    breaks: 'a new leader redelivers at once',
    suits: FAILOVERS,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/records/checkpoint-log.ts',
        'nowMs - Math.max(0, wallMs - record.messages.popTimeMs)',
        'nowMs - record.messages.invisibleMs',
      ],
    ],
  },
  {
    name: 'pop-offsets-not-restored',
    breaks: 'a new leader pops again what the saved consumer offset has not passed',
    suits: FAILOVERS,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/records/offset-recovery.ts',
        'nextOffset > knownOffset',
        'false',
      ],
    ],
  },
  {
    name: 'ordered-hold-not-restored',
    breaks: 'a new leader opens a queue that an ordered consumer holds',
    suits: FAILOVERS,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/records/order-recovery.ts',
        'hadMessage(this.#context, queue, lastOffset, notedAt)',
        'delivery.isDone',
      ],
    ],
  },
  {
    name: 'ordered-offset-skips',
    breaks: 'one acknowledgement moves an ordered group past the whole pop',
    suits: ALONE,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/order/windows.ts',
        'this.commit(queue, firstUnfinished)',
        'this.commit(queue, window.delivery.offsets.at(-1) + 1)',
      ],
    ],
  },
  {
    name: 'lite-offsets-from-zero',
    breaks: 'a new leader numbers the messages of a lite topic from 0 again',
    suits: FAILOVERS,
    edits: [
      [
        'packages/broker/src/service/common/messages/light-queues.ts',
        '{ next, stored: next, inFlight: 0 }',
        '{ next: 0, stored: 0, inFlight: 0 }',
      ],
    ],
  },
  {
    name: 'lite-counters-stale',
    breaks: 'a leader that returns gives offsets in lite topics that another leader has given',
    suits: (seed) => FAILOVERS(seed) && seed.favouriteKind === 'lite' && seed.faults.kill === 0,
    edits: [
      [
        'packages/broker/src/service/common/messages/light-queues.ts',
        'this.#counters = new Map()',
        'undefined',
      ],
    ],
  },
  {
    name: 'once-window-halved',
    breaks: 'store.once forgets keys before the end of its window',
    suits: (seed) =>
      ALONE(seed) &&
      seed.favouriteKind === 'once' &&
      !seed.usesWebAssembly &&
      limitOf(seed, 'SEEN_KEYS_LIMIT') < 2 ** 20,
    edits: [['packages/store/src/store/index/seen-keys.ts', 'this.#older.has(keyHash)', 'false']],
  },
  {
    name: 'commit-not-looked-up',
    breaks: 'a transaction that is committed across a failover is delivered twice',
    failure: /commit-\d+ is stored 2 times/,
    suits: (seed) =>
      FAILOVERS(seed) && seed.maxDelaySlots === 2 && seed.sendMs < 200 && seed.faultPhaseMs > 6_000,
    // A leader hardly ever fails between two entries of one batch, so the op message comes later.
    edits: [
      [
        'packages/broker/src/service/producing/transactions/completions.ts',
        'mayBeDone && wasCommitted(this.#context, half)',
        'false',
      ],
      [
        'packages/broker/src/service/producing/transactions/completions.ts',
        'this.#writes.extend(opSlot, this.#ops.encode(ending.halfOffset))',
        "this.#writeLater({ ...ending, writes: 'nothing' })",
      ],
    ],
  },
  {
    name: 'open-transactions-forgotten',
    breaks: 'the saved offset passes open transactions, so the next leader never checks them back',
    suits: FAILOVERS,
    edits: [
      [
        'packages/broker/src/service/producing/transactions/outcome-log.ts',
        'offsets.update(SystemTopic.TRANS_HALF, GROUP, 0, floor, nowMs)',
        'offsets.update(SystemTopic.TRANS_HALF, GROUP, 0, store.queues.maxOffset(SystemTopic.TRANS_HALF, 0), nowMs)',
      ],
    ],
  },
  {
    name: 'timer-early',
    breaks: 'a timer message that was read ahead is delivered at once',
    suits: ALONE,
    edits: [
      [
        'packages/broker/src/service/producing/timers/timer-delivery.ts',
        'this.#ready.nextMs <= nowMs',
        'this.#ready.nextMs <= nowMs + READY_AHEAD_MS',
      ],
      ['packages/broker/src/service/producing/timers/timer-delivery.ts', 'dueMs > nowMs', 'false'],
    ],
  },
  {
    name: 'recall-ignored',
    breaks: 'a timer message is delivered although it was recalled',
    suits: ALONE,
    edits: [
      [
        'packages/broker/src/service/producing/timers/timer-delivery.ts',
        'store.timers.isDone(queueOffset)',
        'false',
      ],
    ],
  },
  {
    name: 'delay-progress-lost',
    breaks: 'a new leader delivers delayed messages again',
    suits: FAILOVERS,
    edits: [['packages/store/src/state/delay-progress.ts', 'offset === progress', 'false']],
  },
  {
    name: 'once-ignores-uncommitted',
    breaks: 'store.once looks for a repetition before the first message is in the index',
    suits: mostly('slowDisk'),
    edits: [
      [
        'packages/broker/src/service/common/messages/deduplicator.ts',
        'position <= dispatchedPosition',
        'true',
      ],
    ],
  },
  {
    name: 'serves-before-barrier',
    breaks: 'a leader serves before it has applied the entries of earlier leaders',
    suits: mostly('slowDisk', 'transfer'),
    edits: [
      [
        'packages/broker/src/service/broker-agent.ts',
        'store.dispatchedPosition < role.barrierEnd',
        'false',
      ],
    ],
  },
  {
    name: 'forwarding-denies-effect',
    breaks: 'a follower reports a send as not stored although the leader may have stored it',
    suits: (seed) =>
      mostly('kill', 'power')(seed) &&
      seed.strayRate > 0.1 &&
      seed.sendMs < 200 &&
      seed.maxDelaySlots === 2 &&
      seed.broker.followersTakeSends === true,
    edits: [
      [
        'packages/broker/src/sockets/request-forwarder.ts',
        'isPoll ? EMPTY_POLL : OUTCOME_UNKNOWN',
        '{ code: ResponseCode.SYSTEM_BUSY }',
      ],
    ],
  },
  {
    name: 'grants-not-withdrawn',
    breaks: 'the fast path takes sends of a user whose permission was revoked',
    suits: (seed) => ALONE(seed) && seed.hasUsers && seed.usesWebAssembly,
    edits: [
      [
        'packages/broker/src/service/common/port/core-port.ts',
        'Atomics.add(this.#accessChanges, 0, 1)',
        'undefined',
      ],
    ],
  },
  {
    name: 'stale-verdict-trusted',
    breaks: 'a send that a network thread verified before a change of its password is appended',
    oracle: 'test',
    test: [SIGNATURES_TEST, 'a send is appended only under a current grant'],
    failure: /a revoked send/,
    seeds: 1,
    edits: [
      [
        'packages/broker/src/core/bulk-sends.ts',
        'grants?.areCurrentAt(verifiedAt)',
        'grants?.trust(connection.id)',
      ],
    ],
  },
  {
    name: 'forged-send-follows-signed',
    breaks: 'a send with a wrong signature counts as verified like those before it',
    oracle: 'test',
    test: [SIGNATURES_TEST, 'each forgery gets the verdict of the core thread'],
    seeds: 1,
    edits: [['packages/broker/src/network/socket-reads.ts', 'fastEnd - start', 'next - start']],
  },
  {
    name: 'page-cache-trusted',
    breaks: 'after a power loss, queues and index count as written although they were not synced',
    suits: POWER_LOSSES,
    edits: [['packages/store/src/store/store-recovery.ts', 'checkpoint.bootId === bootId', 'true']],
  },
  {
    name: 'index-not-synced',
    breaks: 'the checkpoint counts index entries as synced that are not',
    suits: (seed) =>
      POWER_LOSSES(seed) &&
      seed.faults.lostFiles + seed.faults.unitRot + seed.faults.indexRot === 0,
    edits: [
      [
        'packages/store/src/store/writer/store-writer.ts',
        'this.#files.noteUnsynced(job.path, job.first === 1 ? 1 : 0)',
        'undefined',
      ],
    ],
  },
  {
    name: 'units-not-scrubbed',
    breaks: 'a corrupt unit that no consumer reads is never repaired',
    suits: mostly('unitRot'),
    edits: [
      [
        'packages/store/src/store/repair/queue-repair.ts',
        'this.repairUnit(queue, at, end)',
        'undefined',
      ],
    ],
  },
  {
    name: 'tag-codes-trusted',
    breaks: 'a tag filter skips a message whose unit has a corrupt tag code',
    suits: mostly('unitRot'),
    edits: [
      ['packages/broker/src/service/consuming/scan/pull-scan.ts', "state === 'intact'", 'true'],
    ],
  },
  {
    name: 'waiting-timers-deleted',
    breaks: 'retention deletes timer messages that wait',
    suits: (seed) => ALONE(seed) && seed.farTimers > 0,
    edits: [
      [
        'packages/store/src/store/broker-store.ts',
        'Math.min(this.neededFromPosition, this.timers.oldestPosition)',
        'this.neededFromPosition',
      ],
    ],
  },
  {
    name: 'waiting-delays-deleted',
    breaks: 'retention deletes messages that wait for their delay level',
    suits: (seed) =>
      seed.favouriteKind === 'delayed' &&
      seed.faults.retention + seed.faults.lagBehindRetention > 0 &&
      seed.broker.mappedFileSizeCommitLog === 16_384,
    edits: [
      [
        'packages/store/src/store/broker-store.ts',
        'Math.min(kept, this.oldestDelayedPosition)',
        'kept',
      ],
    ],
  },
  {
    name: 'snapshot-without-offsets',
    breaks: 'a replica that starts from a snapshot forgets where empty queues end',
    suits: (seed) =>
      seed.faults.lagBehindRetention > 500 &&
      seed.nodes === 3 &&
      seed.faultMs > 600 &&
      seed.favouriteKind === 'timer' &&
      seed.sendMs > 200 &&
      seed.farTimers === 0,
    edits: [
      ['packages/store/src/store/broker-store.ts', 'this.queues.raise(...raised)', 'undefined'],
    ],
  },
  {
    name: 'snapshot-revives-queue',
    breaks: 'a snapshot that is written while a topic is deleted brings its queue back',
    oracle: 'test',
    seeds: 1,
    test: [
      'packages/broker/src/service/storage/retention/snapshot-writer.test.ts',
      'a snapshot that begins while a topic is being deleted',
    ],
    edits: [
      [
        'packages/broker/src/service/storage/retention/snapshot-writer.ts',
        'part.queues === undefined',
        'true',
      ],
    ],
  },
  {
    name: 'tables-not-caught-up',
    breaks: 'a restart skips the state records between the saved tables and the checkpoint',
    suits: (seed) =>
      mostly('kill')(seed) &&
      keepsLog(seed) &&
      seed.flushMs < 1_000 &&
      limitOf(seed, 'STATE_SAVE_MS') === 2_000,
    edits: [
      [
        'packages/store/src/store/broker-store.ts',
        'this.#keeper.catchUp(this.logFirstPosition, Math.min(mark.position, mark.stateEnd))',
        'undefined',
      ],
    ],
  },
  {
    name: 'waiting-timers-not-caught-up',
    breaks: 'a restart forgets which timer messages were delivered since their last save',
    suits: RESTARTS,
    edits: [
      [
        'packages/store/src/store/broker-store.ts',
        'this.timers.catchUp(mark.position)',
        'undefined',
      ],
    ],
  },
  {
    name: 'pull-reads-on-broker-thread',
    breaks: 'the broker thread waits for the disk on behalf of a consumer',
    suits: SLOW_READS,
    edits: [
      ['packages/broker/src/service/consuming/scan/find-messages.ts', 'reader.require(scan)', '0'],
    ],
  },
  {
    name: 'delivery-not-verified',
    breaks: 'a consumer gets the bytes that replaced its messages after the decision',
    suits: FAILOVERS,
    edits: [
      [
        'packages/broker/src/shared/delivery-writer.ts',
        '!packer.pack(queueId, frames, topicAt | 0, topicEnd | 0)',
        'packer.pack(queueId, frames, topicAt | 0, topicEnd | 0) && false',
      ],
    ],
  },
  {
    name: 'send-not-returned',
    breaks: 'a send fails if a leadership transfer begins while the broker thread has it',
    oracle: 'test',
    seeds: 1,
    test: [
      'packages/broker/src/service/returned-sends.test.ts',
      'a send that meets a leadership transfer is dispatched',
    ],
    edits: [['packages/broker/src/service/create-context.ts', 'response.isMisdirected', 'false']],
  },
  {
    name: 'long-polls-not-ended',
    breaks: 'a reset cuts off the long polls of a drained connection',
    from: 500_000,
    suits: ROLLS,
    edits: [
      [
        'packages/broker/src/sockets/client-gate.ts',
        'this.#dependencies.brokerPort.endLongPolls(connection.id)',
        'onEnded()',
      ],
    ],
  },
  {
    name: 'segments-freed-by-io-thread',
    breaks: 'sends wait while retention frees the space of segments',
    failure: /commits wait while the I\/O thread frees/,
    suits: (seed) => mostly('retention')(seed) && seed.broker.mappedFileSizeCommitLog === 16_384,
    edits: [
      [
        'packages/io/src/files/segment-files.ts',
        'removeLargeFile(this.#disk, this.#path(base))',
        'this.#disk.remove(this.#path(base))',
      ],
    ],
  },
  {
    name: 'forwarded-not-drained',
    breaks: 'a stopping follower resets the connections that it forwards at an arbitrary moment',
    from: 500_000,
    suits: ROLLS,
    edits: [
      [
        'packages/broker/src/sockets/client-port.ts',
        'this.#group?.drainForwardedBy(command.followerId)',
        'undefined',
      ],
    ],
  },
])
