/**
 * Selects messages by their content. It runs in the tool, on messages that it has read: brokers
 * search only for one key or tag, and only the reader can say how many messages were checked.
 */
import { UsageError } from '../client/errors.ts'
import type { MessageFacts } from './messages.ts'

const PARTS = ['tag', 'key', 'property', 'text'] as const

/** A message must match all of its parts. */
export type MessageFilter = (message: MessageFacts) => boolean

/**
 * `tag` and `key` match exactly, `property` is `name` or `name=value`, and `text` occurs in the
 * body in any case. Undefined if no part is given.
 * @throws UsageError
 */
export function messageFilter(
  given: Readonly<Partial<Record<(typeof PARTS)[number], unknown>>>,
): MessageFilter | undefined {
  const [tag, key, property, text] = PARTS.map((name) => {
    const value = given[name] ?? ''
    if (typeof value !== 'string') throw new UsageError(`the ${name} of a filter must be text`)
    return value
  })
  const checks: MessageFilter[] = []
  if (tag) checks.push(({ tags }) => tags === tag)
  if (key) checks.push(({ keys = '' }) => keys === key || keys.split(' ').includes(key))
  if (property) checks.push(hasProperty(property))
  if (text) checks.push(hasText(text.toLowerCase()))
  return checks.length === 0 ? undefined : (message) => checks.every((check) => check(message))
}

function hasProperty(property: string): MessageFilter {
  const [name = '', ...value] = property.split('=')
  if (name === '') throw new UsageError(`'${property}' must be a property's name, or name=value`)
  const wanted = value.length === 0 ? undefined : value.join('=')
  return ({ properties }) =>
    Object.hasOwn(properties, name) && (wanted === undefined || properties[name] === wanted)
}

/** Binary formats such as protobuf contain their strings as they are. */
function hasText(lowerCase: string): MessageFilter {
  return ({ body, bodyBase64 = '' }) =>
    (body ?? Buffer.from(bodyBase64, 'base64').toString()).toLowerCase().includes(lowerCase)
}
