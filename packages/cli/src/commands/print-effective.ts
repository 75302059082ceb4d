/** The output of `-p` and `-m`: sorted `key=value` lines that form a valid configuration file. */
import { formatProperties } from '@ringledger/base'

/** Remarks on defaults that differ from RocketMQ's. */
const DIFFERENT_DEFAULTS: Readonly<Record<string, string>> = {
  flushDiskType: 'SYNC_FLUSH is the default here, ASYNC_FLUSH in RocketMQ',
  enableDLegerCommitLog: 'true is the default here, false in RocketMQ',
}

/** The settings that `-m` prints: identity, storage paths and durability. */
const IMPORTANT: ReadonlySet<string> = new Set([
  'autoCreateSubscriptionGroup',
  'autoCreateTopicEnable',
  'brokerClusterName',
  'brokerIP1',
  'brokerName',
  'brokerPermission',
  'dLegerGroup',
  'dLegerPeers',
  'dLegerSelfId',
  'defaultTopicQueueNums',
  'deleteWhen',
  'enableDLegerCommitLog',
  'fileReservedTime',
  'flushDiskType',
  'listenPort',
  'namesrvAddr',
  'storePathCommitLog',
  'storePathDLedgerCommitLog',
  'storePathRootDir',
])

/** Writes values to stdout and remarks to stderr. Returns the exit code. */
export function printEffective(
  effective: ReadonlyMap<string, string>,
  warnings: readonly string[],
  which: 'all' | 'important' = 'all',
): number {
  for (const line of warnings) process.stderr.write(`warning: ${line}\n`)
  const shown = [...effective].filter(([key]) => which === 'all' || IMPORTANT.has(key))
  process.stdout.write(formatEffective(new Map(shown)))
  return 0
}

export function formatEffective(effective: ReadonlyMap<string, string>): string {
  let text = ''
  for (const [key, value] of effective) {
    const remark = DIFFERENT_DEFAULTS[key]
    if (remark !== undefined) text += `# ${remark}\n`
    text += formatProperties([[key, value]])
  }
  return text
}
