/**
 * Migration of Apache RocketMQ stores to Raft and back: check, compare, adopt another replica's
 * log, and roll back.
 */
export { type AdoptOptions, type AdoptReport, adoptLog, cancelAdoption } from './adopt/adopt.ts'
export {
  type Comparison,
  type CopyComparison,
  type CopyVerdict,
  compareReports,
  type TableDifference,
} from './compare.ts'
export { type Difference, findDifference, firstDifference } from './first-difference.ts'
export { reportsOfGroup } from './offsets-beyond.ts'
export { parseReport, readReport } from './read-report.ts'
export { AdoptRejected, RollbackRejected, UpgradeRejected } from './rejected.ts'
export * from './report.ts'
export { rollbackStore } from './rollback/rollback.ts'
export * from './rollback/rollback-types.ts'
export type { LogFile } from './store-files.ts'
export { type SurveyOptions, surveyFile, surveyStore } from './survey.ts'
