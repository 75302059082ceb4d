import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as layout from './layout.ts'

const PAGE_BYTES = 4096

/** Areas in their order: name, start, bytes that are used. */
const AREAS: readonly (readonly [string, number, number])[] = [
  ['state of the core thread', layout.LOG_END, layout.GRANT_SEED + 8 - layout.LOG_END],
  ['waiting topics', layout.WAITING_TOPICS, 3 * layout.WAITING_TOPIC_BYTES],
  [
    'state of signatures',
    layout.SIGNED_FIELDS_BYTES,
    layout.IS_VERIFIED + 8 - layout.SIGNED_FIELDS_BYTES,
  ],
  ['state of quotas', layout.REJECTED_COUNT, layout.IS_GRPC - layout.REJECTED_COUNT],
  ['frames that were left', layout.LEFT_FRAMES, 4 * layout.MAX_LEFT_FRAMES],
  ['values of a send', layout.SEND_VALUES, 8 * layout.NAMED_PROPERTIES],
  ['state of the broker thread', layout.PLAN_TOPIC_MASK, 32],
  ['values of a plan', layout.PLAN_VALUES, 8 * layout.NAMED_PROPERTIES],
  ['state of sent keys', layout.SEEN_NEWER, layout.SEEN_UNPUBLISHED + 4 - layout.SEEN_NEWER],
  ['tables of the checksum', layout.CRC_TABLES, 16 * 1024],
  ['powers of the checksum', layout.CRC_POWERS, 3 * 1024],
  [
    'texts',
    layout.RESPONSE_TEXTS,
    7 * layout.RESPONSE_TEXT_BYTES + 2 + layout.MAX_RESPONSE_TAIL_BYTES,
  ],
  ['names', layout.SEND_FIELD_NAMES, 13 * layout.SEND_FIELD_NAME_BYTES],
  ['system names', layout.TEXTS, (layout.FIRST_TOPIC_TEXT + 3) * layout.TEXT_BYTES],
  ['name of the broker', layout.BROKER_NAME, 1 + layout.MAX_BROKER_NAME_BYTES],
  ['handle', layout.HANDLE_TEXT, 256 + layout.MAX_BROKER_NAME_BYTES + layout.MAX_ROUTED_KEY_BYTES],
  ['properties of the broker', layout.BROKER_PROPERTIES, layout.MAX_BROKER_PROPERTIES_BYTES],
  [
    'routed ones',
    layout.ROUTED_PROPERTIES,
    layout.MAX_ROUTED_BROKER_BYTES + layout.MAX_ROUTED_KEY_BYTES + 256,
  ],
  ['properties', layout.PROPERTIES, layout.MAX_PROPERTIES_BYTES + 16],
  ['topics', layout.TOPICS, layout.MAX_TOPIC_CELLS * layout.TOPIC_CELL_BYTES],
  ['names of topics', layout.TOPIC_NAMES, layout.MAX_TOPIC_NAMES_BYTES],
  ['topics of plans', layout.PLAN_TOPICS, layout.MAX_TOPIC_CELLS * layout.TOPIC_CELL_BYTES],
  ['names of those', layout.PLAN_TOPIC_NAMES, layout.MAX_TOPIC_NAMES_BYTES],
  ['queue offsets', layout.QUEUE_OFFSETS, layout.MAX_QUEUES * 8],
  ['end positions', layout.PENDING_END_POSITION, layout.PENDING_SENDS * 8],
  ['physical offsets', layout.PENDING_PHYSICAL_OFFSET, layout.PENDING_SENDS * 8],
  ['offsets in queues', layout.PENDING_QUEUE_OFFSET, layout.PENDING_SENDS * 8],
  ['store times', layout.PENDING_STORE_TIMESTAMP, layout.PENDING_SENDS * 8],
  ['sequences', layout.PENDING_SEQUENCE, layout.PENDING_SENDS * 8],
  ['connections', layout.PENDING_CONNECTION_ID, layout.PENDING_SENDS * 4],
  ['opaques', layout.PENDING_OPAQUE, layout.PENDING_SENDS * 4],
  ['queues', layout.PENDING_QUEUE_ID, layout.PENDING_SENDS * 4],
  ['starts of keys', layout.PENDING_KEY_START, layout.PENDING_SENDS * 4],
  ['sizes of keys', layout.PENDING_KEY_BYTES, layout.PENDING_SENDS * 4],
  ['kinds', layout.PENDING_KIND, layout.PENDING_SENDS],
  ['answers', layout.RESPONSES, layout.RESPONSES_BYTES],
  ['plans', layout.PLANS, layout.MAX_PLANS * layout.PLAN_BYTES],
  ['keys of batches', layout.BATCH_KEYS, layout.PENDING_SENDS * layout.BATCH_KEY_BYTES],
  ['filter', layout.FILTER, layout.MAX_FILTER_BYTES],
  [
    'messages to filter',
    layout.FILTER_MESSAGES,
    layout.MAX_FILTER_MESSAGES * layout.FILTER_MESSAGE_BYTES,
  ],
  ['topic of those', layout.FILTER_TOPIC, layout.MAX_FILTER_TOPIC_BYTES + 8],
  // Reads run up to 64 bytes behind a value.
  ['staging', layout.STAGING, layout.STAGING_BYTES + 64],
  ['grants', layout.GRANTS, layout.MAX_TOPIC_CELLS * layout.TOPIC_CELL_BYTES],
  ['names of grants', layout.GRANT_NAMES, layout.MAX_TOPIC_NAMES_BYTES],
  ['keys of signatures', layout.SIGNING_KEYS, layout.MAX_GRANTS * layout.SIGNING_KEY_BYTES],
  ['name of a grant', layout.GRANT_KEY, layout.MAX_GRANT_KEY_BYTES + 16],
  ['signed fields', layout.SIGNED_FIELDS, layout.MAX_SIGNED_FIELDS * layout.SIGNED_FIELD_BYTES],
  ['signed sends', layout.SIGNED_SENDS, 64],
  ['digest', layout.SIGNED_DIGEST, 24],
  ['state of SHA-1', layout.SHA1_STATE, 80],
  ['words of SHA-1', layout.SHA1_WORDS, 81 * 16],
  ['rounds of SHA-1', layout.SHA1_ROUNDS, 80],
  ['signed headers', layout.SIGNED_HEADERS, 4 * layout.SIGNED_HEADER_BYTES],
  ['signed texts', layout.SIGNED_TEXTS, 4 * layout.SIGNED_TEXT_BYTES],
  ['signed properties', layout.SIGNED_PROPERTIES, 4 * layout.SIGNED_PROPERTIES_BYTES],
  ['due times', layout.PENDING_DUE_MS, layout.PENDING_SENDS * 8],
  ['rejected sends', layout.REJECTED_SENDS, layout.MAX_REJECTED_SENDS * 8],
  ['keyed sends', layout.KEYED_SENDS, layout.MAX_KEYED_SENDS * 8],
  ['meters', layout.METERS, layout.MAX_METERS * layout.METER_BYTES],
  ['blocks of files', layout.LOG_BLOCKS, layout.LOG_BLOCKS_BYTES],
  ['keys that were sent', layout.SEEN_TABLES, 2 * layout.SEEN_TABLE_BYTES],
  ['arena', layout.ARENA, 1],
]

test('areas follow one another without overlapping', () => {
  for (const [number, [name, start]] of AREAS.entries()) {
    if (number === 0) continue
    const [before, beforeStart, beforeBytes] = AREAS[number - 1]!
    assert.ok(beforeStart + beforeBytes <= start, `${before} ends before ${name} begins`)
  }
})

test('cells are whole float64s, and the arena begins on a page, which direct writes need', () => {
  for (const [name, start] of AREAS) assert.equal(start % 8, 0, name)
  assert.equal(layout.ARENA % PAGE_BYTES, 0)
  assert.equal(layout.PENDING_SENDS & (layout.PENDING_SENDS - 1), 0)
})

test("the parts of a packer's area do not overlap", () => {
  const { MAX_PACK_ENTRIES_BYTES: entriesBytes, MAX_PACKED_PIECES: pieces } = layout
  const parts = [
    [layout.PACK_TOPIC, 1024],
    [layout.PACK_MESSAGES, layout.MAX_PACKED_MESSAGES * layout.PACK_MESSAGE_BYTES],
    [layout.PACK_PIECES, pieces * layout.PACK_PIECE_BYTES],
    [layout.PACK_DIVISION, layout.PACK_DIVISION_BYTES],
    [layout.PACK_OUTPUT, entriesBytes + 64],
    [layout.PACK_GATHERED, entriesBytes + 7 * pieces + 64],
  ]
  for (const [number, [start, sizeBytes]] of parts.entries()) {
    assert.ok(start + sizeBytes <= (parts[number + 1]?.[0] ?? layout.PACK_AREA_BYTES), `${number}`)
  }
})
