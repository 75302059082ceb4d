/** Pages through one broker's messages with a key or a tag, newest first, in bounded work. */
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { type MessageFacts, readMessages } from './messages.ts'

/** The most that a broker returns for one query. */
export const QUERY_LIMIT = 64
/** A broker searches a topic's history for up to 15 s. */
const QUERY_TIMEOUT_MS = 18_000
/** By tag, a broker examines 200,000 messages for each request. */
const MAX_SPARSE_REQUESTS = 50

export type QueryFields = Record<string, string | number | bigint | boolean | undefined>

export class QueryPages {
  /** `cut`: older matches may exist. `unpaged`: the broker is Apache's, or older than 0.8.0. */
  rest: 'more' | 'none' | 'cut' | 'unpaged' = 'more'
  /** All messages that were stored later have been searched. */
  searchedToMs: number = Number.MAX_SAFE_INTEGER
  /** Why matches may be missing from the pages. */
  readonly remarks: Set<string> = new Set()
  readonly #admin: Admin
  readonly #address: string
  readonly #fields: QueryFields
  #belowOffset = Number.MAX_SAFE_INTEGER
  #sparseCount = 0

  constructor(admin: Admin, address: string, fields: QueryFields) {
    this.#admin = admin
    this.#address = address
    this.#fields = fields
  }

  /** Call it only while `rest` is `more`. The result may be empty. */
  async next(): Promise<MessageFacts[]> {
    // A unique key names one message, so no second request looks for others.
    const isPaged = this.#fields._UNIQUE_KEY_QUERY !== true
    const { code, ext, body, remark } = await this.#admin.invokeBroker(this.#address, {
      code: RequestCode.QUERY_MESSAGE,
      ext: { ...this.#fields, ...(isPaged && { belowOffset: this.#belowOffset }) },
      accept: [ResponseCode.QUERY_NOT_FOUND],
      timeoutMs: QUERY_TIMEOUT_MS,
    })
    const messages = code === ResponseCode.SUCCESS ? readMessages(body) : []
    if (code === ResponseCode.SUCCESS && remark) this.remarks.add(`${this.#address}: ${remark}`)
    const searchedToMs = Number(ext.searchedToTimestamp ?? messages.at(-1)?.storeTimestamp)
    if (searchedToMs < this.searchedToMs) this.searchedToMs = searchedToMs
    if (messages.length < QUERY_LIMIT) this.#sparseCount += 1
    this.#belowOffset = Number(ext.nextBelowOffset)
    if (ext.nextBelowOffset === undefined) this.rest = 'unpaged'
    else if (ext.isCut === 'true') this.rest = 'cut'
    else if (!(this.#belowOffset > 0)) this.rest = 'none'
    else if (this.#sparseCount >= MAX_SPARSE_REQUESTS) this.rest = 'cut'
    return messages
  }
}
