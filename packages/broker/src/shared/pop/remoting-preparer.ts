/**
 * Finds the prepared requests of remoting pops and acknowledgements in the socket's thread, and
 * verifies their signatures. Invariant: two requests have the same number only if their handler
 * would find no difference between them beyond their `PreparedCall`.
 */
import { readName } from '@ringledger/grpc'
import {
  AckHeader,
  FRAME_HEADER_AT,
  isText,
  RequestCode,
  scanAckHeader,
} from '@ringledger/protocol'
import { isHeaderSigned } from '../signatures/header-signature.ts'
import { SigningKey } from '../signatures/signing-key.ts'
import {
  type ConnectionSigner,
  MAX_PREPARED_REQUEST_BYTES,
  type PreparedCall,
  PreparedNumbers,
  preparedCall,
} from './prepared-calls.ts'

const POP_HEAD = `{"code":${RequestCode.POP_MESSAGE},"extFields":`
/** Printable ASCII without quotes and escapes. */
const FIELD = String.raw`"\w+":"[ !#-[\]-~]*"`
/** What follows `POP_HEAD`, as Java's client and RocketMQ's proxy write it. */
const POP = new RegExp(
  String.raw`^(\{${FIELD}(?:,${FIELD})*\},"flag":0,"language":"\w+"),"opaque":(0|[1-9]\d{0,8})` +
    String.raw`,"serializeTypeCurrentRPC":"JSON","version":(\d+)\}$`,
)
const BORN_TIME = /"bornTime":"(\d{1,15})"/
/** Only ordered pops use their attempt id. */
const VARYING = /"(?:bornTime":"\d{1,15}|(?:Signature|attemptId)":"[^"]{0,255})"/g

interface Signer extends ConnectionSigner {
  readonly key: SigningKey
}

export class RemotingPreparer {
  readonly #numbers = new PreparedNumbers()
  readonly #ack = new AckHeader()
  readonly #call = preparedCall()
  /** It has every open connection, so that no signer is kept for a closed one. */
  readonly #signers = new Map<number, Signer | undefined>()

  onConnected(connectionId: number): void {
    this.#signers.set(connectionId, undefined)
  }

  onClosed(connectionId: number): void {
    this.#signers.delete(connectionId)
    this.#numbers.onClosed()
  }

  setSigner(signer: ConnectionSigner): void {
    if (!this.#signers.has(signer.connectionId)) return
    this.#signers.set(signer.connectionId, { ...signer, key: new SigningKey(signer.secretKey) })
  }

  /** Undefined for other requests, and for unusual ones. Valid until the next call. */
  scan(connectionId: number, frame: Buffer, start: number, end: number): PreparedCall | undefined {
    const headerAt = start + FRAME_HEADER_AT
    const headerBytes = end - headerAt
    if (headerBytes <= POP_HEAD.length || headerBytes > MAX_PREPARED_REQUEST_BYTES) return undefined
    // This also rules out a binary header and a body.
    if (frame.readInt32BE(start + 4) !== headerBytes) return undefined
    const isScanned = this.#scanAck(frame, headerAt, end) || this.#scanPop(frame, headerAt, end)
    if (!isScanned) return undefined
    const signer = this.#signers.get(connectionId)
    const isSigned = signer && isHeaderSigned(frame, start, end, signer.username, signer.key)
    this.#call.signerId = isSigned ? signer.id : 0
    return this.#call
  }

  #scanAck(frame: Buffer, start: number, end: number): boolean {
    const header = this.#ack
    if (!scanAckHeader(frame, start, end - start, header)) return false
    const call = this.#call
    const group = readName(frame, header.group.start, header.group.end)
    const topic = readName(frame, header.topic.start, header.topic.end)
    call.number = this.#numbers.ofAck(group, topic, header.hasV2Mark ? '2' : '0')
    call.opaque = header.opaque
    call.queueId = header.queueId
    call.offset = header.offset
    call.startOffset = header.startOffset
    call.popTimeMs = header.popTimeMs
    call.reviveQueueId = header.reviveQueueId
    return true
  }

  #scanPop(frame: Buffer, start: number, end: number): boolean {
    const fieldsAt = start + POP_HEAD.length
    if (!isText(frame, start, fieldsAt, POP_HEAD)) return false
    const [, fields, opaque, version] = POP.exec(frame.toString('latin1', fieldsAt, end)) ?? []
    if (fields === undefined || fields.includes('"order":"true"')) return false
    const call = this.#call
    call.number = this.#numbers.of(fields.replace(VARYING, '') + version)
    call.opaque = Number(opaque)
    call.timeMs = Number(BORN_TIME.exec(fields)?.[1] ?? 0)
    return true
  }
}
