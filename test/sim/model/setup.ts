/** The broker groups that the first line of a script describes. The seed draws the rest. */
import { seededRandom } from '@ringledger/base'
import { planBrokerGroups } from '../../../packages/cli/src/commands/configure/broker-group-plan.ts'
import { serverFiles } from '../../../packages/cli/src/commands/configure/configure.ts'
import { scenarioOf } from '../broker/features/seeds.ts'
import { firstSeedOf } from '../broker/features/table.ts'
import { drawLimits, HISTORY_LIMITS, MODEL_LIMITS } from '../broker/limits.ts'
import type { Scenario } from '../broker/settings.ts'
import { CLUSTER, type Step } from './script.ts'

export const HOUR_MS = 3_600_000
/** Retries begin at the third. The first and the last one outlast many steps. */
export const DELAY_LEVELS_MS: readonly number[] = [HOUR_MS, ...Array(16).fill(1_000), HOUR_MS]
export const SEGMENT_BYTES: number = 16 * 1024
export const CLEAN_INTERVAL_MS = 250

/** What `ringledger configure` writes about full disks. Other clusters have RocketMQ's rule. */
function configuredSettings(): Scenario['broker'] {
  const servers = ['10.0.0.1']
  const options = { dir: '', cluster: CLUSTER, group: 'broker-a', open: true }
  const text = serverFiles(servers, planBrokerGroups(servers, options), options).get('broker.conf')
  return { cleanFileForciblyEnable: !text?.includes('cleanFileForciblyEnable=false') }
}

export function delayLevelsText(count: number): string {
  return DELAY_LEVELS_MS.slice(0, count)
    .map((delayMs) => `${delayMs / 1000}s`)
    .join(' ')
}

export function scenariosOf(step: Step): Scenario[] {
  const seed = step.number('seed', 1)
  const drawn = scenarioOf(firstSeedOf('tiered') + (seed % 25_000), ['backup', 'tiered'])
  const hasWitness = step.has('witness')
  const members = step.number('replicas', 1) - Number(hasWitness)
  const groups = step.number('brokers', 1)
  const hasBucket = step.has('bucket')
  const { threads, enableRetryTopicV2, followersTakeSends, maxHashSlotNum } = drawn.broker
  const broker = {
    ...{ threads, enableRetryTopicV2, followersTakeSends, maxHashSlotNum, networkThreads: 1 },
    ...(step.has('byAge') && { cleanFileForciblyEnable: false, deleteUnconsumedEnable: true }),
    ...(step.has('configured') && configuredSettings()),
    brokerClusterName: CLUSTER,
    mappedFileSizeCommitLog: SEGMENT_BYTES,
    mappedFileSizeConsumeQueue: 400,
    maxIndexNum: 1_024,
    readCacheSizeBytes: 96 * 1024,
    messageDelayLevel: delayLevelsText(step.number('levels', 3)),
    autoCreateSubscriptionGroup: !step.has('closed'),
    transactionCheckMax: 1_000,
    cleanResourceInterval: CLEAN_INTERVAL_MS,
    deleteWhen: Array.from({ length: 24 }, (_, hour) => hour).join(';'),
  } as Scenario['broker']
  const limits = {
    ...drawn.limits,
    ...drawLimits(seededRandom(seed), [...HISTORY_LIMITS, ...MODEL_LIMITS]),
    // With fewer, offsets take longer to replicate than the manual says.
    'service/consuming/groups/offsets/offsets.ts ENTRIES_PER_RECORD': 1_000,
  }
  return Array.from({ length: groups }, (_, group) => ({
    ...drawn,
    ...{ seed, group, groups, members, nodes: members, hasWitness, broker, limits },
    ...{ rawNetwork: false, lossRate: 0, duplicateRate: 0, maxDelaySlots: 0, maxReadMs: 0 },
    hasUsers: step.has('users'),
    backup: hasBucket ? drawn.backup : undefined,
    tiering: hasBucket ? drawn.tiering : undefined,
  }))
}
