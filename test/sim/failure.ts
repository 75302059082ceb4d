/** A broken promise that a check of the simulation has found. */
export class SimFailure extends Error {
  override readonly name = 'SimFailure'
}

/** Like `assert`, for what the simulation demands of the code under test. */
export function ensure(condition: boolean, promise: string): asserts condition {
  if (!condition) throw new SimFailure(promise)
}

/** True unless the line is an error that no injected fault explains. */
export function isCausedLine(level: string, line: string, rots: boolean): boolean {
  if (level !== 'error' || rots || line.startsWith('the disk is full')) return true
  if (line.startsWith('the disk of the witness')) return true
  if (line.startsWith('this replica has lost acknowledged entries')) return true
  return line.startsWith('reading the log for') && /injected|do not contain/.test(line)
}
