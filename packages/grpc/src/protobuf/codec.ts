/**
 * Reads and writes protobuf messages as objects, by a schema from which their types follow too.
 * Code that runs per message steps through `Fields` instead, with `numbers` from the same schema.
 */

import { LedgerError } from '@ringledger/base'
import { Fields } from './fields.ts'
import { MessageWriter } from './message-writer.ts'
import { readName } from './names.ts'

interface Scalars {
  string: string
  /** A short string that recurs in many messages. */
  name: string
  /** A view of the decoded bytes. */
  bytes: Buffer
  /** Any integer or enum. */
  int: number
  bool: boolean
  float: number
  /** A Timestamp or a Duration of google.protobuf, in milliseconds. */
  time: number
}

/** The type is a scalar or the name of a message. Without a label, absent means empty. */
type FieldSpec = readonly [number: number, type: string, label?: 'optional' | 'repeated']
/** No message may contain itself. */
export type Schema = Readonly<Record<string, Readonly<Record<string, FieldSpec>>>>

type Labelled<Spec extends FieldSpec, Value> = Spec[2] extends 'repeated'
  ? readonly Value[]
  : Spec[2] extends 'optional'
    ? Value | undefined
    : Value

export type Decoded<S extends Schema, Name extends keyof S> = {
  readonly [F in keyof S[Name]]: Labelled<
    S[Name][F],
    S[Name][F][1] extends keyof Scalars ? Scalars[S[Name][F][1]] : Decoded<S, S[Name][F][1]>
  >
}

/** Fields that are undefined are not written. */
export type Draft<S extends Schema, Name extends keyof S> = {
  readonly [F in keyof S[Name]]?:
    | Labelled<
        S[Name][F],
        S[Name][F][1] extends keyof Scalars ? Scalars[S[Name][F][1]] : Draft<S, S[Name][F][1]>
      >
    | undefined
}

interface Field {
  readonly name: string
  readonly number: number
  readonly type: string
  readonly label: FieldSpec[2]
  /** Undefined: the type is a scalar. */
  readonly layout: Layout | undefined
}

/** What the schema says about one message. */
interface Layout {
  /** The last field first. */
  readonly fields: readonly Field[]
  readonly byNumber: readonly (Field | undefined)[]
  /** The values of absent fields, which all decoded messages share. */
  readonly defaults: Readonly<Values>
}

type Values = Record<string, unknown>

const NO_BYTES = Buffer.alloc(0)
const NO_ELEMENTS: readonly unknown[] = Object.freeze([])
const EMPTY: Values = {
  string: '',
  name: '',
  bytes: NO_BYTES,
  int: 0,
  bool: false,
  float: 0,
  time: 0,
}
/** Two bytes on the wire can become an object, so a message must not have millions. */
const MAX_ELEMENTS = 100_000
const FLOAT_BYTES = 4

export class Codec<S extends Schema> {
  readonly #schema: S
  readonly #layouts = new Map<string, Layout>()
  readonly #writer = new MessageWriter()
  #elementsLeft = 0

  constructor(schema: S) {
    this.#schema = schema
  }

  numbers<Name extends keyof S & string>(name: Name): Readonly<Record<keyof S[Name], number>> {
    const entries = this.#layoutOf(name).fields.map((field) => [field.name, field.number])
    return Object.freeze(Object.fromEntries(entries))
  }

  /** Unknown fields are skipped. @throws LedgerError BAD_REQUEST */
  decode<Name extends keyof S & string>(name: Name, bytes: Buffer): Decoded<S, Name> {
    this.#elementsLeft = MAX_ELEMENTS
    return this.#read(this.#layoutOf(name), bytes, 0, bytes.length) as Decoded<S, Name>
  }

  /** Without gRPC's prefix. */
  encode<Name extends keyof S & string>(name: Name, message: Draft<S, Name>): Buffer {
    this.#write(this.#layoutOf(name), message, this.#writer.begin())
    return Buffer.from(this.#writer.finish())
  }

  /** With gRPC's prefix. */
  encodePrefixed<Name extends keyof S & string>(name: Name, message: Draft<S, Name>): Buffer {
    this.#write(this.#layoutOf(name), message, this.#writer.begin())
    return Buffer.from(this.#writer.prefix(0).finish())
  }

  #layoutOf(message: string): Layout {
    return this.#layouts.get(message) ?? this.#addLayout(message)
  }

  #addLayout(message: string): Layout {
    const specs = Object.entries(this.#schema[message] as Schema[string]).reverse()
    const fields = specs.map(([name, [number, type, label]]) => {
      return { name, number, type, label, layout: type in EMPTY ? undefined : this.#layoutOf(type) }
    })
    const byNumber: Field[] = []
    for (const field of fields) byNumber[field.number] = field
    const defaults = Object.fromEntries(fields.map((field) => [field.name, defaultOf(field)]))
    const layout = { fields, byNumber, defaults }
    this.#layouts.set(message, layout)
    return layout
  }

  #read({ byNumber, defaults }: Layout, bytes: Buffer, start: number, end: number): Values {
    // V8 copies objects of many shapes faster like this than with the spread operator.
    const values: Values = Object.assign({}, defaults)
    const wire = new Fields(bytes, start, end)
    while (wire.next()) {
      const field = byNumber[wire.number]
      if (field === undefined) continue
      this.#elementsLeft -= 1
      if (this.#elementsLeft < 0) {
        throw new LedgerError('BAD_REQUEST', `the message has more than ${MAX_ELEMENTS} fields`)
      }
      const { name } = field
      const value = this.#readValue(field, wire)
      if (field.label !== 'repeated') values[name] = value
      else if (values[name] === NO_ELEMENTS) values[name] = [value]
      else (values[name] as unknown[]).push(value)
    }
    return values
  }

  #readValue({ type, layout }: Field, wire: Fields): unknown {
    switch (type) {
      case 'string':
        return wire.text()
      case 'name':
        return readName(wire.bytes, wire.start, wire.end)
      case 'bytes':
        return wire.bytes.subarray(wire.start, wire.end)
      case 'int':
        return wire.signed()
      case 'bool':
        return wire.value !== 0
      case 'float':
        return wire.end - wire.start === FLOAT_BYTES ? wire.bytes.readFloatLE(wire.start) : 0
      case 'time':
        return wire.time()
      default:
        return this.#read(layout as Layout, wire.bytes, wire.start, wire.end)
    }
  }

  #write({ fields }: Layout, values: Values, writer: MessageWriter): void {
    for (const field of fields) {
      const value = values[field.name]
      if (value === undefined) continue
      if (field.label !== 'repeated') this.#writeValue(field, value, writer)
      else for (const one of (value as unknown[]).toReversed()) this.#writeValue(field, one, writer)
    }
  }

  #writeValue({ number, type, layout }: Field, value: unknown, writer: MessageWriter): void {
    if (type === 'string' || type === 'name') writer.text(number, value as string)
    else if (type === 'bytes') writer.blob(number, value as Buffer)
    else if (type === 'int' || type === 'bool') writer.int(number, Number(value))
    else if (type === 'float') writer.float(number, value as number)
    else if (type === 'time') writer.time(number, value as number)
    else {
      const from = writer.sizeBytes
      this.#write(layout as Layout, value as Values, writer)
      writer.wrap(number, from)
    }
  }
}

function defaultOf({ type, label, layout }: Field): unknown {
  if (label === undefined) return layout?.defaults ?? EMPTY[type]
  return label === 'repeated' ? NO_ELEMENTS : undefined
}
