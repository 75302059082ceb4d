/**
 * The store of a broker group that has run for years, and whose messages have all expired: its log
 * is one snapshot with the ends of the queues.
 */
import { type FakeDisk, openStore } from '@ringledger/io'
import {
  ENTRY_HEADER_BYTES,
  patchMessage,
  SystemTopic,
  sealEntry,
  writeEntryHeader,
} from '@ringledger/protocol'
import { LogArena } from 'sharedarraybuffer-ringbuffer'
import { popRetryTopicsOf } from '../../../../packages/broker/src/service/common/topics/pop-retry-topics.ts'
import { reviveTopicOf } from '../../../../packages/broker/src/service/consuming/groups/revive-queue.ts'
import { ledgerSettingsOf } from '../../../../packages/broker/src/settings/ledger-settings.ts'
import type { NodeSettings } from '../../../../packages/settings/src/node-settings.ts'
import { readDataVersion } from '../../../../packages/store/src/state/configs.ts'
import { encodeStateMessage } from '../../../../packages/store/src/state/records.ts'
import type {
  OffsetRow,
  QueueRow,
  SnapshotPart,
} from '../../../../packages/store/src/state/snapshot.ts'
import type { BrokerGroup } from '../broker-group.ts'
import { READERS_OF, WITH_HISTORY } from '../cluster/deliveries.ts'
import { EPOCH_MS } from '../event-loop.ts'
import { Topic } from '../history.ts'
import { DELAY_LEVELS_MS, nodeSettingsOf, type Scenario } from '../settings.ts'
import { topicsOf } from '../tiered/names.ts'
import { NEW } from './age.ts'

const TERM = 1
const STORE_HOST = Buffer.alloc(8)

/** Call before the broker group starts. */
export function ageStores({ scenario, members, history }: BrokerGroup): void {
  if (scenario.age === NEW) return
  for (const { settings, disk } of members) writeStore(scenario, settings, disk)
  for (const topic of agedTopicsOf(scenario).keys()) {
    history.firstOffsets.set(topic, scenario.age.queueOffset)
  }
}

/** The topics whose queues begin at the age's offset, each with the number of its queues. */
function agedTopicsOf(scenario: Scenario): ReadonlyMap<string, number> {
  const { TIMER, TRANS_HALF, TRANS_OP_HALF, SCHEDULE } = SystemTopic
  const ofClients = [...Object.values(Topic), ...WITH_HISTORY, topicsOf(scenario).kept]
  const ofRetries = ['%RETRY%Pull', '%DLQ%Pull', ...popRetryTopicsOf(Topic.MIXED, 'G')]
  return new Map([
    ...ofClients.map((topic) => [topic, 2] as const),
    ...[TIMER, TRANS_HALF, TRANS_OP_HALF, ...ofRetries].map((topic) => [topic, 1] as const),
    [SCHEDULE, DELAY_LEVELS_MS.length],
    [reviveTopicOf({ settings: nodeSettingsOf(scenario, 0) }), 3],
  ])
}

function writeStore(scenario: Scenario, settings: NodeSettings, disk: FakeDisk): void {
  const { position, index } = scenario.age
  const entry = firstEntryOf(scenario)
  const arena = new LogArena(LogArena.allocate({ sizeBytes: 64 * 1024, maxEntryBytes: 8 * 1024 }))
  arena.reset(position)
  entry.copy(arena.bytes, arena.claim(position, entry.length))
  arena.appended = position + entry.length
  const { store } = openStore(ledgerSettingsOf(settings).store, disk)
  store.hardState.save({ term: TERM, votedFor: null })
  store.reset({ position, index }, { untilPosition: position, term: TERM })
  store.append(arena, arena.appended)
  store.healed()
  store.saveIdentity({
    diskId: disk.uniqueId(),
    standing: 'member',
    groupId: `a9ed${scenario.group}`.padEnd(16, '0'),
    groupCommitted: true,
    restored: false,
  })
  store.closeClean()
}

function firstEntryOf(scenario: Scenario): Buffer {
  const { position, index } = scenario.age
  const message = encodeStateMessage(snapshotOf(scenario), STORE_HOST, EPOCH_MS)
  const entry = Buffer.concat([Buffer.alloc(ENTRY_HEADER_BYTES), message])
  const view = new DataView(entry.buffer, entry.byteOffset, entry.length)
  writeEntryHeader(view, 0, { index, term: TERM, position, bodyBytes: message.length })
  patchMessage(view, ENTRY_HEADER_BYTES, 0, position + ENTRY_HEADER_BYTES, EPOCH_MS)
  sealEntry(entry, view, 0, 0)
  return entry
}

function snapshotOf(scenario: Scenario): SnapshotPart {
  const { position, queueOffset } = scenario.age
  const version = readDataVersion(undefined)
  const queues = [...agedTopicsOf(scenario)].flatMap(([topic, length]) => {
    return Array.from({ length }, (_, queueId): QueueRow => [topic, queueId, queueOffset])
  })
  // Without offsets, these consumer groups would start at the end of so old a queue.
  const offsets = queues.flatMap(([topic, queueId]) => {
    return (READERS_OF[topic] ?? []).map((group): OffsetRow => [topic, group, queueId, queueOffset])
  })
  return {
    kind: 'snapshot',
    position,
    part: 0,
    isLast: true,
    term: TERM,
    versions: { topics: version, groups: version, offsets: version, delay: version },
    queues,
    offsets,
    delay: DELAY_LEVELS_MS.map((_, at) => [at + 1, queueOffset]),
  }
}
