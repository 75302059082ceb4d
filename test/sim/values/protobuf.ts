/** Templates from gRPC's schema, and an encoder that also writes values of the wrong type. */
import { isUtf8 } from 'node:buffer'
import { Fields } from '../../../packages/grpc/src/index.ts'
import { type MessageName, SCHEMA } from '../../../packages/grpc/src/rocketmq/schema.ts'
import { ensure } from '../failure.ts'
import {
  isValues,
  optional,
  Packed,
  type Template,
  type Templates,
  textOf,
  type Value,
  wholeOf,
  wordOf,
} from './template.ts'

type Spec = readonly [number: number, type: string, label?: string]

const Wire = { VARINT: 0, BYTES: 2, FIXED32: 5 } as const
/** google.protobuf's Timestamp and Duration. */
const TIME: Readonly<Record<string, Spec>> = { seconds: [1, 'int'], nanos: [2, 'int'] }
const [MAX_SECONDS, MAX_NANOS] = [253_402_300_799, 999_999_999]
export const USUAL_TEXT = 'a'
const SCALARS: Templates = {
  string: USUAL_TEXT,
  name: 'X',
  bytes: 'a',
  int: 1,
  bool: true,
  float: 2,
}

function specsOf(type: string): Readonly<Record<string, Spec>> | undefined {
  return type === 'time' ? TIME : SCHEMA[type as MessageName]
}

/** `usual` with all other fields of the schema, which are optional. */
function completed(type: string, usual: Template | undefined): Template {
  const specs = specsOf(type)
  if (specs === undefined) return usual ?? (SCALARS[type] as Template)
  const fields = Object.entries(specs).map(([name, [, inner, label]]) => {
    const own = (usual as Templates | undefined)?.[name]
    const elements = (): Template[] =>
      ((own ?? [undefined]) as Template[]).map((element) => completed(inner, element))
    const template = label === 'repeated' ? elements() : completed(inner, own)
    return [name, own === undefined ? optional(template) : template]
  })
  return Object.fromEntries(fields)
}

export function protobuf(type: MessageName, usual: Templates): Packed {
  return new Packed(completed(type, usual), (value) => encoded(type, value))
}

/** With the prefix of gRPC. */
export function prefixed(message: Value | undefined, isCompressed: Value | undefined): string {
  const text = textOf(message)
  return wordOf(isCompressed, 1) + wordOf(text.length, 4) + text
}

function encoded(type: string, value: Value): string {
  const specs = specsOf(type)
  if (specs === undefined || !isValues(value)) return textOf(value)
  let text = ''
  for (const [name, [number, inner]] of Object.entries(specs)) {
    for (const one of [value[name] ?? []].flat()) text += fieldOf(number, inner, one as Value)
  }
  return text
}

function fieldOf(number: number, type: string, value: Value): string {
  const tag = (wire: number): string => varint(BigInt(number * 8 + wire))
  const whole = wholeOf(value)
  if ((type === 'int' || type === 'bool') && whole !== undefined) {
    return tag(Wire.VARINT) + varint(whole)
  }
  if (type === 'float') {
    const bytes = Buffer.from(Float32Array.of(Number(textOf(value))).buffer)
    return tag(Wire.FIXED32) + bytes.toString('latin1')
  }
  const text = encoded(type, value)
  return tag(Wire.BYTES) + varint(BigInt(text.length)) + text
}

function varint(value: bigint): string {
  let [rest, text] = [BigInt.asUintN(64, value), '']
  for (; rest > 127n; rest >>= 7n) text += String.fromCharCode(Number(rest & 127n) | 128)
  return text + String.fromCharCode(Number(rest))
}

/**
 * The product's decoder is lenient, but a real client drops a whole response for one bad field.
 * @throws SimFailure
 */
export function checkLikeClient(type: string, bytes: Buffer): void {
  const specs = Object.entries(specsOf(type) ?? {})
  for (const fields = new Fields(bytes, 0, bytes.length); fields.next();) {
    const [name, [, inner = ''] = []] = specs.find(([, [at]]) => at === fields.number) ?? []
    const content = bytes.subarray(fields.start, fields.end)
    const what = `a gRPC client cannot read ${type}.${name}`
    if (inner === 'string' || inner === 'name') ensure(isUtf8(content), `${what}: it is not UTF-8`)
    else if (type === 'time') {
      const limit = name === 'nanos' ? MAX_NANOS : MAX_SECONDS
      ensure(fields.value <= limit, `${what}: ${fields.value} is not a time`)
    } else if (specsOf(inner) !== undefined) checkLikeClient(inner, content)
  }
}
