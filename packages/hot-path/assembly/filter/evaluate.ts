/**
 * Evaluates a filter with SQL's three-valued logic on the values that `messages.ts` found. It
 * decides only common cases, such as plain digits for a number, and defers the rest to JavaScript,
 * which implements Java's parsing.
 */
import {
  AND,
  COMPARE,
  CONSTANT,
  CONTAINS,
  ENDS_WITH,
  EQUAL,
  FALSE,
  GREATER,
  IN,
  IS_NULL,
  IS_TRUE,
  LESS,
  LESS_OR_EQUAL,
  NOT,
  NULL,
  OR,
  PROPERTIES_AT,
  PROPERTY_BYTES,
  TEXT_TEST,
  TRUE,
  UNDECIDED,
} from '../../src/filter-kinds'
import { FILTER } from '../../src/layout'
import { areEqual } from '../bytes'

const MAX_DIGITS: u32 = 15
const INT_MAX: f64 = 2147483647
const MINUS: u8 = 0x2d
const PLUS: u8 = 0x2b
const POINT: u8 = 0x2e

export function evaluate(node: usize): u32 {
  const kind = load<u32>(node)
  if (kind === CONSTANT) return load<u32>(node, 4)
  if (kind === NOT) {
    const response = evaluate(FILTER + load<u32>(node, 4))
    return response > <u32>TRUE ? response : TRUE - response
  }
  if (kind === AND) return decide(FALSE, node)
  if (kind === OR) return decide(TRUE, node)
  const property: usize = FILTER + PROPERTIES_AT + load<u32>(node, 4) * PROPERTY_BYTES
  const value: usize = load<u32>(property, 8)
  if (kind === IS_NULL) return value === 0 ? TRUE : FALSE
  // Also for a negated test: what is not there neither contains a text nor lacks it.
  if (value === 0) return kind === TEXT_TEST ? FALSE : NULL
  const valueEnd: usize = load<u32>(property, 12)
  if (kind === COMPARE) return compare(node, value, valueEnd)
  if (kind === IN) return isOneOf(node, value, valueEnd)
  if (kind === TEXT_TEST) return testText(node, value, valueEnd)
  // A property is a text, which is never TRUE.
  return kind === IS_TRUE ? FALSE : UNDECIDED
}

/** AND is decided by one `false`, OR by one `true`; otherwise one NULL makes the result NULL. */
function decide(by: u32, node: usize): u32 {
  const first = evaluate(FILTER + load<u32>(node, 4))
  if (first === by || first === UNDECIDED) return first
  const second = evaluate(FILTER + load<u32>(node, 8))
  if (second === by || second === UNDECIDED) return second
  return first === NULL || second === NULL ? NULL : TRUE - by
}

function compare(node: usize, start: usize, end: usize): u32 {
  let at = start
  const sign = load<u8>(at)
  if (sign === MINUS || sign === PLUS) at++
  let digits: u32 = 0
  let value: u64 = 0
  let divisor: f64 = 1
  let hasPoint = false
  for (; at < end; at++) {
    const digit = <u32>load<u8>(at) - 0x30
    if (digit <= 9) {
      value = value * 10 + digit
      if (hasPoint) divisor *= 10
      if (++digits > MAX_DIGITS) return UNDECIDED
    } else if (load<u8>(at) === POINT && !hasPoint) {
      hasPoint = true
    } else {
      return UNDECIDED
    }
  }
  const wanted = load<f64>(node, 16)
  const type = load<u32>(node, 12)
  if (digits === 0 || (hasPoint && type !== 0)) return UNDECIDED
  // Both are exact, so the quotient is the number nearest to what is written.
  const size = <f64>value / divisor
  const number = sign === MINUS ? -size : size
  if (type === 1 && size > INT_MAX) return UNDECIDED
  const order = load<u32>(node, 8)
  if (order === EQUAL) return number === wanted ? TRUE : FALSE
  if (order === LESS) return number < wanted ? TRUE : FALSE
  if (order === LESS_OR_EQUAL) return number <= wanted ? TRUE : FALSE
  if (order === GREATER) return number > wanted ? TRUE : FALSE
  return number >= wanted ? TRUE : FALSE
}

/** Each text: its size, then its bytes. */
function isOneOf(node: usize, value: usize, valueEnd: usize): u32 {
  const valueBytes = <u32>(valueEnd - value)
  const isNegated = load<u32>(node, 16)
  let text: usize = FILTER + load<u32>(node, 8)
  for (let left = load<u32>(node, 12); left > 0; left--) {
    const textBytes = load<u32>(text)
    if (textBytes === valueBytes && areEqual(text + 4, value, textBytes)) return TRUE - isNegated
    text += 4 + textBytes
  }
  return isNegated
}

function testText(node: usize, value: usize, valueEnd: usize): u32 {
  const text: usize = FILTER + load<u32>(node, 8)
  const textBytes = load<u32>(text)
  const isNegated = load<u32>(node, 16)
  if (textBytes > <u32>(valueEnd - value)) return isNegated
  const test = load<u32>(node, 12)
  const last = valueEnd - textBytes
  let at = test === ENDS_WITH ? last : value
  const end = test === CONTAINS ? last : at
  for (; at <= end; at++) if (areEqual(at, text + 4, textBytes)) return TRUE - isNegated
  return isNegated
}
