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

/** The messages that a consumer group may get, whatever it subscribes to. */
export interface Share {
  includes(bytes: Buffer, messageAt: number): boolean
  /** The same for the messages after `conditionFromPosition`. */
  readonly condition: Expression
  readonly conditionFromPosition: number
}

export class Selector {
  /** The hashes of its tags; undefined if every unit may match. */
  readonly codes: ReadonlySet<number> | undefined
  /** Tags can share a hash, and gRPC clients do not compare the text, so a pop asks `matches`. */
  readonly hasTags: boolean
  /** A unit says too little, so every scan must ask `matches`. */
  readonly readsMessages: boolean
  /** `matches` for the WebAssembly module, if that supports it. */
  readonly program: Buffer | undefined
  /** The program is valid only for messages from this physical offset on. */
  readonly programFromPosition: number
  readonly #share: Share | undefined
  readonly #tags: readonly string[]
  readonly #condition: Expression | undefined

  constructor(tags: readonly string[], filter?: MessageFilter, share?: Share) {
    this.hasTags = tags.length > 0
    this.codes = this.hasTags ? new Set(tags.map((tag) => javaHashCode(tag))) : undefined
    this.readsMessages = filter?.condition !== undefined
    this.program = filter?.condition && filter.program
    this.programFromPosition = share?.conditionFromPosition ?? 0
    this.#share = share
    this.#tags = tags
    this.#condition = filter?.condition
  }

  /** Its messages in the share. Each is read anyway, so the tags become part of the condition. */
  within(share: Share): Selector {
    const property = propertyNamed(PropertyName.TAGS)
    const condition: Expression = this.hasTags
      ? { kind: 'in', property, texts: new Set(this.#tags), isNegated: false }
      : (this.#condition ?? { kind: 'constant', value: true })
    const program = filterProgram({ kind: 'and', left: share.condition, right: condition })
    return new Selector([], { condition, program }, share)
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
