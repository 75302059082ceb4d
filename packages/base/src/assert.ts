/** Assertions. A broken invariant in RingLedger's code is never caught: it stops the thread. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError'
}

/** Stops the caller when `condition` does not hold. Stays on in production. */
export function assert(condition: boolean, reason: string): asserts condition {
  if (!condition) throw new InvariantError(reason)
}

/** For the `default` of a switch over a closed set. It does not compile while a case is missing. */
export function unreachable(value: never, reason = 'unexpected value'): never {
  throw new InvariantError(`${reason}: ${String(value)}`)
}
