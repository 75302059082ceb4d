/**
 * Evaluates a filter with SQL's three-valued logic: true, false and NULL. As in RocketMQ, a numeric
 * comparison with a non-numeric string aborts the whole evaluation, and the message does not match.
 */
import type { Expression, OrderSign, Property, TextTest, Value } from './expression.ts'
import { compareNumbers, readNumber } from './numbers.ts'

/** The property's value in a message; undefined when the message has none. */
export type ReadProperty = (property: Property) => string | undefined

/** Thrown often, so it is allocated once. */
const NOT_COMPARABLE = new Error('these values cannot be compared')

export function passes(filter: Expression, read: ReadProperty): boolean {
  try {
    return evaluate(filter, read) === true
  } catch (error) {
    if (error === NOT_COMPARABLE) return false
    throw error
  }
}

function evaluate(expression: Expression, read: ReadProperty): Value {
  switch (expression.kind) {
    case 'constant':
      return expression.value
    case 'property':
      return read(expression)
    case 'isTrue':
      // A property is a string, which is never TRUE.
      return read(expression.property) === undefined ? undefined : false
    case 'minus':
      return negative(evaluate(expression.operand, read))
    case 'not': {
      const value = evaluate(expression.operand, read)
      return value === undefined ? undefined : value === false
    }
    case 'and':
      return decide(false, expression.left, expression.right, read)
    case 'or':
      return decide(true, expression.left, expression.right, read)
    case 'equal':
      return areEqual(evaluate(expression.left, read), evaluate(expression.right, read))
    case 'order': {
      const left = evaluate(expression.left, read)
      const right = evaluate(expression.right, read)
      return left === undefined || right === undefined
        ? undefined
        : isInOrder(compareOrdered(left, right), expression.sign)
    }
    case 'textTest': {
      if (expression.wanted === '') return false
      const value = evaluate(expression.operand, read)
      // Also false when negated: a non-string neither contains the string nor lacks it.
      if (typeof value !== 'string') return false
      return testText(value, expression.test, expression.wanted) !== expression.isNegated
    }
    case 'in': {
      const value = read(expression.property)
      return value === undefined ? undefined : expression.texts.has(value) !== expression.isNegated
    }
  }
}

/** One `false` decides AND, and one `true` decides OR; otherwise a NULL makes the result NULL. */
function decide(by: boolean, left: Expression, right: Expression, read: ReadProperty): Value {
  const first = evaluate(left, read)
  if (first === by) return by
  const second = evaluate(right, read)
  if (second === by) return by
  return first === undefined || second === undefined ? undefined : !by
}

function negative(value: Value): Value {
  return typeof value === 'object' ? { type: value.type, value: -value.value } : undefined
}

/** IS NULL is a comparison with NULL, so here NULL equals NULL. */
function areEqual(left: Value, right: Value): Value {
  if (left === undefined) return right === undefined ? true : undefined
  if (right === undefined) return false
  if (typeof left === 'string' && typeof right === 'string') return left === right
  return compare(left, right) === 0
}

function isInOrder(order: number, sign: OrderSign): boolean {
  if (order === 0) return sign === '<=' || sign === '>='
  return order < 0 ? sign === '<' || sign === '<=' : sign === '>' || sign === '>='
}

/** Two properties are compared as numbers. */
function compareOrdered(left: NonNullable<Value>, right: NonNullable<Value>): number {
  if (typeof left !== 'string' || typeof right !== 'string') return compare(left, right)
  return compareNumbers(numberIn(left, 'double'), numberIn(right, 'double'))
}

/** At most one of the values is a string, which is parsed as the type of the other. */
function compare(left: NonNullable<Value>, right: NonNullable<Value>): number {
  if (typeof left === 'boolean') {
    // RocketMQ fails to convert a string on the right, although it converts one on the left.
    if (typeof right === 'string') throw NOT_COMPARABLE
    return typeof right === 'boolean' ? Number(left) - Number(right) : -1
  }
  if (typeof right === 'boolean') {
    if (typeof left !== 'string') return -1
    return Number(left.toLowerCase() === 'true') - Number(right)
  }
  if (typeof left === 'string') {
    if (typeof right === 'string') throw NOT_COMPARABLE
    return compareNumbers(numberIn(left, right.type), right.value)
  }
  if (typeof right === 'string') {
    return compareNumbers(left.value, numberIn(right, left.type))
  }
  return compareNumbers(left.value, right.value)
}

function numberIn(text: string, type: Parameters<typeof readNumber>[1]): number | bigint {
  const value = readNumber(text, type)
  if (value === undefined) throw NOT_COMPARABLE
  return value
}

function testText(text: string, test: TextTest, wanted: string): boolean {
  if (test === 'CONTAINS') return text.includes(wanted)
  return test === 'STARTSWITH' ? text.startsWith(wanted) : text.endsWith(wanted)
}
