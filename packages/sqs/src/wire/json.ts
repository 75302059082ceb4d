/** The JSON protocol, which current SDKs use. */
import { isUtf8 } from 'node:buffer'
import { type ErrorType, SqsError } from './errors.ts'

/**
 * The largest valid request has fewer objects and lists. Two bytes can become an object of 50, so a
 * body must not have millions.
 */
const MAX_PUNCTUATION = 4_096

/** @throws SqsError */
export function readJson(body: Buffer): Record<string, unknown> {
  if (body.length === 0) return {}
  let fields: unknown
  try {
    if (isUtf8(body) && !isTooBranched(body)) fields = JSON.parse(body.toString())
  } catch {
    // The parser's message would quote the body.
  }
  if (typeof fields === 'object' && fields !== null && !Array.isArray(fields)) {
    return fields as Record<string, unknown>
  }
  const problem = `the body must be a JSON object in UTF-8, with at most ${MAX_PUNCTUATION} values`
  throw new SqsError('SerializationException', problem)
}

const [QUOTE, BACKSLASH, COMMA, BRACKET, BRACE] = Buffer.from('"\\,[{')

function isTooBranched(body: Buffer): boolean {
  if (body.length <= MAX_PUNCTUATION) return false
  let count = 0
  let isInString = false
  for (let at = 0; at < body.length && count <= MAX_PUNCTUATION; at++) {
    const byte = body[at]
    if (byte === QUOTE) isInString = !isInString
    else if (byte === BACKSLASH) at += 1
    else if (!isInString && (byte === COMMA || byte === BRACKET || byte === BRACE)) count += 1
  }
  return count > MAX_PUNCTUATION
}

/** The types that Amazon names differently in this protocol. */
const TYPES: Partial<Record<ErrorType, string>> = {
  InvalidParameterValue: 'InvalidParameterValueException',
  MissingParameter: 'MissingRequiredParameterException',
}

export function errorJson({ type, message }: SqsError): string {
  return JSON.stringify({ __type: `com.amazonaws.sqs#${TYPES[type] ?? type}`, message })
}
