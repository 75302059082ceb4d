/** Problems of a broker's disk. */
import {
  amount,
  type ClusterFacts,
  type Finding,
  type NodeFacts,
  nameOf,
  type Values,
} from './facts.ts'

/** RocketMQ's defaults, for brokers that do not tell theirs. */
const DEFAULT_CLEAN_PERCENT = 75
const DEFAULT_REJECT_PERCENT = 90

export function findFullDisks({ nodes }: ClusterFacts): Finding[] {
  return nodes.flatMap((node) => diskFinding(node) ?? [])
}

function diskFinding(node: NodeFacts): Finding | undefined {
  const { runtime } = node
  if (runtime === undefined) return undefined
  const config = node.config ?? {}
  const usedPercent = Math.round(Number(runtime.commitLogDiskRatio) * 100)
  const name = nameOf(node)
  if (runtime.diskFull === 'true') {
    return {
      kind: 'diskFull',
      problem: `${name}: the disk is full (${usedPercent} % in use), new messages are refused`,
      advice:
        'free space, or lower fileReservedTime with: mqadmin updateBrokerConfig, then: mqadmin deleteExpiredCommitLog',
    }
  }
  const cleanPercent = Number(config.diskMaxUsedSpaceRatio) || DEFAULT_CLEAN_PERCENT
  if (!(usedPercent >= cleanPercent)) return undefined
  return {
    kind: 'diskUse',
    problem: `${name}: disk ${usedPercent} %: ${whatHappens(config, usedPercent)}`,
    advice: 'give it more space, or keep messages for a shorter time (fileReservedTime)',
  }
}

/** Above `diskMaxUsedSpaceRatio` expired files go at once, below it at certain hours. */
function whatHappens(config: Values, usedPercent: number): string {
  const reject = rejectPercent(config)
  const force = Number(config.diskSpaceCleanForciblyRatio) || 85
  const hours = (config.deleteWhen ?? '04').split(';').join(' and ')
  const deletes =
    usedPercent >= force && config.cleanFileForciblyEnable !== 'false'
      ? 'deletes the oldest messages now, also those that are not expired'
      : `deletes expired messages now, and every day at ${hours}`
  return `${deletes}, refuses writes at ${reject} %`
}

function rejectPercent(config: Values): number {
  const value = Number(config.diskSpaceWarningLevelRatio) || DEFAULT_REJECT_PERCENT
  // Some brokers give a part of 1.
  return value <= 1 ? Math.round(value * 100) : value
}

export function findCorruption({ nodes }: ClusterFacts): Finding[] {
  return nodes
    .filter(({ runtime }) => Number(runtime?.damagedEntries ?? 0) > 0)
    .map((node) => ({
      kind: 'damage',
      problem: `${nameOf(node)}: ${amount(Number(node.runtime?.damagedEntries), 'entry', 'entries')} of the log cannot be read`,
      advice:
        'other members send good copies by themselves; if it stays, check the disk (smartctl) and replace it',
    }))
}
