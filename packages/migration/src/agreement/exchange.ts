/**
 * Requests and responses between replicas about their old commit logs. Invariant: every request
 * completes, either with its response or with an error when the connection is lost.
 */
import { LedgerError } from '@ringledger/base'
import type { ForeignMessage } from '@ringledger/engine/internal'
import type { PeerPiece } from '@ringledger/network'
import type { LegacyLogCopy } from './copy.ts'
import {
  type CopyRequest,
  type CopyRequestKind,
  type CopyResponse,
  isCopyRequest,
  isCopyResponse,
} from './copy-messages.ts'

export type SendCopyMessage = (
  to: string,
  message: ForeignMessage,
  pieces: readonly PeerPiece[],
) => boolean

interface Waiting {
  readonly to: string
  readonly resolve: (bytes: Buffer) => void
  readonly reject: (error: Error) => void
}

/** The maximum number of in-flight requests per peer; further ones are rejected. */
const MAX_IN_FLIGHT = 8

export class LegacyLogExchange {
  readonly #copy: LegacyLogCopy
  readonly #selfId: string
  readonly #send: SendCopyMessage
  readonly #waiting = new Map<number, Waiting>()
  /** The responses that are being prepared, by peer. */
  readonly #inFlight = new Map<string, Set<Promise<void>>>()
  #nextId = 1

  constructor(selfId: string, copy: LegacyLogCopy, send: SendCopyMessage) {
    this.#selfId = selfId
    this.#copy = copy
    this.#send = send
  }

  /** Rejects if the peer is not connected, disconnects or rejects the request. */
  ask(
    to: string,
    question: CopyRequestKind,
    fields: { position?: number; sizeBytes?: number; digestAt?: readonly number[] } = {},
  ): Promise<Buffer> {
    const id = this.#nextId++
    const message: CopyRequest = {
      type: 'oldLogAsk',
      from: this.#selfId,
      to,
      term: 0,
      id,
      question,
      position: fields.position ?? 0,
      sizeBytes: fields.sizeBytes ?? 0,
      digestAt: fields.digestAt ?? [],
    }
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, { to, resolve, reject })
      if (this.#send(to, message, [])) return
      this.#waiting.delete(id)
      reject(new LedgerError('CLOSED', `${to} is not connected`))
    })
  }

  onMessage(
    from: string,
    message: ForeignMessage,
    payload: Buffer,
    start: number,
    end: number,
  ): void {
    if (isCopyRequest(message)) this.#accept(from, message)
    else if (isCopyResponse(message)) this.#settle(from, message, payload, start, end)
  }

  /** Resolves when the responses to all requests received so far have been passed to `send`. */
  async whenResponded(): Promise<void> {
    await Promise.all(this.#inFlight.values().flatMap((responses) => responses.values()))
  }

  onDisconnected(id: string): void {
    for (const [number, { to, reject }] of this.#waiting) {
      if (to !== id) continue
      this.#waiting.delete(number)
      reject(new LedgerError('CLOSED', `${id} disconnected`))
    }
  }

  #settle(
    from: string,
    { id, refusal }: CopyResponse,
    payload: Buffer,
    start: number,
    end: number,
  ): void {
    const waiting = this.#waiting.get(id)
    if (waiting === undefined || waiting.to !== from) return
    this.#waiting.delete(id)
    if (refusal === '') waiting.resolve(Buffer.from(payload.subarray(start, end)))
    else waiting.reject(new LedgerError('BAD_REQUEST', `${from}: ${refusal}`))
  }

  #accept(from: string, ask: CopyRequest): void {
    const responses = this.#inFlight.getOrInsertComputed(from, () => new Set())
    if (responses.size >= MAX_IN_FLIGHT) {
      this.#reply(from, ask.id, 'too many questions at once', Buffer.alloc(0))
      return
    }
    const response = this.#respond(from, ask).finally(() => responses.delete(response))
    responses.add(response)
  }

  async #respond(from: string, ask: CopyRequest): Promise<void> {
    try {
      this.#reply(from, ask.id, '', await this.#copy.respond(ask))
    } catch (error) {
      this.#reply(from, ask.id, (error as Error).message, Buffer.alloc(0))
    }
  }

  #reply(to: string, id: number, refusal: string, bytes: Buffer): void {
    const message: CopyResponse = {
      type: 'oldLogAnswer',
      from: this.#selfId,
      to,
      term: 0,
      id,
      refusal,
    }
    const piece = { buffer: bytes, offset: 0, sizeBytes: bytes.length, position: 0, pinned: false }
    this.#send(to, message, bytes.length === 0 ? [] : [piece])
  }
}
