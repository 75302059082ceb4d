/**
 * One HTTP request, from its bytes to its response. Invariant: with authentication, nothing of a
 * request is parsed or executed before its signature is verified.
 */
import { randomUUID } from 'node:crypto'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { TLSSocket } from 'node:tls'
import type { Guard } from '@ringledger/base'
import { systemClock } from '@ringledger/base'
import type { Caller, Services } from './actions/context.ts'
import * as tasks from './actions/move-tasks.ts'
import * as changes from './actions/queue-changes.ts'
import * as queries from './actions/queue-queries.ts'
import * as receipts from './actions/receipts.ts'
import { receiveMessage } from './actions/receives.ts'
import { sendMessage, sendMessageBatch } from './actions/sends.ts'
import type { User } from './cluster/broker-group.ts'
import type { Claim, Memory } from './memory.ts'
import { SqsError } from './wire/errors.ts'
import { errorJson, readJson } from './wire/json.ts'
import { errorXml, readForm, resultXml } from './wire/query.ts'
import { type Action, type Requests, readAction, readRequest } from './wire/requests.ts'
import { readSignature, verifySignature } from './wire/signature.ts'

export interface ExchangeContext {
  readonly services: Services
  readonly memory: Memory
  readonly guard: Guard
  readonly publicUrl: string | undefined
  /** A stop has begun, so clients should take their next request elsewhere. */
  isLeaving: boolean
  /** `code`: OK, or the type of the error. */
  count(action: string, code: string): void
}

type Handler<Name extends Action> = (
  request: Requests[Name],
  caller: Caller,
  services: Services,
) => Promise<object | undefined>

const HANDLERS: { readonly [Name in Action]: Handler<Name> } = {
  CancelMessageMoveTask: tasks.cancelMessageMoveTask,
  ChangeMessageVisibility: receipts.changeMessageVisibility,
  ChangeMessageVisibilityBatch: receipts.changeMessageVisibilityBatch,
  CreateQueue: changes.createQueue,
  DeleteMessage: receipts.deleteMessage,
  DeleteMessageBatch: receipts.deleteMessageBatch,
  DeleteQueue: changes.deleteQueue,
  GetQueueAttributes: queries.getQueueAttributes,
  GetQueueUrl: queries.getQueueUrl,
  ListDeadLetterSourceQueues: queries.listDeadLetterSourceQueues,
  ListMessageMoveTasks: tasks.listMessageMoveTasks,
  ListQueues: queries.listQueues,
  ListQueueTags: queries.listQueueTags,
  PurgeQueue: changes.purgeQueue,
  ReceiveMessage: receiveMessage,
  SendMessage: sendMessage,
  SendMessageBatch: sendMessageBatch,
  SetQueueAttributes: changes.setQueueAttributes,
  StartMessageMoveTask: tasks.startMessageMoveTask,
  TagQueue: changes.tagQueue,
  UntagQueue: changes.untagQueue,
}

const MAX_BODY_BYTES = 4 * 1_024 * 1_024
/** The objects of a request, without its body. */
const REQUEST_BYTES = 8 * 1_024
/** What a long poll takes beyond that, mostly for its call to a broker. */
const WAIT_BYTES = 52 * 1_024
/** A body is held as bytes, as text, and as a call to a broker. */
const BODY_COPIES = 3
const TARGET_PREFIX = 'AmazonSQS.'
const HOST = /^[\w.:[\]-]{1,300}$/
const TRACE_HEADER = /^[ -~]{1,256}$/

export class Exchange implements Claim {
  bytes = 0
  transferMs: number | undefined
  readonly #request: IncomingMessage
  readonly #response: ServerResponse
  readonly #context: ExchangeContext
  readonly #id = randomUUID()
  readonly #target: string | undefined
  #action = 'none'
  #caller: Caller | undefined
  #isClosed = false
  /** Set while the body is being read. */
  #dropBody: ((error: SqsError) => void) | undefined

  constructor(request: IncomingMessage, response: ServerResponse, context: ExchangeContext) {
    this.#request = request
    this.#response = response
    this.#context = context
    this.#target = request.headers['x-amz-target'] as string | undefined
  }

  evict(): void {
    if (this.#dropBody === undefined) this.#request.socket.destroy()
    else this.#dropBody(noMemory())
  }

  /** Resolves when the response is sent or the client has left. */
  async run(): Promise<void> {
    const { socket } = this.#request
    const closed = Promise.withResolvers<void>()
    const onClose = (): void => {
      this.#isClosed = true
      closed.resolve()
      if (this.#caller === undefined || this.#response.writableEnded) return
      this.#caller.isGone = true
      this.#caller.onGone?.()
    }
    // A pipelined response that has not had its turn learns nothing of its connection.
    const isQueued = this.#response.socket === null
    if (isQueued) socket.setMaxListeners(0).once('close', onClose)
    this.#response.once('close', onClose)
    try {
      await this.#serve().catch((error) => this.#fail(error))
      this.transferMs = systemClock.monotonicMs()
      await closed.promise
    } finally {
      if (isQueued) socket.off('close', onClose)
      this.#context.memory.release(this)
    }
  }

  async #serve(): Promise<void> {
    const { services, memory } = this.#context
    const { method = '', url = '', headers } = this.#request
    const at = url.includes('?') ? url.indexOf('?') : url.length
    const [path, queryString] = [url.slice(0, at), url.slice(at + 1)]
    const needsSignature = services.cluster.needsSignature
    this.#checkSender(needsSignature)
    const signature = needsSignature ? readSignature(headers, Date.now()) : undefined
    if (!memory.take(this, REQUEST_BYTES)) throw noMemory()
    if (needsSignature) memory.unverified.add(this)
    const body = await this.#readBody().finally(() => {
      memory.unverified.delete(this)
      this.#dropBody = undefined
    })
    let user: User
    if (signature !== undefined) {
      const { accessKey } = signature
      const secretKey = await services.access.secretOf(accessKey)
      verifySignature(signature, { method, path, queryString, headers, body }, secretKey)
      user = { accessKey, secretKey: secretKey as string }
    }
    const target = this.#target
    const fields = target === undefined ? readForm(queryString, body) : readJson(body)
    const name = target?.startsWith(TARGET_PREFIX) ? target.slice(TARGET_PREFIX.length) : target
    const action = readAction(name ?? fields.Action)
    this.#action = action
    this.#caller = this.#callerOf(user)
    const handler = HANDLERS[action] as Handler<Action>
    const result = await handler(readRequest(action, fields, path), this.#caller, services)
    const text =
      target === undefined ? resultXml(action, result, this.#id) : JSON.stringify(result ?? {})
    const { onUnsent } = this.#caller
    if (onUnsent === undefined) memory.force(this, text.length)
    else if (this.#isClosed || !memory.takeForResponse(this, BODY_COPIES * text.length)) {
      onUnsent()
      throw noMemory()
    }
    this.#send(200, 'OK', text)
  }

  /** Any web page can make a browser post a form, or get a URL, in the browser's network. */
  #checkSender(isSigned: boolean): void {
    const { method, headers } = this.#request
    if (headers.origin !== undefined) {
      throw new SqsError(
        'AccessDenied',
        'requests of web pages (with an Origin header) are rejected',
      )
    }
    if (method === 'POST' || (method === 'GET' && isSigned)) return
    throw new SqsError('UnsupportedOperation', 'use POST; GET works only with authentication')
  }

  #readBody(): Promise<Buffer> {
    const request = this.#request
    const tooLarge = (): SqsError =>
      new SqsError('RequestEntityTooLarge', `a request has at most ${MAX_BODY_BYTES} bytes`)
    if (Number(request.headers['content-length']) > MAX_BODY_BYTES) throw tooLarge()
    this.transferMs = systemClock.monotonicMs()
    return new Promise((resolve, reject) => {
      const chunks: Buffer[] = []
      let sizeBytes = 0
      const onData = (chunk: Buffer): void => {
        sizeBytes += chunk.length
        // A client chooses the number of chunks, and each is an object.
        const cost = BODY_COPIES * chunk.length + 256
        if (sizeBytes <= MAX_BODY_BYTES && this.#context.memory.take(this, cost)) chunks.push(chunk)
        else this.#dropBody?.(sizeBytes > MAX_BODY_BYTES ? tooLarge() : noMemory())
      }
      this.#dropBody = (error) => {
        // The rest is read and dropped, so that the client gets as far as the error.
        request.off('data', onData).resume()
        chunks.length = 0
        this.#context.memory.release(this)
        reject(error)
      }
      request.on('data', onData).on('end', () => {
        this.transferMs = undefined
        resolve(chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks.splice(0)))
      })
      request.on('error', () =>
        reject(new SqsError('SerializationException', 'the body is cut off')),
      )
    })
  }

  #callerOf(user: User): Caller {
    const { headers, socket } = this.#request
    const { publicUrl } = this.#context
    const { host = '', 'x-amzn-trace-id': trace = '' } = headers
    if (publicUrl === undefined && !HOST.test(host)) {
      throw new SqsError('InvalidAddress', 'the Host header is missing or invalid')
    }
    const isSecure = (socket as TLSSocket).encrypted || headers['x-forwarded-proto'] === 'https'
    return {
      user,
      baseUrl: publicUrl ?? `${isSecure ? 'https' : 'http'}://${host}`,
      traceHeader: TRACE_HEADER.test(trace as string) ? (trace as string) : undefined,
      reserveWait: () => this.#context.memory.takeForWait(this, WAIT_BYTES),
      isGone: this.#isClosed,
    }
  }

  #fail(cause: unknown): void {
    if (!(cause instanceof SqsError)) {
      const fields = { protocol: 'sqs', requestId: this.#id }
      this.#context.guard.contain(cause, `the SQS action ${this.#action}`, fields)
    }
    const error =
      cause instanceof SqsError ? cause : new SqsError('InternalFailure', "see the gateway's log")
    this.#response.setHeader('x-amzn-query-error', `${error.queryCode};${error.fault}`)
    const text = this.#target === undefined ? errorXml(error, this.#id) : errorJson(error)
    this.#send(error.status, error.type, text)
  }

  #send(status: number, code: string, text: string): void {
    this.#context.count(this.#action, this.#isClosed ? 'ClientLeft' : code)
    if (this.#isClosed) return
    if (this.#context.isLeaving) this.#response.setHeader('connection', 'close')
    this.#response.writeHead(status, {
      'content-type': this.#target === undefined ? 'text/xml' : 'application/x-amz-json-1.0',
      'content-length': Buffer.byteLength(text),
      'x-amzn-RequestId': this.#id,
    })
    this.#response.end(text)
  }
}

function noMemory(): SqsError {
  return new SqsError(
    'RequestThrottled',
    "the gateway's memory for requests is full (--max-memory)",
  )
}
