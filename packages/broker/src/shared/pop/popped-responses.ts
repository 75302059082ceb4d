/**
 * Turns the delivery of a pop into its response, in the thread that owns the socket. Invariant: the
 * client gets the same bytes as from the broker thread, or nothing is written.
 */

import type { MessagePacker } from '@ringledger/hot-path'
import type { Outbox } from '@ringledger/network'
import { msgTotalSize, publicNameOf, ResponseCode } from '@ringledger/protocol'
import { writeName } from '../delivery.ts'
import type { ReceivedMessages } from '../grpc/call-header.ts'
import {
  attemptOf,
  encodeReceive,
  handleOf,
  type MessageToEncode,
} from '../grpc/receive-response.ts'
import { decompressed, needsDecompression } from '../grpc/stored-messages.ts'
import { writeToOutbox } from '../response-frames.ts'
import { handleStartOf, isCopied, popHeader, sizeOfMessages } from './popped.ts'
import { Consumer, type LocatedMessages, type PoppedFrame } from './popped-frames.ts'

export interface PoppedSink {
  readonly outbox: Pick<Outbox, 'bytes' | 'claim' | 'commit'>
  /** Of a gRPC connection. Any other has forwarded the call, and gets a remoting frame. */
  onReceived?(opaque: number, body: Buffer, renewed: ReceivedMessages | undefined): void
}

const KEPT_BYTES = 512 * 1_024
const topicName = Buffer.alloc(1_024)
/** For the messages of one response. Threads without pops never allocate it. */
let kept: Buffer | undefined

/**
 * Returns about the size of the response; 0 if an entry was overwritten or is corrupt, or a message
 * needs the broker thread. `allowedBytes`: the memory that the client may take for plain bodies.
 */
export function writePoppedResponse(
  popped: PoppedFrame,
  packer: MessagePacker,
  sink: PoppedSink,
  allowedBytes: number,
): number {
  const { recipient, queues } = popped
  let sizeBytes = 0
  for (const queue of queues) sizeBytes += sizeOfMessages(queue)
  kept ??= Buffer.allocUnsafeSlow(KEPT_BYTES)
  const bytes = sizeBytes <= KEPT_BYTES ? kept : Buffer.allocUnsafe(sizeBytes)
  let at = 0
  for (const queue of queues) {
    if (isCopied(queue)) queue.bytes.copy(bytes, at)
    else if (!copyVerified(queue, packer, bytes, at)) return 0
    at += sizeOfMessages(queue)
  }
  if (recipient.consumer === Consumer.REMOTING) {
    const header = popHeader(recipient, popped, queues)
    writeToOutbox(sink.outbox, recipient.opaque, header, bytes.subarray(0, sizeBytes))
    return sizeBytes
  }
  const messages = messagesOf(popped, bytes, Math.min(allowedBytes, recipient.maxPlainBytes))
  return messages === undefined ? 0 : writeReceived(popped, messages, sink)
}

function copyVerified(
  { topic, queueId, offsets, ranges = [], pieces }: LocatedMessages,
  packer: MessagePacker,
  target: Buffer,
  targetOffset: number,
): boolean {
  packer.begin()
  for (let at = 0; at < offsets.length; at++) {
    packer.expect(ranges[2 * at]!, offsets[at]!, ranges[2 * at + 1]!)
  }
  for (let at = 0; at < pieces.length; at += 3) {
    packer.add(pieces[at]!, pieces[at + 1]!, pieces[at + 2]!)
  }
  if (!packer.pack(queueId, topicName, 0, writeName(topicName, 0, topic))) return false
  packer.copyTo(target, targetOffset)
  return true
}

/**
 * Undefined: a message has used up its attempts, a body is corrupt, or the plain bodies exceed the
 * limit. The first such body ends the work, so the limit bounds that too.
 */
function messagesOf(
  popped: PoppedFrame,
  bytes: Buffer,
  maxPlainBytes: number,
): MessageToEncode[] | undefined {
  const { invisibleMs, brokerName, maxAttempts } = popped.recipient
  const messages: MessageToEncode[] = []
  let leftBytes = maxPlainBytes
  let start = 0
  for (const queue of popped.queues) {
    const handleStart = handleStartOf(queue, popped, invisibleMs, brokerName)
    for (let at = 0; at < queue.offsets.length; at++, start += msgTotalSize(bytes, start)) {
      const attempt = attemptOf(queue, at, bytes, start)
      if (attempt > maxAttempts) return undefined
      const body = decompressed(bytes, start, leftBytes)
      if (body === undefined && needsDecompression(bytes, start)) return undefined
      leftBytes -= body?.length ?? 0
      messages.push({ bytes, start, handleStart, offset: queue.offsets[at]!, attempt, body })
    }
  }
  return messages
}

function writeReceived(popped: PoppedFrame, messages: MessageToEncode[], sink: PoppedSink): number {
  const { consumer, opaque, topic, group, invisibleMs, language } = popped.recipient
  const head = { topic, invisibleMs, deliveredAtMs: popped.popTimeMs }
  const body = encodeReceive(head, messages, language)
  const renewed =
    consumer === Consumer.PUSH
      ? { group: publicNameOf(group), topic, handles: messages.map(handleOf).reverse() }
      : undefined
  if (sink.onReceived !== undefined) sink.onReceived(opaque, body, renewed)
  else {
    const fields = renewed && { ext: { renewed: JSON.stringify(renewed) } }
    writeToOutbox(sink.outbox, opaque, { code: ResponseCode.SUCCESS, ...fields }, body)
  }
  return body.length
}
