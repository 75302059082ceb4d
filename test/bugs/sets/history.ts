/** Bugs in the history of topics. The first ones each break an invariant of its design. */
import type { Scenario, TieringScenario } from '../../sim/broker/settings.ts'
import { type Bug, bugSet, type Suits } from '../bug.ts'

/** Not imported, because no bug could then be planted in the protocol's files. */
const VIEW_MESSAGE_BY_ID = 33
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
const LOSES = inDrill('lostPack')

export const HISTORY: Bug[] = bugSet('history', { oracle: 'broker', from: 75_000, seeds: 40 }, [
  {
    name: 'pack-recorded-before-upload',
    breaks: 'upload, then record: a pack is recorded although its upload has failed',
    failure: /is recorded, but is not in the bucket/,
    suits: LONG_OUTAGE,
    edits: [
      [
        'packages/tier/src/history/uploader.ts',
        'upload(store, packKey(groupId, classId, nextPack, term), bytes, onFailure)',
        'store.put(packKey(groupId, classId, nextPack, term), bytes).catch(onFailure)',
      ],
    ],
  },
  {
    name: 'unpacked-log-deleted',
    breaks: 'record, then delete: retention does not wait for the packs',
    failure: /deletes its log below/,
    suits: ALONE,
    edits: [
      ['packages/store/src/store/broker-store.ts', 'history.packedTo', 'Infinity'],
      [
        'packages/broker/src/service/storage/retention/retention.ts',
        'end <= store.state.history.packedTo',
        'true',
      ],
    ],
  },
  {
    name: 'pack-number-used-twice',
    breaks: 'a key has one content: an upload begins before the previous one is recorded',
    failure: /\.pack gets another content/,
    suits: ALONE,
    edits: [
      [
        'packages/tier/src/history/uploader.ts',
        "this.#record({ kind: 'packed', classId, cursor, pack, sizes })",
        "void this.#record({ kind: 'packed', classId, cursor, pack, sizes })",
      ],
    ],
  },
  {
    name: 'own-upload-collected',
    breaks: 'garbage stays garbage: a leader deletes a pack that it is about to record',
    failure: /is deleted, but a history needs it|is recorded, but is not in the bucket/,
    suits: SLOW_BUCKET,
    edits: [['packages/tier/src/history/garbage.ts', 'term < leader.term', 'term <= leader.term']],
  },
  {
    name: 'expired-packs-kept',
    breaks: 'garbage is deleted: packs below the first one of a span stay in the bucket forever',
    failure: /the pack .* is orphaned/,
    suits: ALONE,
    edits: [['packages/tier/src/history/garbage.ts', 'run.firstPack <= pack', 'true']],
  },
  {
    name: 'packs-released-before-backup',
    breaks: 'deletion follows the backup: a restore refers to a deleted pack',
    failure: /is deleted, but (the backup|a restore)/,
    suits: alone(({ backup }) => backup?.rewindHours === 24),
    edits: [
      [
        'packages/broker/src/service/storage/tier/history-keeper.ts',
        'this.#mayBeRestored(sealed)',
        'false',
      ],
    ],
  },
  {
    name: 'predecessor-swept-unasked',
    breaks:
      'deletion only below its own id: a restored broker group deletes what its original needs',
    failure: /^(list|delete) .* by the group/,
    suits: alone(({ tiering }) => tiering?.adopts === false),
    edits: [
      [
        'packages/broker/src/service/storage/tier/history-keeper.ts',
        'root.adopterId === groupId ? root.adoptedIds : []',
        '[...classes.values()].flatMap(({ writers }) => writers.map((one) => one.groupId))',
      ],
    ],
  },
  {
    name: 'failed-lookup-is-absence',
    breaks:
      'a failure is never an absence: a message whose pack cannot be read is reported as missing',
    failure: /(a query by (id|key)|a send-back) does not find/,
    suits: inDrill('wrongBucket'),
    edits: [
      [
        'packages/broker/src/service/common/history/history-reader.ts',
        'cached ?? this.lookups.await({ key, waitMs, request, keep })',
        `cached ?? (() => {
        try { this.lookups.await({ key, waitMs, request, keep }) }
        catch (error) {
          if (error.constructor.name === 'RequestError') return { messages: [] }
          throw error
        }
      })()`,
      ],
    ],
  },
  {
    name: 'recent-query-needs-bucket',
    breaks: 'an outage disturbs only readers of the bucket: a query for a new message fails',
    failure: /an outage of the bucket holds up a query/,
    suits: (seed) => inDrill('outage')(seed) && seed.faults.clockStep === 0,
    edits: [
      [
        'packages/broker/src/service/common/history/history-reader.ts',
        'firstMs > 0 && timeMs > firstMs',
        'false',
      ],
    ],
  },
  {
    name: 'pack-dropped-in-outage',
    breaks: 'an outage loses nothing: a pack whose upload fails is given up',
    failure: /laggard stays at|in the history fails without a fault|does not find|gives offset/,
    suits: inDrill('fullDisk'),
    edits: [
      [
        'packages/tier/src/history/uploader.ts',
        'upload(store, packKey(groupId, classId, nextPack, term), bytes, onFailure)',
        'store.put(packKey(groupId, classId, nextPack, term), bytes)',
      ],
      [
        'packages/tier/src/history/uploader.ts',
        'this.#upload(closed)',
        'this.#upload(closed).catch(() => {})',
      ],
    ],
  },
  {
    name: 'bucket-not-recognized',
    breaks: 'one bucket: a leader with a wrong bucket in its settings splits the history',
    failure: /goes to another bucket/,
    suits: inDrill('wrongBucket'),
    edits: [['packages/tier/src/history/find-packs.ts', 'missing === undefined', 'true']],
  },
  {
    name: 'lost-pack-stops-uploads',
    breaks: 'a lost pack costs only its own messages: a leader takes its bucket for another one',
    failure: /retention does not pass the packed log/,
    suits: LOSES,
    edits: [
      [
        'packages/tier/src/history/find-packs.ts',
        "!(found instanceof ObjectStoreError) || found.code === 'corrupt'",
        'false',
      ],
      [
        'packages/tier/src/history/find-packs.ts',
        "found.code !== 'missing'",
        'found instanceof ObjectStoreError',
      ],
      ['packages/tier/src/history/find-packs.ts', 'missing === undefined', 'true'],
    ],
  },
  {
    name: 'lost-pack-stops-expiry',
    breaks: 'the same: no message after it expires',
    failure: /a lost pack keeps .* from expiring/,
    suits: (seed) => inDrill('lostExpired')(seed) && seed.faults.clockStep === 0,
    edits: [['packages/tier/src/history/pack-search.ts', 'result.isLoss', 'false']],
  },
  {
    name: 'lost-pack-stops-searches',
    breaks: 'the same: a search for a later time fails',
    failure: /a lost pack fails the search/,
    suits: LOSES,
    edits: [['packages/tier/src/history/pack-search.ts', 'summary.minStoredMs < timeMs', 'false']],
  },
  {
    name: 'accepted-loss-stops-readers',
    breaks: 'advice works when followed: readers still fail after mqadmin tier lost',
    failure: /in the history fails without a fault/,
    suits: LOSES,
    edits: [
      [
        'packages/broker/src/service/storage/tier/verify-requests.ts',
        'hasGap = true',
        'hasGap = false',
      ],
    ],
  },
  {
    name: 'failure-outlasts-accepted-loss',
    breaks: 'advice works when followed: the next pull after mqadmin tier lost fails',
    failure: /a pull fails after its loss was accepted/,
    suits: LOSES,
    edits: [
      ['packages/broker/src/service/common/history/history-reader.ts', 'classes.values()', '[]'],
    ],
  },
  {
    name: 'history-without-probe',
    breaks: 'a history is enabled although the bucket stores nothing',
    failure: /enabled without a working bucket/,
    suits: inDrill('unwritable'),
    edits: [
      [
        'packages/broker/src/service/storage/tier/bucket-probe.ts',
        'nowMs < this.#validToMs',
        'true',
      ],
    ],
  },
  {
    name: 'full-disk-rejects-cursors',
    breaks: 'a full disk rejects the records of packs, so it stays full after an outage',
    failure: /stays full after an outage/,
    suits: inDrill('fullDisk'),
    edits: [
      [
        'packages/broker/src/service/common/context/state-changes.ts',
        "isForRetention ? 'retention' : 'record'",
        "isHistoryRecord(record) ? 'message' : 'record'",
      ],
    ],
  },
  {
    name: 'just-deleted-message-skipped',
    breaks: 'a consumer skips a message that retention deletes while it is read',
    failure: /a pull of .* skips/,
    suits: (seed) => OVERTAKEN(seed) && seed.broker.threads === 'separate' && seed.usesWebAssembly,
    edits: [
      [
        'packages/broker/src/service/common/messages/queue-reader.ts',
        'offsetAfterDeleted(context, queue, queueOffset, physicalOffset)',
        'physicalOffset < store.queues.logMinPosition ? queueOffset + 1 : -1',
      ],
    ],
  },
  {
    name: 'pop-passes-history',
    breaks: 'a pop passes the messages that it has not fetched yet',
    failure: /is in the history, but never reaches/,
    suits: OVERTAKEN,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/delivery/pop-scan.ts',
        'this.#unfetched.push({ queue, offset })',
        'this.#positions.skipTo(queue.topic, group, queue.queueId, queue.localMinOffset)',
      ],
    ],
  },
  {
    name: 'popped-history-is-gone',
    breaks: 'a popped message below the log is never redelivered',
    failure: /is in the history, but never reaches/,
    suits: OVERTAKEN,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/redelivery/redelivery.ts',
        "bytes === 'gone'",
        "bytes === 'gone' || queue.isInHistory(offset)",
      ],
    ],
  },
  {
    name: 'hanging-fetches-stop-redelivery',
    breaks: 'redeliveries that wait for the bucket stop those from the local log',
    failure: /holds up a local redelivery/,
    suits: inDrill('outage'),
    edits: [
      [
        'packages/broker/src/service/consuming/pop/redelivery/redelivery.ts',
        'this.#fetching += change',
        'this.#loading += change',
      ],
    ],
  },
  {
    name: 'failed-fetch-ends-thread',
    breaks: 'a redelivery that cannot read the bucket ends the broker thread',
    failure: /the history in object storage cannot be read now/,
    suits: inDrill('outage'),
    edits: [
      [
        'packages/broker/src/service/consuming/pop/redelivery/redelivery.ts',
        'error instanceof RequestError',
        'false',
      ],
    ],
  },
  {
    name: 'open-pop-record-deleted',
    breaks: 'retention deletes the record of an open pop, so a restart forgets its redelivery',
    failure: /is in the history, but never reaches/,
    suits: OVERTAKEN,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/records/checkpoint-log.ts',
        'state.history.topics.size > 0',
        'false',
      ],
      [
        'packages/broker/src/service/consuming/pop/records/checkpoint-log.ts',
        'store.state.history.topics.size === 0',
        'true',
      ],
    ],
  },
  {
    name: 'pop-retry-without-history',
    breaks: 'the retry of a pop is deleted with the local log, although its message has a history',
    failure: /is in the history, but never reaches/,
    suits: OVERTAKEN,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/redelivery/redelivery.ts',
        'popTarget(group, poppedTopicOf(topic, group), this.#retryTopicOf(topic, group))',
        'popTarget(group, undefined, this.#retryTopicOf(topic, group))',
      ],
    ],
  },
  {
    name: 'sent-back-retry-without-history',
    breaks: 'the same for a message that a consumer has sent back',
    failure: /but its retry is gone/,
    suits: OVERTAKEN,
    edits: [
      [
        'packages/broker/src/service/consuming/pull/send-back.ts',
        'poppedTopicOf(failedTopic, group)',
        'undefined',
      ],
    ],
  },
  {
    name: 'history-not-acknowledged',
    breaks: 'the acknowledgement of a message below the log is rejected',
    failure: /cannot be acknowledged/,
    suits: OVERTAKEN,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/model/ack-request.ts',
        '[queues.keptMinOffset(topic, queueId), queues.maxOffset(topic, queueId)]',
        '[queues.find(topic, queueId)?.loggedMinOffset ?? 0, queues.maxOffset(topic, queueId)]',
      ],
      [
        'packages/broker/src/service/consuming/pop/prepared-acks.ts',
        'queue.stored.keptMinOffset',
        'queue.stored.loggedMinOffset',
      ],
    ],
  },
  {
    name: 'removal-purges-history',
    breaks: 'discarding one dead letter removes all that are below the log',
    failure: /a pull of %DLQ%.* skips|the minimum offset \d+ hides/,
    suits: OVERTAKEN,
    edits: [
      [
        'packages/broker/src/service/consuming/admin/message-removal.ts',
        '[0, keptMinOffset]',
        '[0, queue.loggedMinOffset]',
      ],
    ],
  },
  {
    name: 'timeline-trusts-history',
    breaks:
      'a timeline judges a message in the history by the consumer offset, and misses its dead letter',
    failure: /is shown as consumed/,
    suits: OVERTAKEN,
    edits: [
      [
        'packages/broker/src/service/consuming/timeline/copies.ts',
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
        'packages/broker/src/service/consuming/timeline/copies.ts',
        'physicalOffset < context.store.logFirstPosition',
        'physicalOffset < context.store.logFirstPosition && !read.bytes',
      ],
      [
        'packages/broker/src/service/consuming/timeline/consumption.ts',
        'ofDelivery(one, facts)',
        "!one.isQueued && one.progress.stage === 'passed' ? { status: 'CONSUMED' } : ofDelivery(one, facts)",
      ],
    ],
  },
  {
    name: 'newcomer-starts-in-history',
    breaks:
      'the first local message is taken for the first one, so a new consumer group reads months',
    failure: /a new consumer group starts/,
    suits: OVERTAKEN,
    edits: [
      [
        'packages/broker/src/service/consuming/groups/offsets/initial-offsets.ts',
        'queue.localMinOffset > 0',
        'queue.minOffset > 0',
      ],
    ],
  },
  {
    name: 'query-by-id-blocks',
    breaks: 'a query by id reads without an attempt, which cannot wait for the bucket',
    failure: /a query by id does not find/,
    suits: ALONE,
    edits: [
      [
        'packages/broker/src/service/registry.ts',
        'readOnly(all.get(code) as Handler)',
        `((handler) => code !== ${VIEW_MESSAGE_BY_ID}
        ? readOnly(handler)
        : (request, context) =>
          context.store.reads.blocking('administration', () => handler(request, context))
      )(all.get(code))`,
      ],
    ],
  },
  {
    name: 'access-check-reads-log',
    breaks: 'the access check of a physical offset reads only the local log',
    failure: /(a query by id|a send-back) does not find/,
    suits: alone(({ hasUsers }) => hasUsers),
    edits: [
      [
        'packages/broker/src/service/access/create-access.ts',
        'bytes === undefined',
        'bytes === undefined || physicalOffset < store.logFirstPosition',
      ],
    ],
  },
  {
    name: 'deleted-topic-in-packs',
    breaks: 'a lookup by position serves a message of a deleted topic from a shared pack',
    failure: /is served (from a deleted topic|after it has left the history)/,
    suits: OVERTAKEN,
    edits: [
      [
        'packages/broker/src/service/common/history/history-reader.ts',
        'physicalOffset < row.id',
        'false',
      ],
    ],
  },
  {
    name: 'purged-message-in-packs',
    breaks: 'a lookup by position serves a message below the minimum offset of its queue',
    failure: /is served (from a purged topic|after it has left the history)/,
    suits: OVERTAKEN,
    edits: [
      [
        'packages/broker/src/service/common/history/history-reader.ts',
        'queueOffset >= queues.minOffset(topic, queueId)',
        'true',
      ],
    ],
  },
  {
    name: 'scrape-reads-bucket',
    breaks: 'every scrape looks up the store time of each lagging queue',
    failure: /a repeated scrape/,
    suits: OVERTAKEN,
    edits: [
      [
        'packages/broker/src/service/common/history/history-reader.ts',
        'known !== undefined',
        'false',
      ],
    ],
  },
])
