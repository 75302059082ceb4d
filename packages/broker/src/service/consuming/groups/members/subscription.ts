import { type MessageFilter, messageFilter } from '../../filters/message-filter.ts'
import { Selector } from '../../filters/selector.ts'

export interface Subscription {
  readonly topic: string
  readonly subString: string
  /** Tags named in the text; empty for all. */
  readonly tags: readonly string[]
  readonly selector: Selector
  readonly subVersion: number
  readonly expressionType: string
  readonly classFilterMode: boolean
  /** Only for expression types other than tags. */
  readonly filter?: MessageFilter
  /** A gRPC client has named only the topic, so its pops tell its filter. */
  readonly lacksExpression?: true
}

export const EXPRESSION_TAG = 'TAG'
const SUBSCRIBE_ALL = '*'
/** An expression with more tags is rejected. */
const MAX_TAGS = 1_000
/** A subscription, besides its texts. */
const ENTRY_BYTES = 400
const SQL_TOKEN = /'[^']*'|[\w.]+|\S/g
const SQL_KEYWORD = /^(and|or|not|in|is|null|between|true|false)$/i

const ALL = new Selector([])
export const EVERYTHING = tagSubscription('', SUBSCRIBE_ALL, 0) as Subscription

/** Undefined when the text names too many tags. */
export function tagSubscription(
  topic: string,
  subString: string | undefined,
  subVersion: number,
): Subscription | undefined {
  const text = subString ?? SUBSCRIBE_ALL
  const tags = parseTags(text)
  if (tags.length > MAX_TAGS) return undefined
  return {
    topic,
    subString: text === '' ? SUBSCRIBE_ALL : text,
    tags,
    selector: tags.length === 0 ? ALL : new Selector(tags),
    subVersion,
    expressionType: EXPRESSION_TAG,
    classFilterMode: false,
  }
}

/** A subscription with an expression type other than tags. Its `filter` reports any error. */
export function filterSubscription(
  topic: string,
  subString: string | undefined,
  subVersion: number,
  expressionType: string | undefined,
): Subscription {
  const filter = messageFilter(expressionType, subString)
  return {
    topic,
    subString: subString ?? '',
    tags: [],
    selector: new Selector([], filter),
    subVersion,
    expressionType: expressionType ?? '',
    classFilterMode: false,
    filter,
  }
}

export function isTagExpression(expressionType: string | undefined): boolean {
  return expressionType === undefined || expressionType === '' || expressionType === EXPRESSION_TAG
}

export function takesAll({ selector }: Subscription): boolean {
  return !selector.hasTags && !selector.readsMessages
}

export function isSameFilter(left: Subscription, right: Subscription): boolean {
  const isSame = left.subString === right.subString && left.expressionType === right.expressionType
  return isSame || filterKey(left) === filterKey(right)
}

/** The parsed form of an expression is a few times larger than its text. */
export function subscriptionBytes({ topic, subString, expressionType }: Subscription): number {
  return ENTRY_BYTES + topic.length + expressionType.length + 8 * subString.length
}

/** Equal for expressions that differ only in spacing, the order of tags or the case of keywords. */
export function filterKey({ filter, tags, subString, expressionType }: Subscription): string {
  if (filter === undefined) return `TAG ${[...new Set(tags)].sort().join('||')}`
  const tokens = subString.match(SQL_TOKEN) ?? []
  const words = tokens.map((token) => (SQL_KEYWORD.test(token) ? token.toUpperCase() : token))
  return `${expressionType} ${words.join(' ')}`
}

function parseTags(text: string): string[] {
  if (text === '' || text === SUBSCRIBE_ALL) return []
  return text
    .split('||')
    .map((part) => part.trim())
    .filter((part) => part.length > 0)
}
