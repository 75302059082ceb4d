/**
 * Writes and reads a broker's status. Invariants: a malformed field never yields a value, and a
 * reader must say what it does about a field that the broker's release does not offer.
 */
import { LedgerError } from '@ringledger/base'
import { asJsonObject, parseJsonBody } from '../remoting/json.ts'
import { CODECS, type Codec } from './codecs.ts'
import {
  CONDITIONAL_FIELDS,
  type ConditionalField,
  FIELD_PREFIXES,
  type FieldPrefix,
  REGULAR_FIELDS,
  type RegularField,
  type StatusField,
  type StatusValue,
  type StatusValues,
} from './fields.ts'

const DECLARED = { ...REGULAR_FIELDS, ...CONDITIONAL_FIELDS, ...FIELD_PREFIXES }
const NAMES = Object.keys({ ...REGULAR_FIELDS, ...CONDITIONAL_FIELDS }) as StatusField[]

export type FieldReading<Value> =
  { readonly state: 'reported'; readonly value: Value } | { readonly state: 'absent' | 'malformed' }

export class StatusFieldError extends LedgerError {
  readonly field: string
  readonly state: 'absent' | 'malformed'

  constructor(source: string, field: string, state: 'absent' | 'malformed') {
    super(
      'BAD_REQUEST',
      state === 'absent'
        ? `${source} does not report ${field}: its release does not offer it`
        : `${source} reports ${field} in an unknown format: use the tools of its release`,
    )
    this.field = field
    this.state = state
  }
}

export class BrokerStatus {
  readonly #table: Readonly<Record<string, string>>
  readonly #source: string

  /** `address` names the broker in errors. */
  constructor(table: Readonly<Record<string, string>>, address?: string) {
    this.#table = table
    this.#source = address === undefined ? 'the broker' : `the broker at ${address}`
  }

  /** @throws LedgerError if the body of the response is malformed */
  static decode(body: Buffer, address?: string): BrokerStatus {
    const { table } = asJsonObject(parseJsonBody(body), 'the runtime information')
    const entries = Object.entries(asJsonObject(table ?? {}, 'table'))
    return new BrokerStatus(
      Object.fromEntries(entries.map(([name, value]) => [name, String(value)])),
      address,
    )
  }

  /** Omits the fields that are undefined. */
  static of(values: StatusValues): BrokerStatus {
    const table: Record<string, string> = {}
    for (const [name, value] of Object.entries(values)) {
      const codec: Codec<unknown> = codecOf(name as keyof StatusValues)
      if (value instanceof Map) {
        for (const [suffix, one] of value) table[name + suffix] = codec.encode(one)
      } else if (value !== undefined) table[name] = codec.encode(value)
    }
    return new BrokerStatus(table)
  }

  /** Never throws. `require`, `optional` and `or` throw a `StatusFieldError` for a malformed field. */
  read<Name extends StatusField>(name: Name): FieldReading<StatusValue<Name>> {
    return readingOf(codecOf(name), this.#table[name])
  }

  /** Also throws if the field is absent. */
  require<Name extends StatusField>(name: Name): StatusValue<Name> {
    const reading = this.read(name)
    if (reading.state === 'reported') return reading.value
    throw new StatusFieldError(this.#source, name, reading.state)
  }

  /** Undefined if the field's condition does not hold. */
  optional<Name extends ConditionalField>(name: Name): StatusValue<Name> | undefined {
    return this.has(name) ? this.require(name) : undefined
  }

  /** `ifNotOffered` is the result for Apache's brokers, and for a release that lacks the field. */
  or<Name extends RegularField, const Other>(
    name: Name,
    ifNotOffered: Other,
  ): StatusValue<Name> | Other {
    return this.has(name) ? this.require(name) : ifNotOffered
  }

  /** Reads all fields with the prefix. */
  readEach<Prefix extends FieldPrefix>(prefix: Prefix): FieldReading<StatusValue<Prefix>>[] {
    const fields = Object.entries(this.#table).filter(([name]) => name.startsWith(prefix))
    return fields.map(([, text]) => readingOf(codecOf(prefix), text))
  }

  has(name: StatusField): boolean {
    return this.#table[name] !== undefined
  }

  get malformedFields(): StatusField[] {
    return NAMES.filter((name) => this.read(name).state === 'malformed')
  }

  /** The well-formed fields, for views that leave the others blank. No decision may rest on it. */
  forDisplay(): StatusValues {
    const entries = NAMES.flatMap((name) => {
      const reading = this.read(name)
      return reading.state === 'reported' ? [[name, reading.value]] : []
    })
    return Object.fromEntries(entries)
  }

  /** The table as it travels, including undeclared fields. Only for output. */
  toJSON(): Readonly<Record<string, string>> {
    return this.#table
  }
}

function codecOf<Name extends keyof StatusValues>(name: Name): Codec<StatusValue<Name>> {
  return CODECS[DECLARED[name]] as Codec<unknown> as Codec<StatusValue<Name>>
}

function readingOf<Value>(codec: Codec<Value>, text: string | undefined): FieldReading<Value> {
  if (text === undefined) return { state: 'absent' }
  const value = codec.decode(text)
  return value === undefined ? { state: 'malformed' } : { state: 'reported', value }
}
