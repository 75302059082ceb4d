/**
 * Merges the tables of the migrated brokers into those of the broker group. The result is a list of
 * state records, so that the log replicates it.
 */
import type { TableTexts } from '@ringledger/plain-log'
import { parseLenientJson } from '@ringledger/protocol'
import { isObject, withoutHistory } from './configs.ts'
import { MAX_OFFSETS_PER_RECORD, type StateRecord } from './records.ts'
import type { StateContent } from './state-content.ts'
import { readTables, type TableContent } from './state-files.ts'

/**
 * `members`: each replica's table files by name. For each topic and consumer group the newest file
 * wins; a consumer group resumes at the highest offset of any replica. @throws LedgerError CORRUPT
 * when a table cannot be read
 */
export function recordsOf(members: readonly TableTexts[]): StateRecord[] {
  const contents = members.map(readMember)
  const offsets = furthest(contents.flatMap((content) => content.offsets))
  const delayOffsets = new Map<number, number>()
  for (const [level, offset] of contents.flatMap((content) => content.delayOffsets)) {
    delayOffsets.set(level, Math.max(offset, delayOffsets.get(level) ?? 0))
  }
  // A rollback to RocketMQ keeps the attribute, but leaves the history behind.
  const topics = new Map(
    newestLast(contents, 'topicsVersion').flatMap(({ topics: all }) =>
      all.map((config) => [config.topicName, withoutHistory(config)] as const),
    ),
  )
  const groups = new Map(
    newestLast(contents, 'groupsVersion').flatMap(({ groups: all }) =>
      all.map((config) => [config.groupName, config] as const),
    ),
  )
  const tables = { topics: topics.values(), groups: groups.values(), offsets, delayOffsets }
  return [{ kind: 'takeOver', step: 'begin' }, ...tableRecords(tables)]
}

/** Records that set every row, and then mark the migrated tables as complete. */
export function tableRecords(
  tables: Pick<StateContent, 'topics' | 'groups' | 'offsets' | 'delayOffsets'>,
): StateRecord[] {
  const { topics, groups, offsets, delayOffsets } = tables
  return [
    ...[...topics].map((config) => ({ kind: 'topic', config }) as const),
    ...[...groups].map((config) => ({ kind: 'group', config }) as const),
    ...chunks([...offsets]).map((entries) => ({ kind: 'offsets', entries }) as const),
    { kind: 'delay', entries: [...delayOffsets] },
    { kind: 'takeOver', step: 'end' },
  ]
}

function readMember(texts: TableTexts): TableContent {
  return readTables((name) => {
    const text = texts[name]
    if (text === undefined) return undefined
    const value = parseLenientJson(text)
    return isObject(value) ? value : undefined
  })
}

type OffsetEntry = TableContent['offsets'][number]

function furthest(entries: readonly OffsetEntry[]): OffsetEntry[] {
  const best = new Map<string, OffsetEntry>()
  for (const entry of entries) {
    const [topic, group, queueId, offset] = entry
    const key = `${topic}@${group}@${queueId}`
    const known = best.get(key)
    if (known === undefined || known[3] < offset) best.set(key, entry)
  }
  return [...best.values()]
}

function newestLast(
  contents: readonly TableContent[],
  name: 'topicsVersion' | 'groupsVersion',
): TableContent[] {
  return [...contents].sort(
    (left, right) =>
      left[name].stateVersion - right[name].stateVersion ||
      left[name].timestamp - right[name].timestamp ||
      left[name].counter - right[name].counter,
  )
}

function chunks(entries: readonly OffsetEntry[]): OffsetEntry[][] {
  const found: OffsetEntry[][] = []
  for (let at = 0; at < entries.length; at += MAX_OFFSETS_PER_RECORD) {
    found.push(entries.slice(at, at + MAX_OFFSETS_PER_RECORD))
  }
  return found
}
