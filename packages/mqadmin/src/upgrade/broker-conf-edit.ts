/**
 * Converts the configuration of a Master/Slave or controller-mode broker into that of a Raft
 * replica, and defines which keys are set and removed. Invariant: all other lines and comments
 * stay, in their order.
 */

import { asciiProperty, parseProperties, pushAll } from '@ringledger/base'
import { createTwoFilesPatch, OMIT_HEADERS } from 'diff/lib/patch/create.js'

/** The values of `dLegerGroup`, `dLegerPeers`, `dLegerSelfId` and two optional settings. */
export interface BrokerGroupKeys {
  readonly group: string
  readonly peers: string
  readonly self: string
  readonly preferredLeader?: string | undefined
  readonly witness?: string | undefined
}

/**
 * Keys of RocketMQ's other replication modes, which are removed: replicas elect their leader, and
 * their broker ids follow from dLegerSelfId.
 */
const REMOVED: ReadonlySet<string> = new Set([
  'brokerRole',
  'brokerId',
  'haListenPort',
  'haMasterAddress',
  'haSendHeartbeatInterval',
  'haHousekeepingInterval',
  'haTransferBatchSize',
  'haSlaveFallbehindMax',
  'slaveTimeout',
  'inSyncReplicas',
  'minInSyncReplicas',
  'enableAutoInSyncReplicas',
  'allAckInSyncStateSet',
  // Of controller mode.
  'enableControllerMode',
  'controllerAddr',
  'controllerHeartBeatTimeoutMills',
  'syncBrokerMetadataPeriod',
  'syncControllerMetadataPeriod',
  'checkSyncStateSetPeriod',
  'haMaxTimeSlaveNotCatchup',
  'brokerElectionPriority',
  'asyncLearner',
  'storePathEpochFile',
  'storePathBrokerIdentity',
])
const TITLE = '# Replica of a DLedger broker group (mqadmin upgrade apply)'
const BYTE_ORDER_MARK = '\xef\xbb\xbf'

/** Returns the new content of the file, which also gets the `others`. */
export function withBrokerGroup(
  bytes: Buffer,
  keys: BrokerGroupKeys,
  others: ReadonlyMap<string, string> = new Map(),
): Buffer {
  const wanted = new Map([
    ['enableDLegerCommitLog', 'true'],
    ['dLegerGroup', keys.group],
    ['dLegerPeers', keys.peers],
    ['dLegerSelfId', keys.self],
  ])
  if (keys.preferredLeader !== undefined) wanted.set('preferredLeaderId', keys.preferredLeader)
  if (keys.witness !== undefined) wanted.set('dLegerWitnesses', keys.witness)
  for (const [key, value] of others) wanted.set(key, value)
  // Latin-1 has one character for each byte, so it preserves comments in any encoding.
  const text = bytes.toString('latin1')
  const mark = text.startsWith(BYTE_ORDER_MARK) ? BYTE_ORDER_MARK : ''
  const newline = text.includes('\r\n') ? '\r\n' : '\n'
  const lines = text.slice(mark.length).split(/\r\n|\n|\r/)
  const { entries } = parseProperties(bytes)
  const lastOf = new Map(entries.map((entry) => [entry.key, entry]))
  const replaced = new Map<number, string | undefined>()
  for (const entry of entries) {
    const value = wanted.get(entry.key)
    if (value === undefined && !REMOVED.has(entry.key)) continue
    const from = entry.line - 1
    for (let at = from; at <= lastLine(lines, from); at++) replaced.set(at, undefined)
    // If a key is given twice, the last one counts, as in Java.
    const isLast = lastOf.get(entry.key) === entry
    if (value === undefined || !isLast) continue
    replaced.set(from, entry.value === value ? lines[from] : asciiProperty(entry.key, value))
  }
  const kept = lines.flatMap((line, at) => (replaced.has(at) ? (replaced.get(at) ?? []) : line))
  while (kept.at(-1) === '') kept.pop()
  const added = [...wanted].filter(([key]) => !lastOf.has(key))
  if (added.length > 0) pushAll(kept, ['', TITLE, ...added.map((pair) => asciiProperty(...pair))])
  return Buffer.from(mark + kept.join(newline) + newline, 'latin1')
}

/** The last line of a value: a line that ends in an odd number of backslashes is continued. */
function lastLine(lines: readonly string[], from: number): number {
  let at = from
  while (at + 1 < lines.length && /(?:^|[^\\])(?:\\\\)*\\$/.test(lines[at]!)) at++
  return at
}

/** The edit in the format of `diff -u`, without a final line break; empty if nothing changed. */
export function unifiedDiff(before: string, after: string, from: string, to: string): string {
  if (before === after) return ''
  // The library's own header would escape non-ASCII characters in the paths.
  const options = { context: 3, headerOptions: OMIT_HEADERS }
  const hunks = createTwoFilesPatch(from, to, before, after, undefined, undefined, options)
  return `--- ${from}\n+++ ${to}\n${hunks.slice(0, -1)}`
}
