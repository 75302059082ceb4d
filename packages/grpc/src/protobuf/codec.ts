/**
 * Reads and writes protobuf messages as objects, by a schema from which their types follow too.
 * Code that runs per message steps through `Fields` instead, with `numbers` from the same schema.
 */
import { LedgerError } from '@ringledger/base'
import { Fields } from './fields.ts'
import { MessageWriter } from './message-writer.ts'

interface Scalars {
  string: string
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
}

type Values = Record<string, unknown>

const NO_BYTES = Buffer.alloc(0)
const EMPTY: Values = { string: '', bytes: NO_BYTES, int: 0, bool: false, float: 0, time: 0 }
/** Two bytes on the wire can become an object, so a message must not have millions. */
const MAX_ELEMENTS = 100_000
const FLOAT_BYTES = 4

export class Codec<S extends Schema> {
  /** By message, with the last field first. */
  readonly #fields = new Map<string, readonly Field[]>()
  readonly #writer = new MessageWriter()
  #elementsLeft = 0

  constructor(schema: S) {
    for (const [message, specs] of Object.entries(schema)) {
      const fields = Object.entries(specs).map(([name, [number, type, label]]) => {
        return { name, number, type, label }
      })
      this.#fields.set(message, fields.reverse())
    }
  }

  numbers<Name extends keyof S & string>(name: Name): Readonly<Record<keyof S[Name], number>> {
    const entries = this.#fieldsOf(name).map((field) => [field.name, field.number])
    return Object.freeze(Object.fromEntries(entries))
  }

  /** Unknown fields are skipped. @throws LedgerError BAD_REQUEST */
  decode<Name extends keyof S & string>(name: Name, bytes: Buffer): Decoded<S, Name> {
    this.#elementsLeft = MAX_ELEMENTS
    return this.#read(name, new Fields(bytes, 0, bytes.length)) as Decoded<S, Name>
  }

  /** Without gRPC's prefix. */
  encode<Name extends keyof S & string>(name: Name, message: Draft<S, Name>): Buffer {
    this.#write(name, message, this.#writer.begin())
    return Buffer.from(this.#writer.finish())
  }

  #fieldsOf(message: string): readonly Field[] {
    return this.#fields.get(message) as readonly Field[]
  }

  #read(message: string, wire: Fields): Values {
    const fields = this.#fieldsOf(message)
    const values: Values = {}
    for (const { name, label } of fields) values[name] = label === 'repeated' ? [] : undefined
    while (wire.next()) {
      const field = fields.find(({ number }) => number === wire.number)
      if (field === undefined) continue
      this.#elementsLeft -= 1
      if (this.#elementsLeft < 0) {
        throw new LedgerError('BAD_REQUEST', `the message has more than ${MAX_ELEMENTS} fields`)
      }
      const value = this.#readValue(field.type, wire)
      if (field.label === 'repeated') (values[field.name] as unknown[]).push(value)
      else values[field.name] = value
    }
    for (const { name, type, label } of fields) {
      if (label !== undefined) continue
      values[name] ??= EMPTY[type] ?? this.#read(type, new Fields(NO_BYTES, 0, 0))
    }
    return values
  }

  #readValue(type: string, wire: Fields): unknown {
    switch (type) {
      case 'string':
        return wire.text()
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
        return this.#read(type, wire.inside())
    }
  }

  #write(message: string, values: Values, writer: MessageWriter): void {
    for (const field of this.#fieldsOf(message)) {
      const value = values[field.name]
      if (value === undefined) continue
      if (field.label !== 'repeated') this.#writeValue(field, value, writer)
      else for (const one of (value as unknown[]).toReversed()) this.#writeValue(field, one, writer)
    }
  }

  #writeValue({ number, type }: Field, value: unknown, writer: MessageWriter): void {
    if (type === 'string') writer.text(number, value as string)
    else if (type === 'bytes') writer.blob(number, value as Buffer)
    else if (type === 'int' || type === 'bool') writer.int(number, Number(value))
    else if (type === 'float') writer.float(number, value as number)
    else if (type === 'time') writer.time(number, value as number)
    else {
      const from = writer.sizeBytes
      this.#write(type, value as Values, writer)
      writer.wrap(number, from)
    }
  }
}
