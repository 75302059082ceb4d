/**
 * The tags of a queue, each an attribute of its consumer group. Invariant: with the other
 * attributes they fit into one request, so a change is atomic and tools can copy the queue.
 */
import { SQS_TAG_PREFIX } from '@ringledger/protocol'
import type { QueueSettings } from '../cluster/queues.ts'
import { invalid, quoted } from '../wire/errors.ts'

type Attributes = ReadonlyMap<string, string | undefined>

const KEY = /^(?!aws:)[\p{L}\p{M}\p{N}\p{Zs}_.:/=+@-]{1,128}$/iu
const VALUE = /^[\p{L}\p{M}\p{N}\p{Zs}_.:/=+@-]{0,256}$/u
const CHARACTERS = 'letters, digits, spaces and _ . : / = + - @'
const MAX_TAGS = 50
const MAX_STORED_LENGTH = 3_000

/** A change of attributes is split at `=`, and trimmed. */
function escaped(text: string): string {
  return text.replace(/[=%]|^\s|\s$/g, encodeURIComponent)
}

function unescaped(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    // An operator has written the attribute.
    return text
  }
}

export function tagAttributeOf(key: string): string {
  return SQS_TAG_PREFIX + escaped(key)
}

/** @throws SqsError */
export function readTags(tags: ReadonlyMap<string, string>): [name: string, value: string][] {
  return Array.from(tags, ([key, value]) => {
    if (!KEY.test(key)) {
      throw invalid(
        `the tag key ${quoted(key)} must have 1 to 128 ${CHARACTERS}, and not start with aws:`,
      )
    }
    if (!VALUE.test(value))
      throw invalid(`the tag ${quoted(key)} must have up to 256 ${CHARACTERS}`)
    return [tagAttributeOf(key), escaped(value)]
  })
}

function storedTags(attributes: Iterable<[string, string | undefined]>): [string, string][] {
  const isTag = (one: [string, string | undefined]): one is [string, string] =>
    one[0].startsWith(SQS_TAG_PREFIX) && one[1] !== undefined
  return [...attributes].filter(isTag)
}

export function tagsOf({ attributes }: QueueSettings): [key: string, value: string][] {
  return storedTags(Object.entries(attributes)).map(([name, value]) => [
    unescaped(name.slice(SQS_TAG_PREFIX.length)),
    unescaped(value),
  ])
}

/** Of the queue after the change. @throws SqsError */
export function checkTagLimits({ attributes }: QueueSettings, change: Attributes): void {
  if (storedTags(change).length === 0) return
  const tags = storedTags(new Map([...Object.entries(attributes), ...change]))
  const length = tags.reduce((sum, [name, value]) => sum + `+${name}=${value},`.length, 0)
  if (tags.length <= MAX_TAGS && length <= MAX_STORED_LENGTH) return
  throw invalid(
    `the queue would have ${tags.length} tags, stored in ${length} characters, and the limits are ${MAX_TAGS} and ${MAX_STORED_LENGTH}`,
  )
}
