/** Entry point of the threads that verify segments. */
export { findIntactRun } from './intact-run.ts'
