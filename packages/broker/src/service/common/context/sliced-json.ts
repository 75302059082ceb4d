/**
 * Builds the JSON body of a response in steps, one element of each large collection at a time.
 * Invariant: the text equals that of `jsonBody` for the same values.
 */
import { MAX_FRAME_BYTES, ResponseCode, stringifyJson } from '@ringledger/protocol'
import { RequestError, type Response } from './request.ts'
import type { Steps } from './sliced-requests.ts'

const CHUNK_CHARACTERS = 32 * 1024

/** A collection whose elements are computed while it is written. They may be `Lazy` themselves. */
export class Lazy {
  readonly kind: 'array' | 'object'
  /** `undefined` is left out, but ends a step, so a filter yields it for what it skips. */
  readonly elements: Iterable<unknown>

  private constructor(kind: 'array' | 'object', elements: Iterable<unknown>) {
    this.kind = kind
    this.elements = elements
  }

  static array<Item>(items: Iterable<Item>, element: (item: Item) => unknown = same): Lazy {
    return new Lazy('array', Iterator.from(items).map(element))
  }

  /** A key that is an object is written in the form of fastjson, with its fields as given. */
  static object<Item>(items: Iterable<Item>, member: (item: Item) => Member | undefined): Lazy {
    return new Lazy('object', Iterator.from(items).map(member))
  }

  /** An object with fixed members. A function is called when its member is written. */
  static of(members: Readonly<Record<string, unknown>>): Lazy {
    return Lazy.object(Object.entries(members), ([name, value]) => [
      name,
      typeof value === 'function' ? value() : value,
    ])
  }
}

type Member = readonly [key: string | object, value: unknown]

function same(item: unknown): unknown {
  return item
}

/** A successful response with `members` as its body; see `Lazy.of`. */
export function* jsonResponse(members: Readonly<Record<string, unknown>>): Steps<Response> {
  const writer = new BodyWriter()
  yield* writer.write(Lazy.of(members))
  return { code: ResponseCode.SUCCESS, body: yield* writer.finish() }
}

class BodyWriter {
  readonly #chunks: Buffer[] = []
  #sizeBytes = 0
  #text = '';

  *write({ kind, elements }: Lazy): Steps {
    let separator = ''
    this.#text += kind === 'array' ? '[' : '{'
    for (const element of elements) {
      const [key, value] = kind === 'array' ? [undefined, element] : ((element ?? []) as Member)
      if (value !== undefined) {
        this.#text += key === undefined ? separator : `${separator}${stringifyJson(key)}:`
        separator = ','
        if (value instanceof Lazy) yield* this.write(value)
        else this.#text += stringifyJson(value)
        if (this.#text.length >= CHUNK_CHARACTERS) this.#encode()
      }
      yield
    }
    this.#text += kind === 'array' ? ']' : '}'
  }

  *finish(): Steps<Buffer> {
    this.#encode()
    const body = Buffer.allocUnsafe(this.#sizeBytes)
    let at = 0
    for (const chunk of this.#chunks) {
      at += chunk.copy(body, at)
      yield
    }
    return body
  }

  #encode(): void {
    const chunk = Buffer.from(this.#text)
    this.#text = ''
    this.#chunks.push(chunk)
    this.#sizeBytes += chunk.length
    if (this.#sizeBytes > MAX_FRAME_BYTES) {
      const reason = `the response is larger than a frame of ${MAX_FRAME_BYTES} bytes`
      throw new RequestError(ResponseCode.SYSTEM_ERROR, reason)
    }
  }
}
