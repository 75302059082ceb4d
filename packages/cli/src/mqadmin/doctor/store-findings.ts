/** Findings about a broker's storage: disk usage and corrupt log entries. */
import {
  type ClusterFacts,
  type Finding,
  type NodeFacts,
  nameOf,
  numberText,
  type Values,
} from './facts.ts'
import { latestOf } from './group-state.ts'

/** RocketMQ's defaults, for brokers that do not report their settings. */
const DEFAULT_CLEAN_PERCENT = 75
const DEFAULT_REJECT_PERCENT = 90

export function fullDiskFinding(node: NodeFacts): Finding {
  const { usedPercent, cause, remedy } = diskOf(node)
  return {
    kind: 'diskFull',
    problem: `${nameOf(node)}: the disk is full (${usedPercent} % in use), new messages are rejected${cause}`,
    advice:
      remedy ??
      'free space, or lower fileReservedTime with: mqadmin updateBrokerConfig, then: mqadmin deleteExpiredCommitLog',
  }
}

export function findFillingDisks({ nodes }: ClusterFacts): Finding[] {
  return nodes.flatMap((node) => {
    const config = node.config ?? {}
    const { usedPercent, cause, remedy } = diskOf(node)
    const cleanPercent = Number(config.diskMaxUsedSpaceRatio) || DEFAULT_CLEAN_PERCENT
    if (!(usedPercent >= cleanPercent) || latestOf(node)?.diskFull === 'true') return []
    return {
      kind: 'diskUse',
      problem: `${nameOf(node)}: disk ${usedPercent} %: ${whatHappens(config, usedPercent)}${cause}`,
      advice: remedy ?? 'add disk space, or shorten the retention period (fileReservedTime)',
    }
  })
}

function diskOf(node: NodeFacts) {
  const runtime = latestOf(node) ?? {}
  const [reason, remedy] = obstacleOf(runtime, node.config ?? {})
  const cause = reason === undefined ? '' : `. Nothing can be deleted: ${reason}`
  return { usedPercent: Math.round(Number(runtime.commitLogDiskRatio) * 100), cause, remedy }
}

/** What kept the broker's last cleanup from deleting its oldest segment, and the remedy. */
function obstacleOf(runtime: Values, config: Values): [reason?: string, remedy?: string] {
  switch (runtime.deletionBlockedBy) {
    case 'timers':
      return [
        `the oldest segment has pending timer messages (${numberText(Number(runtime.waitingTimers))} in the whole log) or delayed messages`,
        'the leader moves them only while they are a small part of the log: if this persists, add disk space',
      ]
    case 'transactions':
      return [
        'the oldest segment has an open transaction',
        'the leader abandons it; if this persists, check that the broker group has a leader',
      ]
    case 'history':
      return [
        'the oldest segment has history that is not in the bucket yet',
        'the leader uploads it: if this persists, restore its access to the bucket, or accept a gap with: mqadmin tier skip',
      ]
    case 'pops':
      return [
        'the oldest segment has the record of an unacknowledged pop, whose message may be in a history',
        'the leader rewrites it when the log has grown by a segment: if this persists, add disk space',
      ]
    case 'snapshot':
      return [
        'recovery still needs the oldest segment, until the queues and a snapshot are written',
        'this needs a leader and free space: if it persists, add disk space',
      ]
    case 'unexpired':
      return [
        `no segment is older than the retention period of ${config.fileReservedTime ?? 72} hours`,
        'add disk space, or lower fileReservedTime with: mqadmin updateBrokerConfig',
      ]
    case 'lastSegment':
      return [
        'the log has only the segment that is being written',
        'other files fill the disk, or it is too small for mappedFileSizeCommitLog: free space',
      ]
    default:
      return []
  }
}

/** Above `diskMaxUsedSpaceRatio`, expired files are deleted at once; below, at `deleteWhen`. */
function whatHappens(config: Values, usedPercent: number): string {
  const reject = rejectPercent(config)
  const force = Number(config.diskSpaceCleanForciblyRatio) || 85
  const hours = (config.deleteWhen ?? '04').split(';').join(' and ')
  const deletes =
    usedPercent >= force && config.cleanFileForciblyEnable !== 'false'
      ? 'deletes the oldest messages now, even if they have not expired'
      : `deletes expired messages now, and every day at ${hours}`
  return `the broker ${deletes}, and rejects writes at ${reject} %`
}

function rejectPercent(config: Values): number {
  const value = Number(config.diskSpaceWarningLevelRatio) || DEFAULT_REJECT_PERCENT
  // Some brokers report a fraction instead of a percentage.
  return value <= 1 ? Math.round(value * 100) : value
}
