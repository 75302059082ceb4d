/**
 * Compiles and caches the SQL92 filters of subscriptions. Heartbeats and some pulls repeat the same
 * expression, so it is parsed only once.
 */
import { setNewest } from '@ringledger/base/internal'
import { ByteRange, findProperty, msgPropertiesRange } from '@ringledger/protocol'
import { passes } from './evaluate.ts'
import type { Expression, Property } from './expression.ts'
import { parseFilter } from './parser.ts'
import { filterProgram } from './program.ts'
import { FilterError } from './tokens.ts'

export const EXPRESSION_SQL92 = 'SQL92'
/** Capacity of the cache. */
const MAX_KNOWN = 100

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

/** Whether the stored message at `start` passes; only the properties in question are decoded. */
export function passesFilter(condition: Expression, message: Buffer, start: number): boolean {
  msgPropertiesRange(message, start, properties)
  return passes(condition, (property) => propertyOf(message, property))
}

export function storedProperty(message: Buffer, start: number, of: Property): string | undefined {
  msgPropertiesRange(message, start, properties)
  return propertyOf(message, of)
}

/** If a name occurs more than once, its last value counts. */
function propertyOf(message: Buffer, { nameBytes }: Property): string | undefined {
  let value: string | undefined
  let from = properties.start
  while (findProperty(message, from, properties.end, nameBytes, found) !== undefined) {
    value = message.toString('utf8', found.start, found.end)
    from = found.end + 1
  }
  return value
}
