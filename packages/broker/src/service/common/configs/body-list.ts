/**
 * Parses a request body that is one long list of objects, one object per step. Invariant: the
 * result equals that of parsing the body at once, as the access gate does. So only standard JSON is
 * split, and any other body is parsed at once.
 */
import { type JsonObject, objectsMember, parseLenientJson } from '@ringledger/protocol'
import { type BrokerRequest, bodyObject } from '../context/request.ts'
import type { Steps } from '../context/sliced-requests.ts'

const [QUOTE, BACKSLASH, OPEN, CLOSE, COMMA] = Buffer.from('"\\{},')
const SPACES = Buffer.from(' \t\r\n')

/** `objectsMember` of the body. @throws LedgerError BAD_REQUEST */
export function* listInBody(
  request: Pick<BrokerRequest, 'body'>,
  name: string,
  most: number,
): Steps<JsonObject[]> {
  const list = yield* split(request.body, name, most)
  return objectsMember(list === undefined ? bodyObject(request) : { [name]: list }, name, most)
}

/** Undefined unless the body is `{"name":[{…},…]}`. It stops after one object too many. */
function* split(body: Buffer, name: string, most: number): Steps<unknown[] | undefined> {
  const list: unknown[] = []
  let at = afterTokens(body, 0, ['{', `"${name}"`, ':', '['])
  while (at >= 0 && body[at] === OPEN) {
    const end = objectEnd(body, at)
    const text = body.toString('utf8', at, end)
    if (!isStandard(text)) return undefined
    if (list.push(parseLenientJson(text)) > most) return list
    at = afterSpaces(body, end)
    if (body[at] !== COMMA)
      return afterTokens(body, at, [']', '}']) === body.length ? list : undefined
    at = afterSpaces(body, at + 1)
    yield
  }
  return undefined
}

function afterSpaces(body: Buffer, from: number): number {
  let at = from
  while (at < body.length && SPACES.includes(body[at] as number)) at++
  return at
}

/** -1 if other text is there. */
function afterTokens(body: Buffer, from: number, tokens: readonly string[]): number {
  let at = afterSpaces(body, from)
  for (const token of tokens) {
    if (body.toString('latin1', at, at + token.length) !== token) return -1
    at = afterSpaces(body, at + token.length)
  }
  return at
}

function objectEnd(body: Buffer, from: number): number {
  let depth = 0
  let isInString = false
  for (let at = from; at < body.length; at++) {
    const byte = body[at]
    if (byte === QUOTE) isInString = !isInString
    else if (isInString) at += byte === BACKSLASH ? 1 : 0
    else if (byte === OPEN) depth++
    else if (byte === CLOSE && --depth === 0) return at + 1
  }
  return body.length
}

function isStandard(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}
