/**
 * The binary form in which the calls of one socket read go to the same replica's broker thread, and
 * in which their responses return. It never leaves the process. Invariant: a connection's records
 * are read in the order of writing, so its client's headers are passed only when they change.
 *
 * ```
 * call      0 int32 opaque
 *           4 int32 bytes of the client's message
 *           8 uint16 bytes of the client's headers as JSON; 0: those of the previous call
 *          10 uint16 bytes of the call's own header fields as JSON; 0: it has none
 *          12 uint8 index in `METHODS`
 *          13 the client's headers, the call's fields, the message
 * response  0 int32 bytes that follow, as in a remoting frame
 *           4 uint8 `RESPONSE_FORM`, where a remoting frame has the form of its header
 *           5 int32 opaque
 *           9 messages for the client, with their prefixes
 * ```
 */
import type { Language } from '@ringledger/protocol'
import type { CorePort } from '../core-port-api.ts'
import { type CallFields, headerOf, requestCodeOf } from './call-header.ts'
import { languageOf, versionOf } from './client-release.ts'

/** Calls that a client makes per message. For the others, remembering headers is not worthwhile. */
export const METHODS: readonly string[] = [
  'AckMessage',
  'ReceiveMessage',
  'ChangeInvisibleDuration',
  'EndTransaction',
  'SendMessage',
  'ForwardMessageToDeadLetterQueue',
  'RecallMessage',
]
/** Both threads keep a connection's last headers, so longer ones go into a remoting frame. */
export const MAX_HEADERS_LENGTH = 1_024
/** Beside a larger message, the cost of a remoting frame does not matter. */
export const MAX_MESSAGE_BYTES: number = 32 * 1_024
/** A record ends with the call that reaches this size. */
const FULL_BYTES = 16 * 1_024
/** For one more call, whose headers JSON may escape to six times their length. */
const SPARE_BYTES = MAX_MESSAGE_BYTES + 8 * MAX_HEADERS_LENGTH
const CALL_HEAD_BYTES = 13
const RESPONSE_FORM = 0xff
export const RESPONSE_HEAD_BYTES = 9

export class CallRecordWriter {
  readonly bytes: Buffer = Buffer.allocUnsafeSlow(FULL_BYTES + SPARE_BYTES)
  sizeBytes = 0
  readonly #view = new DataView(this.bytes.buffer)

  get isFull(): boolean {
    return this.sizeBytes >= FULL_BYTES
  }

  /** `client`: undefined if the connection's previous call had the same headers. */
  add(
    opaque: number,
    method: string,
    client: CallFields | undefined,
    fields: CallFields | undefined,
    message: Buffer,
  ): void {
    const view = this.#view
    const at = this.sizeBytes
    this.sizeBytes += CALL_HEAD_BYTES
    view.setInt32(at, opaque)
    view.setInt32(at + 4, message.length)
    view.setUint16(at + 8, this.#addJson(client))
    view.setUint16(at + 10, this.#addJson(fields))
    view.setUint8(at + 12, METHODS.indexOf(method))
    this.bytes.set(message, this.sizeBytes)
    this.sizeBytes += message.length
  }

  #addJson(fields: CallFields | undefined): number {
    if (fields === undefined) return 0
    const sizeBytes = this.bytes.write(JSON.stringify(fields), this.sizeBytes)
    this.sizeBytes += sizeBytes
    return sizeBytes
  }
}

/** What a remoting frame would have in its header, apart from the opaque. Calls share it. */
export interface CallCommand {
  readonly code: number
  readonly language: Language
  readonly version: number
  readonly flag: 0
  readonly ext: CallFields
}

/** `body` is a view of the record. */
export type OnCall = (command: CallCommand, opaque: number, body: Buffer) => void

/** Reads the records of one connection. */
export class CallRecordReader {
  #client: CallFields = {}
  /** By method, for the current headers. */
  #commands: (CallCommand | undefined)[] = []

  /** Returns the number of calls. */
  read(bytes: Buffer, start: number, end: number, onCall: OnCall): number {
    let count = 0
    for (let at = start; at < end; count++) {
      const clientAt = at + CALL_HEAD_BYTES
      const fieldsAt = clientAt + bytes.readUInt16BE(at + 8)
      const bodyAt = fieldsAt + bytes.readUInt16BE(at + 10)
      const next = bodyAt + bytes.readInt32BE(at + 4)
      if (fieldsAt > clientAt) {
        this.#client = JSON.parse(bytes.toString('utf8', clientAt, fieldsAt))
        this.#commands = []
      }
      const method = bytes[at + 12] as number
      let command = (this.#commands[method] ??= this.#commandOf(METHODS[method] as string))
      if (bodyAt > fieldsAt) {
        const fields: CallFields = JSON.parse(bytes.toString('utf8', fieldsAt, bodyAt))
        command = { ...command, ext: Object.assign(fields, command.ext) }
      }
      onCall(command, bytes.readInt32BE(at), bytes.subarray(bodyAt, next))
      at = next
    }
    return count
  }

  #commandOf(method: string): CallCommand {
    const client = this.#client
    return {
      code: requestCodeOf(method),
      language: languageOf(client.language),
      version: versionOf(client.clientVersion),
      flag: 0,
      ext: headerOf(method, client),
    }
  }
}

/** For a successful response without header fields. Any other is a remoting frame. */
export function writeCallResponse(
  port: Pick<CorePort, 'claimResponse' | 'commitResponse'>,
  connectionId: number,
  opaque: number,
  body: Buffer,
): void {
  const sizeBytes = RESPONSE_HEAD_BYTES + body.length
  const { bytes, view, offset } = port.claimResponse(connectionId, sizeBytes)
  view.setInt32(offset, sizeBytes - 4)
  view.setUint8(offset + 4, RESPONSE_FORM)
  view.setInt32(offset + 5, opaque)
  body.copy(bytes, offset + RESPONSE_HEAD_BYTES)
  port.commitResponse()
}

/** Undefined: the frame at `start` is a remoting frame. */
export function opaqueOfResponse(frames: Buffer, start: number): number | undefined {
  return frames[start + 4] === RESPONSE_FORM ? frames.readInt32BE(start + 5) : undefined
}
