/** Findings about a broker's storage: disk usage and corrupt log entries. */

import { DISK_LEVEL_EFFECTS, DiskLevel, shellWord } from '@ringledger/base'
import type { BrokerStatus } from '@ringledger/protocol'
import { numberText } from '../../client/text.ts'
import {
  type ClusterFacts,
  type Finding,
  type NodeFacts,
  nameOf,
  type Values,
} from '../facts/facts.ts'
import { configOf, latestOf, leaderIn, memberId } from '../facts/group-state.ts'
import { settingCommand } from '../facts/remedy-commands.ts'
import { reportsOf } from '../facts/unchecked.ts'
import { holdersOf, releaseAdvice, subjectOf } from './retention-findings.ts'

/** RocketMQ's defaults, for brokers that do not report their settings. */
const DEFAULT_CLEAN_PERCENT = 75
const DEFAULT_REJECT_PERCENT = 90

/** A broker compares its usage with the limit only every few seconds, and Apache's has no flag. */
export function hasFullDisk(node: NodeFacts): boolean {
  const [status, config] = [latestOf(node), configOf(node)]
  if (status?.or('diskFull', false)) return true
  return config !== undefined && usedPercentOf(node) > rejectPercent(config)
}

/** Without a leader, nobody knows what is consumed. */
const LEADERLESS_ADVICE =
  'remove other files from the disk, or enlarge it, and run doctor again. Consumed segments can be ' +
  'deleted only while a leader serves, which needs some free space on a majority of the replicas'

export function fullDiskFinding(node: NodeFacts, leader: NodeFacts | undefined): Finding {
  const hasServingLeader = leader !== undefined && !latestOf(leader)?.optional('raftLeaderWaits')
  const { usedPercent, cause, remedy } = diskOf(node, leader)
  return {
    kind: 'diskFull',
    broker: node.broker,
    replicas: [memberId(node)],
    problem: `${nameOf(node)}: the disk is full (${usedPercent} % in use), ${effectOn(node)}${cause}`,
    advice: hasServingLeader ? remedy : LEADERLESS_ADVICE,
  }
}

function effectOn(node: NodeFacts): string {
  if (latestOf(node)?.optional('raftLeaderWaits')) return 'it is elected, but does not serve'
  const level = latestOf(node)?.or('diskLevel', undefined)
  if (level === undefined || level === DiskLevel.OK) return 'new messages are rejected'
  if (node.id === 0) return DISK_LEVEL_EFFECTS[level]
  if (level === DiskLevel.LOW) return 'new messages are rejected while the majority needs it'
  return level === DiskLevel.EXHAUSTED
    ? 'its reserve is used up, and it stops replicating'
    : 'it replicates until its reserve is used up'
}

/** No step of it deletes an unconsumed message. */
function freeingAdvice(node: NodeFacts): string {
  // Apache's brokers have neither this field nor the commands.
  if (!latestOf(node)?.has('diskLevel')) {
    return 'add disk space. A lower fileReservedTime also deletes unconsumed messages'
  }
  const shorten = settingCommand(node.broker, 'fileReservedTime', '<hours>')
  const otherwise = keepsUnconsumed(configOf(node))
    ? 'give up the backlog that this command names'
    : `count the unconsumed messages that a shorter retention period would delete: ${shorten} --dryRun`
  return (
    `let the consumers catch up, and delete what all of them have consumed: mqadmin deleteConsumedCommitLog --brokerName ${shellWord(node.broker)}. ` +
    `If that frees too little, add disk space, or ${otherwise}`
  )
}

export function findFillingDisks({ nodes }: ClusterFacts): Finding[] {
  return reportsOf(nodes, 'commitLogDiskRatio').flatMap(([node]) => {
    const config = configOf(node) ?? {}
    const leader = leaderIn(nodes.filter(({ broker }) => broker === node.broker))
    const { usedPercent, cause, remedy } = diskOf(node, leader)
    const cleanPercent = Number(config.diskMaxUsedSpaceRatio) || DEFAULT_CLEAN_PERCENT
    if (!(usedPercent >= cleanPercent) || latestOf(node)?.or('diskFull', false)) return []
    return {
      kind: 'diskUse',
      problem: `${nameOf(node)}: disk ${usedPercent} %: ${whatHappens(config, usedPercent)}${cause}`,
      advice: remedy,
    }
  })
}

function usedPercentOf(node: NodeFacts): number {
  return Math.round(Number(latestOf(node)?.or('commitLogDiskRatio', undefined)) * 100)
}

/** Only the leader knows whose messages are kept. */
function diskOf(node: NodeFacts, leader: NodeFacts | undefined) {
  const [holder] = holdersOf(leader)
  const [reason, freeing = freeingAdvice(node)] =
    holder === undefined
      ? obstacleOf(latestOf(node), configOf(node) ?? {})
      : [
          `the oldest segment has ${subjectOf(holder)}`,
          `add disk space, or ${releaseAdvice(holder)}`,
        ]
  const protection = `To reject sends instead of deleting unconsumed messages: ${settingCommand(node.broker, 'cleanFileForciblyEnable', 'false')}`
  const remedy =
    configOf(node)?.cleanFileForciblyEnable === 'true' ? `${freeing}. ${protection}` : freeing
  const cause = reason === undefined ? '' : `. Nothing can be deleted: ${reason}`
  return { usedPercent: usedPercentOf(node), cause, remedy }
}

/** What kept the broker's last cleanup from deleting its oldest segment, and the remedy. */
function obstacleOf(
  status: BrokerStatus | undefined,
  config: Values,
): [reason?: string, remedy?: string] {
  switch (status?.or('deletionBlockedBy', '')) {
    case 'timers':
      return [
        `the oldest segment has pending timer messages (${numberText(status.or('waitingTimers', 0))} in the whole log) or delayed messages`,
        'the leader moves them only while they are a small part of the log: if this persists, add disk space',
      ]
    case 'transactions':
      return [
        'the oldest segment has an open transaction',
        'the leader moves it; if this persists, check that the broker group has a leader',
      ]
    case 'unconsumed':
      return ['the oldest segment has messages that are not consumed yet']
    case 'history':
      return [
        'the oldest segment has history that is not in the bucket yet',
        'the leader uploads it: if this persists, restore its access to the bucket, or add disk space',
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
      : `deletes expired messages ${keepsUnconsumed(config) ? 'that are consumed ' : ''}now, and every day at ${hours}`
  return `the broker ${deletes}, and rejects sends at ${reject} %`
}

/** Apache's brokers and those of 0.7.0 lack the second setting, and delete by age. */
function keepsUnconsumed(config: Values | undefined): boolean {
  return config?.cleanFileForciblyEnable === 'false' && config.deleteUnconsumedEnable === 'false'
}

function rejectPercent(config: Values): number {
  const value = Number(config.diskSpaceWarningLevelRatio) || DEFAULT_REJECT_PERCENT
  // Some brokers report a fraction instead of a percentage.
  return value <= 1 ? Math.round(value * 100) : value
}
