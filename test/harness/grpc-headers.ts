/**
 * The request headers of RocketMQ's Java gRPC client, compressed as its Netty does it: without
 * Huffman codes, and with every header added to HPACK's dynamic table. Each call has a new request
 * id and timeout, so these keep evicting the constant headers, which the server must then decode
 * again. Invariant: the blocks are sent in the order in which they were made.
 */
import { createHmac, randomUUID } from 'node:crypto'
import type { Credentials } from '@ringledger/protocol'

const SERVICE = '/apache.rocketmq.v2.MessagingService/'
const TABLE_BYTES = 4_096
const ENTRY_OVERHEAD_BYTES = 32
const LAST_STATIC_INDEX = 61
const STATIC_NAMES: Readonly<Record<string, number>> = {
  ':authority': 1,
  ':path': 4,
  authorization: 23,
  'content-type': 31,
  'user-agent': 58,
}
/** POST and http, in the static table. */
const METHOD_AND_SCHEME = '\x83\x86'
const TIMEOUT_US = 50_000_000
/** The timeout is what remains of a deadline, so it differs by some microseconds. */
const TIMEOUT_VARIANTS = 500

/** A header's newest entry in the dynamic table. */
interface Entry {
  value: string
  /** How many entries, and how many bytes, were added before it. */
  number: number
  startBytes: number
}

export class JavaHeaders {
  readonly #clientId: string
  readonly #credentials: Credentials | undefined
  readonly #entries = new Map<string, Entry>()
  #added = 0
  #addedBytes = 0
  #calls = 0
  #second = 0
  #dateTime = ''
  #authorization = ''

  constructor(clientId: string, credentials: Credentials | undefined) {
    this.#clientId = clientId
    this.#credentials = credentials
  }

  /** The header block of the next call, with one character for each byte. */
  next(method: string, nowMs: number): string {
    this.#sign(Math.floor(nowMs / 1000))
    return (
      this.#field(':authority', 'load') +
      this.#field(':path', SERVICE + method, method) +
      METHOD_AND_SCHEME +
      this.#field('content-type', 'application/grpc') +
      this.#field('te', 'trailers') +
      this.#field('user-agent', 'grpc-java-netty/1.50.0') +
      this.#field('x-mq-language', 'JAVA') +
      this.#field('x-mq-protocol', 'v2') +
      this.#field('x-mq-client-version', '5.0.8') +
      this.#field('x-mq-date-time', this.#dateTime) +
      this.#field('x-mq-request-id', randomUUID()) +
      this.#field('x-mq-client-id', this.#clientId) +
      this.#field('x-mq-namespace', '') +
      (this.#authorization && this.#field('authorization', this.#authorization)) +
      this.#field('grpc-accept-encoding', 'gzip') +
      this.#field('grpc-timeout', `${TIMEOUT_US - (this.#calls++ % TIMEOUT_VARIANTS)}u`)
    )
  }

  /** A signature covers only the time, in whole seconds. */
  #sign(second: number): void {
    if (second === this.#second) return
    this.#second = second
    this.#dateTime = new Date(second * 1000).toISOString().replace(/[-:]|\.000/g, '')
    if (this.#credentials === undefined) return
    const { accessKey, secretKey } = this.#credentials
    const digest = createHmac('sha1', secretKey).update(this.#dateTime).digest('hex')
    const fields = `Credential=${accessKey}, SignedHeaders=x-mq-date-time`
    this.#authorization = `MQv2-HMAC-SHA1 ${fields}, Signature=${digest.toUpperCase()}`
  }

  /** `key` tells apart the values of a name that take turns. */
  #field(name: string, value: string, key: string = name): string {
    const entry = this.#entries.get(key)
    const isKept = entry !== undefined && this.#addedBytes - entry.startBytes <= TABLE_BYTES
    const index = isKept ? LAST_STATIC_INDEX + this.#added - entry.number : 0
    if (isKept && entry.value === value) return integer(0x80, 0x7f, index)
    this.#entries.set(key, { value, number: this.#added++, startBytes: this.#addedBytes })
    this.#addedBytes += ENTRY_OVERHEAD_BYTES + name.length + value.length
    const nameIndex = STATIC_NAMES[name] ?? index
    return integer(0x40, 0x3f, nameIndex) + (nameIndex === 0 ? literal(name) : '') + literal(value)
  }
}

function literal(text: string): string {
  return integer(0, 0x7f, text.length) + text
}

/** RFC 7541, section 5.1. `most` has the bits of the first byte that belong to the number. */
function integer(flags: number, most: number, value: number): string {
  if (value < most) return String.fromCharCode(flags | value)
  let text = String.fromCharCode(flags | most)
  let rest = value - most
  for (; rest >= 0x80; rest >>= 7) text += String.fromCharCode(0x80 | (rest & 0x7f))
  return text + String.fromCharCode(rest)
}
