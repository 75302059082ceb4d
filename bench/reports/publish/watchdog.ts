/** Turns a hang, or an error that nothing catches, into the failure of one step of a long run. */
import { within } from '../../../test/harness/eventually.ts'

const LEAST_LIMIT_SECONDS = 150
/** An overloaded peer takes several times as long as its estimate. */
const LIMIT_FACTOR = 4

export async function watched<Result>(
  work: () => Promise<Result>,
  estimatedSeconds: number,
): Promise<Result> {
  const limitMs = 1000 * Math.max(LEAST_LIMIT_SECONDS, LIMIT_FACTOR * estimatedSeconds)
  const { promise: crashed, reject } = Promise.withResolvers<never>()
  process.on('uncaughtException', reject)
  try {
    return await within(Promise.race([work(), crashed]), { what: 'the end of the step', limitMs })
  } finally {
    process.off('uncaughtException', reject)
  }
}
