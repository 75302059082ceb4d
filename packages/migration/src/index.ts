/**
 * What commands need to migrate Apache RocketMQ's stores to Raft and back: check, compare, adopt
 * another replica's log, control a live migration, and roll back.
 */
export { type AdoptOptions, type AdoptReport, adoptLog, cancelAdoption } from './adopt/adopt.ts'
export {
  type Comparison,
  type CopyComparison,
  type CopyVerdict,
  compareReports,
  type TableDifference,
} from './check/compare.ts'
export { type Difference, findDifference, firstDifference } from './check/first-difference.ts'
export { reportsOfGroup } from './check/offsets-beyond.ts'
export { parseReport, readReport } from './check/read-report.ts'
export * from './check/report.ts'
export type { LogFile } from './check/store-files.ts'
export { type SurveyOptions, surveyFile, surveyStore } from './check/survey.ts'
export type * from './live/control.ts'
export { readMigrationFile } from './live/records.ts'
export { AdoptRejected, MigrationRejected, RollbackRejected } from './rejected.ts'
export { rollbackStore } from './rollback/rollback.ts'
export * from './rollback/rollback-types.ts'
export { type KeptSettings, safeSettings } from './safe-settings.ts'
export * from './start.ts'
