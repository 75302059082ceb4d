/**
 * Moves what Apache's broker keeps in files of their own into the tables that RingLedger reads.
 * Invariant: Apache's broker can still read every file, and a repeated conversion changes nothing.
 */
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { replaceFile } from '@ringledger/base'
import { splitTopicGroup, toStoredName } from '@ringledger/protocol'
import { readConfigFile, type Table, tableOf } from './config-file.ts'

const OFFSETS = 'consumerOffset.json'
const LMQ_OFFSETS = 'lmqConsumerOffset.json'
const GROUPS = 'subscriptionGroup.json'
/** As the broker's `request-mode.ts` names the attribute. */
const MODE_PREFIX = 'message.request.mode.'
/** The broker rejects a consumer group with more. */
const MAX_ATTRIBUTES = 64

/** For a store that Apache's broker was the last to write. Durable on return. */
export function convertTables(root: string): void {
  const offsets = offsetsWithLightQueues(root)
  if (offsets !== undefined) write(root, OFFSETS, offsets)
  const { groups } = groupsWithRequestModes(root)
  if (groups !== undefined) write(root, GROUPS, groups)
}

/** With `enableLmq`, Apache's broker writes another file, and leaves the usual one as it was. */
export function currentOffsetsFile(root: string): string {
  const modifiedMs = (name: string): number =>
    statSync(join(root, 'config', name), { throwIfNoEntry: false })?.mtimeMs ?? -1
  return modifiedMs(LMQ_OFFSETS) > modifiedMs(OFFSETS) ? LMQ_OFFSETS : OFFSETS
}

function offsetsWithLightQueues(root: string): Table | undefined {
  const file = currentOffsetsFile(root) === LMQ_OFFSETS && readConfigFile(root, LMQ_OFFSETS)
  if (!file) return undefined
  const light = Object.entries(tableOf(file.lmqOffsetTable))
    .map(([key, offset]) => [splitTopicGroup(key).map(toStoredName).join('@'), offset] as const)
    .filter(([key, offset]) => /^[^@]+@[^@]+$/.test(key) && Number(offset) >= 0)
    .map(([key, offset]) => [key, { 0: offset }])
  const offsetTable = { ...tableOf(file.offsetTable), ...Object.fromEntries(light) }
  return { dataVersion: file.dataVersion, offsetTable }
}

/**
 * `groups` is undefined if no consumer group pops. `leftOut` names the `topic@group` whose mode
 * does not fit into the attributes.
 */
export function groupsWithRequestModes(root: string): { groups?: Table; leftOut: string[] } {
  const modes = readConfigFile(root, 'messageRequestMode.json')
  return withRequestModes(readConfigFile(root, GROUPS) ?? {}, modes ?? {})
}

/** The same for the contents of the two files, which a running broker also returns. */
export function withRequestModes(
  groupsFile: Table,
  modesFile: Table,
): { groups?: Table; leftOut: string[] } {
  const modes = tableOf(modesFile.messageRequestModeMap)
  const { ringledgerChecksum: _outdated, ...file } = groupsFile
  const table = new Map(Object.entries(tableOf(file.subscriptionGroupTable)))
  const leftOut: string[] = []
  let isChanged = false
  for (const [topic, ofTopic] of Object.entries(modes)) {
    for (const [group, setting] of Object.entries(tableOf(ofTopic))) {
      const { mode, popShareQueueNum } = tableOf(setting)
      // Apache's broker keeps the mode of a deleted consumer group.
      if (mode !== 'POP' || !table.has(group)) continue
      const config = tableOf(table.get(group))
      const value = `POP,${Number(popShareQueueNum) || 0}`
      const attributes = { ...tableOf(config.attributes), [MODE_PREFIX + topic]: value }
      if (Object.keys(attributes).length > MAX_ATTRIBUTES) {
        leftOut.push(`${topic}@${group}`)
        continue
      }
      table.set(group, { ...config, attributes })
      isChanged = true
    }
  }
  if (!isChanged) return { leftOut }
  return { groups: { ...file, subscriptionGroupTable: Object.fromEntries(table) }, leftOut }
}

function write(root: string, name: string, file: Table): void {
  const text = JSON.stringify(file, (_, value) =>
    typeof value === 'bigint' ? Number(value) : value,
  )
  replaceFile(join(root, 'config', name), Buffer.from(text))
}
