import './node-version.ts'

export { assert, InvariantError, unreachable } from './assert.ts'
export { type Clock, systemClock } from './clock.ts'
export { FakeClock } from './clock-fake.ts'
export {
  Adjusted,
  BadValue,
  booleanSetting,
  type ConfigEntry,
  type ConfigRemark,
  type ConfigRemarks,
  choiceSetting,
  defaultValues,
  formatSettings,
  integerSetting,
  type ReadSettings,
  readSettings,
  type Setting,
  type SettingsSchema,
  type SettingValues,
  secretSetting,
  textSetting,
} from './config/config-schema.ts'
export type { Degradation } from './degradation.ts'
export { DiskLevel } from './disk-level.ts'
export { type ErrorCode, knownAcrossCopies, LedgerError } from './errors.ts'
export { type EventCode, LOG_EVENTS } from './log/events.ts'
export * from './log/log.ts'
export {
  type CompletedRequest,
  DebugLog,
  LogRateLimiter,
  type LogRateOptions,
} from './log/rate-limiter.ts'
export { makeDirectory } from './make-directory.ts'
export { openFileLimit } from './open-file-limit.ts'
export { type Random, randomBetween, seededRandom } from './random.ts'
export { type ReadByPosition, ReadWindow } from './read-window.ts'
export { release, releaseText } from './release.ts'
export * from './replica-identity.ts'
export { editDistance, nearest } from './suggest.ts'
export { type Signature, systemFunction } from './system-function.ts'
export {
  type Cell,
  type Column,
  columns,
  formatCell,
  formatTable,
  shorten,
  type TableStyle,
  visible,
} from './table.ts'
export { witnessProblem } from './witness-rule.ts'
export {
  allowRelease,
  asLedgerError,
  releaseStartMemory,
  startWorker,
  steadyHeapGrowth,
  whenEnded,
} from './worker.ts'
export { workerUrl } from './worker-url.ts'
