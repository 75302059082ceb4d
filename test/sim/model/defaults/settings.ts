/**
 * Takes back what the simulations change in a broker's settings. Invariant: a setting or a period
 * has its shipped value unless it is listed here, so a later shortcut cannot reach these scripts.
 */
import { isDeepStrictEqual } from 'node:util'
import { defaultValues } from '@ringledger/base'
import { brokerSchema } from '../../../../packages/settings/src/broker-keys.ts'
import { SHIPPED_GRPC_PERIODS } from '../../broker/limits.ts'
import { nodeSettingsOf, type Scenario } from '../../broker/settings.ts'

const OF_THE_HOST = `brokerClusterName brokerName brokerIP1 dLegerGroup dLegerSelfId
  storePathRootDir storePathDLedgerCommitLog threads networkThreads directLogWrites`
const SIZES = `mappedFileSizeCommitLog mappedFileSizeConsumeQueue maxHashSlotNum maxIndexNum
  logArenaSizeBytes maxMessageSize minimumFreeDiskBytes readCacheSizeBytes`
const PACE_OF_RETENTION = `deleteWhen cleanResourceInterval deleteCommitLogFilesInterval
  deleteConsumeQueueFilesInterval`
const CHANGED = new Set(`${OF_THE_HOST} ${SIZES} ${PACE_OF_RETENTION}`.split(/\s+/))

export function withDefaults(scenario: Scenario): Scenario {
  const simulated = nodeSettingsOf(scenario, 0)
  const restored = Object.entries(defaultValues(brokerSchema)).filter(([key, value]) => {
    return !CHANGED.has(key) && !isDeepStrictEqual(simulated[key], value)
  })
  const periods = Object.keys(scenario.limits).filter((limit) => limit.endsWith('_MS'))
  return {
    ...scenario,
    broker: {
      ...scenario.broker,
      ...Object.fromEntries(restored),
      // A size too: a log of a few segments is always recent, so nobody would start at its end.
      accessMessageInMemoryMaxRatio: 0,
    },
    limits: {
      ...scenario.limits,
      ...Object.fromEntries(periods.map((limit) => [limit, undefined])),
      ...SHIPPED_GRPC_PERIODS,
    },
  }
}
