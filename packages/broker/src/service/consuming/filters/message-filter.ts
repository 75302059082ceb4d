/**
 * Compiles and caches the SQL92 filters of subscriptions. Heartbeats and some pulls repeat the same
 * expression, so it is parsed only once.
 */
import { setNewest } from '@ringledger/base'
import { ByteRange, findProperty, msgPropertiesRange, parseProperties } from '@ringledger/protocol'
import { passes } from './evaluate.ts'
import type { Expression, Property } from './expression.ts'
import { MAX_FILTER_CHARACTERS, parseFilter } from './parser.ts'
import { filterProgram } from './program.ts'
import { FilterError } from './tokens.ts'

export const EXPRESSION_SQL92 = 'SQL92'
/** Capacity of the cache. */
const MAX_KNOWN = 100
/** A search reads all properties, so a filter that needs more searches decodes them all once. */
const MAX_SEARCHES = 16

/** A compiled filter, or the reason why the expression is invalid. */
export type MessageFilter =
  | {
      readonly condition: Expression
      /** The program for the WebAssembly module, if that supports the whole filter. */
      readonly program: Buffer | undefined
      readonly problem?: undefined
    }
  | { readonly condition?: undefined; readonly problem: string }

const known = new Map<string, MessageFilter>()

export function messageFilter(type: string | undefined, text: string | undefined): MessageFilter {
  if (type !== EXPRESSION_SQL92) return { problem: `Unsupported filter type ${type}.` }
  if (text === undefined || text === '') return { problem: 'The filter is empty.' }
  // The cache would keep the text, which can be as long as a frame.
  if (text.length > MAX_FILTER_CHARACTERS) return parse(text)
  const filter = known.get(text) ?? parse(text)
  setNewest(known, text, filter, MAX_KNOWN)
  return filter
}

function parse(text: string): MessageFilter {
  try {
    const condition = parseFilter(text)
    return { condition, program: filterProgram(condition) }
  } catch (error) {
    if (!(error instanceof FilterError)) throw error
    return { problem: error.message }
  }
}

const properties = new ByteRange()
const found = new ByteRange()

/** Whether the stored message at `start` passes. */
export function passesFilter(condition: Expression, message: Buffer, start: number): boolean {
  msgPropertiesRange(message, start, properties)
  let searches = 0
  let decoded: ReadonlyMap<string, string> | undefined
  return passes(condition, (property) => {
    if (++searches <= MAX_SEARCHES) return propertyOf(message, property)
    decoded ??= parseProperties(message.toString('utf8', properties.start, properties.end))
    return decoded.get(property.name)
  })
}

export function storedProperty(message: Buffer, start: number, of: Property): string | undefined {
  msgPropertiesRange(message, start, properties)
  return propertyOf(message, of)
}

/** If a name occurs more than once, its last value counts. */
function propertyOf(message: Buffer, { nameBytes }: Property): string | undefined {
  let start = -1
  let from = properties.start
  while (findProperty(message, from, properties.end, nameBytes, found) !== undefined) {
    start = found.start
    from = found.end + 1
  }
  return start < 0 ? undefined : message.toString('utf8', start, from - 1)
}
