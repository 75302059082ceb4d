import { type BrokerMutation, bugsFrom, type Suits } from './mutation-types.ts'
import { FIRST_HISTORY_SEED, type Scenario, type TieringScenario } from './settings.ts'

const SEEDS = 40
const UPLOADER = '../../tier/src/history/uploader.ts'
const FIND_PACKS = '../../tier/src/history/find-packs.ts'
const GARBAGE = '../../tier/src/history/garbage.ts'
const READER = 'service/common/history/history-reader.ts'
const REDELIVERY = 'service/consuming/pop/redelivery.ts'
const COPIES = 'service/consuming/timeline/copies.ts'
const PUT = 'store.put(packKey(groupId, classId, nextPack, term), bytes)'
const RETRIED_PUT = 'upload(store, packKey(groupId, classId, nextPack, term), bytes, onFailure)'

const bug = bugsFrom(FIRST_HISTORY_SEED, SEEDS)

/** The cheapest runs: one replica, and only the clients of the history. */
const CHEAP: Suits = ({ tiering, nodes, hasOwnClients, hasProcedures, broker }) =>
  tiering?.hasPressure === true &&
  nodes === 1 &&
  !hasOwnClients &&
  !hasProcedures &&
  !tiering.skips &&
  broker.mappedFileSizeCommitLog === 16_384
const ALONE: Suits = (seed) => CHEAP(seed) && seed.backup?.hasOutage === false

function alone(suits: (seed: Scenario) => boolean): Suits {
  return (seed) => ALONE(seed) && suits(seed)
}

function inDrill(drill: TieringScenario['drill']): Suits {
  return alone(({ tiering }) => tiering?.drill === drill)
}

const OVERTAKEN = inDrill('overtake')
const LONG_OUTAGE: Suits = (seed) =>
  CHEAP(seed) && seed.backup?.hasOutage === true && seed.faultPhaseMs > 6_000 && seed.faultMs > 600
const SLOW_BUCKET = alone(({ backup }) => backup?.maxDelayMs === 200)

const AGAINST_INVARIANTS: readonly BrokerMutation[] = [
  bug(
    'pack-recorded-before-upload',
    'upload, then record: a pack is recorded although its upload has failed',
    /is recorded, but is not in the bucket/,
    LONG_OUTAGE,
    [UPLOADER, RETRIED_PUT, `${PUT}.catch(onFailure)`],
  ),
  bug(
    'unpacked-log-deleted',
    'record, then delete: retention does not wait for the packs',
    /deletes its log below/,
    ALONE,
    ['store/broker-store.ts', 'history.packedTo', 'Infinity'],
    ['service/storage/retention/retention.ts', 'end <= store.state.history.packedTo', 'true'],
  ),
  bug(
    'pack-number-used-twice',
    'a key has one content: an upload begins before the previous one is recorded',
    /\.pack gets another content/,
    ALONE,
    [
      UPLOADER,
      "this.#record({ kind: 'packed', classId, cursor, pack, sizes })",
      "void this.#record({ kind: 'packed', classId, cursor, pack, sizes })",
    ],
  ),
  bug(
    'own-upload-collected',
    'garbage stays garbage: a leader deletes a pack that it is about to record',
    /is deleted, but a history needs it|is recorded, but is not in the bucket/,
    SLOW_BUCKET,
    [GARBAGE, 'term < leader.term', 'term <= leader.term'],
  ),
  bug(
    'expired-packs-kept',
    'garbage is deleted: packs below the first one of a span stay in the bucket forever',
    /the pack .* is orphaned/,
    ALONE,
    [GARBAGE, 'run.firstPack <= pack', 'true'],
  ),
  bug(
    'packs-released-before-backup',
    'deletion follows the backup: a restore refers to a deleted pack',
    /is deleted, but (the backup|a restore)/,
    alone(({ backup }) => backup?.rewindHours === 24),
    ['service/storage/tier/history-keeper.ts', 'this.#mayBeRestored(sealed)', 'false'],
  ),
  bug(
    'predecessor-swept-unasked',
    'deletion only below its own id: a restored broker group deletes what its original needs',
    /^(list|delete) .* by the group/,
    alone(({ tiering }) => tiering?.adopts === false),
    [
      'service/storage/tier/history-keeper.ts',
      'root.adopterId === groupId ? root.adoptedIds : []',
      '[...classes.values()].flatMap(({ writers }) => writers.map((one) => one.groupId))',
    ],
  ),
  bug(
    'failed-lookup-is-absence',
    'a failure is never an absence: a message whose pack cannot be read is reported as missing',
    /(a query by (id|key)|a send-back) does not find/,
    inDrill('wrongBucket'),
    [
      READER,
      'cached ?? this.lookups.await({ key, waitMs, request, keep })',
      `cached ?? (() => {
        try { this.lookups.await({ key, waitMs, request, keep }) }
        catch (error) {
          if (error.constructor.name === 'RequestError') return { messages: [] }
          throw error
        }
      })()`,
    ],
  ),
  bug(
    'recent-query-needs-bucket',
    'an outage disturbs only readers of the bucket: a query for a new message fails',
    /an outage of the bucket holds up a query/,
    (seed) => inDrill('outage')(seed) && seed.faults.clockStep === 0,
    [READER, 'firstMs > 0 && timeMs > firstMs', 'false'],
  ),
  bug(
    'pack-dropped-in-outage',
    'an outage loses nothing: a pack whose upload fails is given up',
    /laggard stays at|in the history fails without a fault|does not find|gives offset/,
    inDrill('fullDisk'),
    [UPLOADER, RETRIED_PUT, PUT],
    [UPLOADER, 'this.#upload(closed)', 'this.#upload(closed).catch(() => {})'],
  ),
  bug(
    'bucket-not-recognized',
    'one bucket: a leader with a wrong bucket in its settings splits the history',
    /goes to another bucket/,
    inDrill('wrongBucket'),
    [FIND_PACKS, 'missing === undefined', 'true'],
  ),
]

const LOSES = inDrill('lostPack')

const WITH_LOST_PACKS: readonly BrokerMutation[] = [
  bug(
    'lost-pack-stops-uploads',
    'a lost pack costs only its own messages: a leader takes its bucket for another one',
    /retention does not pass the packed log/,
    LOSES,
    [FIND_PACKS, "!(found instanceof ObjectStoreError) || found.code === 'corrupt'", 'false'],
    [FIND_PACKS, "found.code !== 'missing'", 'found instanceof ObjectStoreError'],
    [FIND_PACKS, 'missing === undefined', 'true'],
  ),
  bug(
    'lost-pack-stops-expiry',
    'the same: no message after it expires',
    /a lost pack keeps .* from expiring/,
    (seed) => inDrill('lostExpired')(seed) && seed.faults.clockStep === 0,
    ['../../tier/src/history/pack-search.ts', 'result.isLoss', 'false'],
  ),
  bug(
    'lost-pack-stops-searches',
    'the same: a search for a later time fails',
    /a lost pack fails the search/,
    LOSES,
    ['../../tier/src/history/pack-search.ts', 'summary.minStoredMs < timeMs', 'false'],
  ),
  bug(
    'accepted-loss-stops-readers',
    'advice works when followed: readers still fail after mqadmin tier lost',
    /in the history fails without a fault/,
    LOSES,
    ['service/storage/tier/verify-requests.ts', 'hasGap = true', 'hasGap = false'],
  ),
  bug(
    'history-without-probe',
    'a history is enabled although the bucket stores nothing',
    /enabled without a working bucket/,
    inDrill('unwritable'),
    ['service/storage/tier/bucket-probe.ts', 'nowMs < this.#validToMs', 'true'],
  ),
]

const IN_LOCAL_CODE: readonly BrokerMutation[] = [
  bug(
    'full-disk-rejects-cursors',
    'a full disk rejects the records of packs, so it stays full after an outage',
    /stays full after an outage/,
    inDrill('fullDisk'),
    [
      'service/common/context/state-changes.ts',
      "isForRetention ? 'retention' : 'record'",
      "isHistoryRecord(record) ? 'message' : 'record'",
    ],
  ),
  bug(
    'just-deleted-message-skipped',
    'a consumer skips a message that retention deletes while it is read',
    /a pull of .* skips/,
    (seed) => OVERTAKEN(seed) && seed.broker.threads === 'separate' && seed.usesWebAssembly,
    [
      'service/consuming/scan/found-messages.ts',
      'offsetAfterDeleted(context, queue, queueOffset, physicalOffset)',
      'physicalOffset < store.queues.logMinPosition ? queueOffset + 1 : -1',
    ],
  ),
  bug(
    'pop-passes-history',
    'a pop passes the messages that it has not fetched yet',
    /is in the history, but never reaches/,
    OVERTAKEN,
    [
      'service/consuming/pop/pop-scan.ts',
      'this.#unfetched.push({ queue, offset })',
      'this.#positions.skipTo(queue.topic, group, queue.queueId, queue.localMinOffset)',
    ],
  ),
  bug(
    'popped-history-is-gone',
    'a popped message below the log is never redelivered',
    /is in the history, but never reaches/,
    OVERTAKEN,
    [REDELIVERY, "bytes === 'gone'", "bytes === 'gone' || queue.isInHistory(offset)"],
  ),
  bug(
    'hanging-fetches-stop-redelivery',
    'redeliveries that wait for the bucket stop those from the local log',
    /holds up a local redelivery/,
    inDrill('outage'),
    [REDELIVERY, 'this.#fetching += change', 'this.#loading += change'],
  ),
  bug(
    'failed-fetch-ends-thread',
    'a redelivery that cannot read the bucket ends the broker thread',
    /the history in object storage cannot be read now/,
    inDrill('outage'),
    [REDELIVERY, 'error instanceof RequestError', 'false'],
  ),
  bug(
    'open-pop-record-deleted',
    'retention deletes the record of an open pop, so a restart forgets its redelivery',
    /is in the history, but never reaches/,
    OVERTAKEN,
    ['service/consuming/pop/checkpoint-log.ts', 'state.history.topics.size > 0', 'false'],
    ['service/consuming/pop/checkpoint-log.ts', 'store.state.history.topics.size === 0', 'true'],
  ),
  bug(
    'pop-retry-without-history',
    'the retry of a pop is deleted with the local log, although its message has a history',
    /is in the history, but never reaches/,
    OVERTAKEN,
    [
      REDELIVERY,
      'isTopicReady(this.#context, fresh, source)',
      'isTopicReady(this.#context, fresh)',
    ],
    [
      REDELIVERY,
      'prepareTopic(this.#context, fresh, source, onCreated)',
      'prepareTopic(this.#context, fresh, undefined, onCreated)',
    ],
  ),
  bug(
    'sent-back-retry-without-history',
    'the same for a message that a consumer has sent back',
    /but its retry is gone/,
    OVERTAKEN,
    [
      'service/producing/send/send-back.ts',
      'poppedTopicOf(originalTopic(original, group), group)',
      'undefined',
    ],
  ),
  bug(
    'history-not-acknowledged',
    'the acknowledgement of a message below the log is rejected',
    /cannot be acknowledged/,
    OVERTAKEN,
    [
      'service/consuming/pop/ack-request.ts',
      '[queues.keptMinOffset(topic, queueId), queues.maxOffset(topic, queueId)]',
      '[queues.find(topic, queueId)?.loggedMinOffset ?? 0, queues.maxOffset(topic, queueId)]',
    ],
    [
      'service/consuming/pop/slot-acks.ts',
      'queue.stored.keptMinOffset',
      'queue.stored.loggedMinOffset',
    ],
  ),
  bug(
    'removal-purges-history',
    'discarding one dead letter removes all that are below the log',
    /a pull of %DLQ%.* skips|the minimum offset \d+ hides/,
    OVERTAKEN,
    [
      'service/consuming/admin/message-removal.ts',
      '[0, keptMinOffset]',
      '[0, queue.loggedMinOffset]',
    ],
  ),
  bug(
    'timeline-trusts-history',
    'a timeline judges a message in the history by the consumer offset, and misses its dead letter',
    /is shown as consumed/,
    OVERTAKEN,
    [
      COPIES,
      'this.#context.store.findByKey(topic, uniqueKey, MAX_COPIES)',
      `this.#context.store.findByKey(topic, uniqueKey, MAX_COPIES).concat(
        this.#context.store.history
          .messagesWithKey({ topic, key: uniqueKey, beginMs: 0, endMs: 2 ** 48,
            maxCount: 1, maxBytes: 1 })
          .messages.map((bytes) => {
            return { ...decodeMessage(bytes, 0), read: Object.assign(() => bytes, { bytes }) }
          }))`,
    ],
    [
      COPIES,
      'physicalOffset < context.store.logFirstPosition',
      'physicalOffset < context.store.logFirstPosition && !read.bytes',
    ],
    [
      'service/consuming/timeline/consumption.ts',
      'ofDelivery(one, facts)',
      "!one.isQueued && one.progress.stage === 'passed' ? { status: 'CONSUMED' } : ofDelivery(one, facts)",
    ],
  ),
  bug(
    'newcomer-starts-in-history',
    'the first local message is taken for the first one, so a new consumer group reads months',
    /a new consumer group starts/,
    OVERTAKEN,
    [
      'service/consuming/groups/initial-offsets.ts',
      'queue.localMinOffset > 0',
      'queue.minOffset > 0',
    ],
  ),
  bug(
    'query-by-id-blocks',
    'a query by id reads without an attempt, which cannot wait for the bucket',
    /a query by id does not find/,
    ALONE,
    [
      'service/registry.ts',
      'readOnly(all.get(code) as Handler)',
      `((handler) => code !== RequestCode.VIEW_MESSAGE_BY_ID
        ? readOnly(handler)
        : (request, context) =>
          context.store.reads.blocking('administration', () => handler(request, context))
      )(all.get(code))`,
    ],
  ),
  bug(
    'access-check-reads-log',
    'the access check of a physical offset reads only the local log',
    /(a query by id|a send-back) does not find/,
    alone(({ hasUsers }) => hasUsers),
    [
      'service/access/create-access.ts',
      'bytes === undefined',
      'bytes === undefined || physicalOffset < store.logFirstPosition',
    ],
  ),
  bug(
    'deleted-topic-in-packs',
    'a lookup by position serves a message of a deleted topic from a shared pack',
    /is served (from a deleted topic|after it has left the history)/,
    OVERTAKEN,
    [READER, 'physicalOffset < row.id', 'false'],
  ),
  bug(
    'purged-message-in-packs',
    'a lookup by position serves a message below the minimum offset of its queue',
    /is served (from a purged topic|after it has left the history)/,
    OVERTAKEN,
    [READER, 'queueOffset >= queues.minOffset(topic, queueId)', 'true'],
  ),
  bug(
    'scrape-reads-bucket',
    'every scrape looks up the store time of each lagging queue',
    /a repeated scrape/,
    OVERTAKEN,
    [READER, 'known !== undefined', 'false'],
  ),
]

export const HISTORY_MUTATIONS: readonly BrokerMutation[] = [
  ...AGAINST_INVARIANTS,
  ...WITH_LOST_PACKS,
  ...IN_LOCAL_CODE,
]
