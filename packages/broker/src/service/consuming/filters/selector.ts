/**
 * Decides which messages a consumer gets: first by a unit of the consume queue, and then, if that
 * is not enough, by the message. Nothing else evaluates tags or a filter.
 */

import {
  ByteRange,
  findProperty,
  javaHashCode,
  msgPropertiesRange,
  PropertyName,
} from '@ringledger/protocol'
import { passes } from './evaluate.ts'
import { type Expression, propertyNamed } from './expression.ts'
import { type MessageFilter, passesFilter } from './message-filter.ts'
import { filterProgram } from './program.ts'

const TAGS = Buffer.from(PropertyName.TAGS)
const range = new ByteRange()
export const ALWAYS: Expression = { kind: 'constant', value: true }
/** The queues of a consumer group are rarely in more stretches at one time. */
const MAX_SHORTCUTS = 8

/** A part of the log, without its bounds. */
export interface Stretch {
  readonly fromPosition: number
  readonly toPosition: number
}

export const WHOLE_LOG: Stretch = { fromPosition: 0, toPosition: Number.POSITIVE_INFINITY }

/** What a scan can use in place of `matches`, for the messages of its stretch. */
export interface Shortcut extends Stretch {
  readonly passesAll: boolean
  /** For the WebAssembly module, if that supports the condition. */
  readonly program: Buffer | undefined
}

/** The messages that a consumer group may get, whatever it subscribes to. */
export interface Share {
  includes(bytes: Buffer, messageAt: number): boolean
  /** The same as a condition, which holds for the stretch around this physical offset. */
  stretchAt(physicalOffset: number): Stretch & { readonly condition: Expression }
}

export class Selector {
  /** The hashes of its tags; undefined if every unit may match. */
  readonly codes: ReadonlySet<number> | undefined
  /** Tags can share a hash, and gRPC clients do not compare the text, so a pop asks `matches`. */
  readonly hasTags: boolean
  /** A unit says too little, so every scan must ask `matches`. */
  readonly readsMessages: boolean
  readonly #shortcuts: Shortcut[] = []
  readonly #share: Share | undefined
  readonly #tags: readonly string[]
  readonly #condition: Expression | undefined

  constructor(tags: readonly string[], filter?: MessageFilter, share?: Share) {
    this.hasTags = tags.length > 0
    this.codes = this.hasTags ? new Set(tags.map((tag) => javaHashCode(tag))) : undefined
    this.readsMessages = filter?.condition !== undefined
    if (share === undefined) {
      const program = filter?.condition && filter.program
      this.#shortcuts.push({ ...WHOLE_LOG, passesAll: false, program })
    }
    this.#share = share
    this.#tags = tags
    this.#condition = filter?.condition
  }

  /** The messages of one or more selectors, none of which has a share. */
  static anyOf(selectors: readonly Selector[]): Selector {
    if (selectors.some((one) => !one.hasTags && !one.readsMessages)) return new Selector([])
    if (selectors.every((one) => one.hasTags)) {
      return new Selector(selectors.flatMap((one) => one.#tags))
    }
    const conditions = selectors.map((one) => one.#asCondition())
    const condition = conditions.reduce((left, right) => ({ kind: 'or', left, right }))
    return new Selector([], { condition, program: filterProgram(condition) })
  }

  /** Its messages in the share. Each is read anyway, so the tags become part of the condition. */
  within(share: Share): Selector {
    return new Selector([], { condition: this.#asCondition(), program: undefined }, share)
  }

  #asCondition(): Expression {
    if (!this.hasTags) return this.#condition ?? ALWAYS
    const property = propertyNamed(PropertyName.TAGS)
    return { kind: 'in', property, texts: new Set(this.#tags), isNegated: false }
  }

  /** Only if it `readsMessages`. */
  shortcutAt(physicalOffset: number): Shortcut {
    const shortcuts = this.#shortcuts
    if (this.#share === undefined) return shortcuts[0] as Shortcut
    for (const known of shortcuts) if (isInStretch(known, physicalOffset)) return known
    const { fromPosition, toPosition, condition: left } = this.#share.stretchAt(physicalOffset)
    const right = this.#condition ?? ALWAYS
    const passesAll = left === ALWAYS && right === ALWAYS
    const program = passesAll ? undefined : filterProgram({ kind: 'and', left, right })
    const made = { fromPosition, toPosition, passesAll, program }
    if (shortcuts.push(made) > MAX_SHORTCUTS) shortcuts.shift()
    return made
  }

  mayMatch(tagsCode: number): boolean {
    return this.codes === undefined || this.codes.has(tagsCode)
  }

  matches(bytes: Buffer, messageAt: number): boolean {
    if (this.#share?.includes(bytes, messageAt) === false) return false
    if (this.#condition !== undefined) return passesFilter(this.#condition, bytes, messageAt)
    if (!this.hasTags) return true
    const { start, end } = msgPropertiesRange(bytes, messageAt, range)
    const tag = findProperty(bytes, start, end, TAGS, range)
    return tag !== undefined && this.#tags.includes(bytes.toString('utf8', tag.start, tag.end))
  }

  /** The same for a message that is decoded. */
  matchesProperties(properties: ReadonlyMap<string, string>): boolean {
    if (this.#condition) return passes(this.#condition, ({ name }) => properties.get(name))
    return !this.hasTags || this.#tags.includes(properties.get(PropertyName.TAGS) ?? '')
  }
}

export function isInStretch({ fromPosition, toPosition }: Stretch, position: number): boolean {
  return fromPosition < position && position < toPosition
}
