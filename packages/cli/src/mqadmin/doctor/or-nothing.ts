/** What an examination does with servers that do not answer. */
import { AdminError, RejectedError } from '../errors.ts'

/**
 * A server that does not answer, or does not know the request, is a fact, too. One that refuses
 * this user is none: it is not down.
 */
export async function orNothing<T>(response: Promise<T>): Promise<T | undefined> {
  try {
    return await response
  } catch (error) {
    const isRejected = error instanceof RejectedError && error.lacksRight
    if (error instanceof AdminError && !isRejected) return undefined
    throw error
  }
}
