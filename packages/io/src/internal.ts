/** For RingLedger's own packages. This entry point is not published. */
export { restoreFromLog } from './backup/restore-log.ts'
