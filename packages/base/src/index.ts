export { assert, InvariantError, unreachable } from './assert.ts'
export { firstNotBefore } from './binary-search.ts'
export { type Clock, systemClock } from './clock.ts'
export { FakeClock } from './clock-fake.ts'
export { saveCompileCache } from './compile-cache.ts'
export {
  canonicalHost,
  checkAddressList,
  checkAdvertised,
  checkBindAddress,
  checkSeparators,
  formatHostPort,
  type HostPort,
  isLoopbackHost,
  listenAddressFor,
  parseHostPort,
  parseReportedAddress,
  splitList,
} from './config/addresses.ts'
export { configLines, isMisdecoded, NOT_UTF8 } from './config/config-lines.ts'
export {
  BadValue,
  booleanSetting,
  type ConfigEntry,
  type ConfigRemark,
  type ConfigRemarks,
  choiceSetting,
  defaultValues,
  formatSettings,
  integerSetting,
  readSettings,
  type Setting,
  type SettingValues,
  secretSetting,
  textSetting,
} from './config/config-schema.ts'
export {
  type Change,
  type ConfigOrigin,
  keepChange,
  liveKeys,
  readChange,
  rejection,
} from './config/live-change.ts'
export { meantValue } from './config/meant-value.ts'
export { asciiProperty, formatProperties, parseProperties } from './config/properties-file.ts'
export {
  ALL_DEGRADATIONS,
  DEGRADATIONS,
  type Degradation,
  describeDegradation,
  isDegradation,
  isSlow,
  lagLimitMs,
} from './degradation.ts'
export {
  DISK_LEVEL_EFFECTS,
  DiskLevel,
  hasSpaceFor,
  isDiskLevel,
  lastReserveBytes,
  levelOfFullDisk,
  type WriteKind,
} from './disk-level.ts'
export { type ErrorCode, knownAcrossCopies, LedgerError } from './errors.ts'
export { Guard, indivisible, interrupted, rethrowIfBroken } from './guard.ts'
export { failOnContained, InjectedDefect } from './guard-fake.ts'
export * from './limits.ts'
export { maxOf, minOf, pushAll } from './lists.ts'
export { LOG_EVENTS } from './log/events.ts'
export * from './log/log.ts'
export { DebugLog, LogRateLimiter } from './log/rate-limiter.ts'
export { type LogPoint, type LogTerms, logContains } from './log-point.ts'
export { LruCache, setNewest } from './lru-cache.ts'
export * from './platform.ts'
export { type Random, randomBetween, seededRandom } from './random.ts'
export { spend } from './rate-limit.ts'
export { type ReadByPosition, ReadWindow, readAll } from './read-window.ts'
export { release, releaseAt, releaseText } from './release.ts'
export * from './replica-identity.ts'
export { shellExport, shellWord } from './shell-word.ts'
export * from './succession.ts'
export { nearest } from './suggest.ts'
export {
  awaitDescriptor,
  blockForDescriptors,
  DESCRIPTOR_PAUSE_MS,
  hasFreeDescriptors,
  lacksDescriptor,
  residentBytes,
  withDescriptor,
  withoutBlocking,
} from './system/descriptors.ts'
export {
  isNoSpace,
  isWithin,
  onDisk,
  onSync,
  readFully,
  replaceFile,
  syncDirectory,
  writeFully,
} from './system/file-io.ts'
export { makeDirectory } from './system/make-directory.ts'
export { openFileLimit } from './system/open-file-limit.ts'
export { copyDescriptor, openPipe } from './system/pipes.ts'
export { makePrivate, PRIVATE_DIRECTORY, PRIVATE_FILE } from './system/private-files.ts'
export {
  errnoReader,
  type Signature,
  systemFunction,
} from './system/system-function.ts'
export { makePrivateOnWindows } from './system/windows-access.ts'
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
  growHeapWithBuffers,
  keepMemorySmall,
  releaseStartMemory,
  StartMemory,
  startWorker,
  steadyHeapGrowth,
  whenEnded,
  YOUNG_GENERATION_MIB,
} from './worker.ts'
export { workerUrl } from './worker-url.ts'
