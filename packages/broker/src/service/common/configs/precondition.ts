/**
 * Lets a request create or change a topic or consumer group, but not both. Invariant: the decision
 * is made in the step that proposes the change, and from the changes in flight, so that of two
 * concurrent creations only one takes effect.
 */
import { isDeepStrictEqual } from 'node:util'
import { EXISTED_FIELD, extBool } from '@ringledger/protocol'
import { invalid, RequestError, type Response, SUCCESS } from '../context/request.ts'

export interface Subject {
  /** Such as "the topic orders". */
  readonly name: string
  readonly missingCode: number
  /** Its settings after the changes in flight; undefined if it does not exist then. */
  readonly latest: object | undefined
  /** Its settings after the request. */
  readonly wanted: object | undefined
}

/**
 * Returns a response if nothing is to be written. A creation may be repeated, as after a failover:
 * it succeeds if it finds the settings that it asks for. @throws RequestError
 */
export function checkPrecondition(
  ext: Readonly<Record<string, string>>,
  { name, missingCode, latest, wanted }: Subject,
): Response | undefined {
  if (latest === undefined) {
    if (extBool(ext, 'mustExist', false))
      throw new RequestError(missingCode, `${name} does not exist`)
    return undefined
  }
  if (!extBool(ext, 'mustBeNew', false)) return undefined
  const fields = { [EXISTED_FIELD]: 'true' }
  if (isDeepStrictEqual(latest, wanted)) return { ...SUCCESS, ext: fields }
  throw invalid(`${name} already exists, with other settings`).withFields(fields)
}
