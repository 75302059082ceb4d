/**
 * Turns a delivery into its response, in the thread that owns the socket. Invariant: the bytes
 * equal those of `copyMessages` on the broker thread, or nothing is written.
 */
import type { MessagePacker } from '@ringledger/hot-path'
import type { Outbox } from '@ringledger/network'
import { FRAME_HEADER_AT, OWN_VERSION, writeDecimal } from '@ringledger/protocol'
import { DeliveryFrame } from './delivery.ts'

const { MESSAGES_AT, RECORD_BYTES } = DeliveryFrame
/** What precedes each number of the `PullHeader` and then the opaque, and what follows that. */
const TEXTS: readonly Buffer[] = [
  '{"code":0,"extFields":{"suggestWhichBrokerId":"',
  '","nextBeginOffset":"',
  '","minOffset":"',
  '","maxOffset":"',
  '","topicSysFlag":"',
  '","groupSysFlag":"',
  '"},"flag":1,"language":"JAVA","opaque":',
  `,"remark":"FOUND","serializeTypeCurrentRPC":"JSON","version":${OWN_VERSION}}`,
].map((text) => Buffer.from(text))
const HEADER_NUMBERS = 6
const MAX_HEADER_BYTES = 512

/**
 * Returns the size of the response; 0 if the entries were overwritten or are corrupt. `frames` and
 * `view` cover the same memory.
 */
export function writeDeliveryResponse(
  { bytes: frames, view }: { readonly bytes: Buffer; readonly view: DataView },
  start: number,
  packer: MessagePacker,
  outbox: Pick<Outbox, 'bytes' | 'claim' | 'commit'>,
): number {
  packer.begin()
  let at = start + MESSAGES_AT
  const piecesAt = at + view.getFloat64(start + DeliveryFrame.MESSAGE_COUNT_AT, true) * RECORD_BYTES
  for (; at < piecesAt; at += RECORD_BYTES) {
    const sizeBytes = view.getFloat64(at + 16, true)
    packer.expect(view.getFloat64(at, true), view.getFloat64(at + 8, true), sizeBytes)
  }
  const topicAt = at + view.getFloat64(start + DeliveryFrame.PIECE_COUNT_AT, true) * RECORD_BYTES
  for (; at < topicAt; at += RECORD_BYTES) {
    const source = view.getFloat64(at, true)
    packer.add(source, view.getFloat64(at + 8, true), view.getFloat64(at + 16, true))
  }
  const queueId = view.getFloat64(start + DeliveryFrame.QUEUE_ID_AT, true)
  const topicEnd = topicAt + view.getFloat64(start + DeliveryFrame.TOPIC_BYTES_AT, true)
  if (!packer.pack(queueId, frames, topicAt | 0, topicEnd | 0)) return 0

  const offset = outbox.claim(FRAME_HEADER_AT + MAX_HEADER_BYTES + packer.sizeBytes)
  const { bytes } = outbox
  const bodyAt = writeHeader(bytes, offset + FRAME_HEADER_AT, view, start)
  packer.copyTo(bytes, bodyAt)
  const sizeBytes = bodyAt + packer.sizeBytes - offset
  bytes.writeInt32BE(sizeBytes - 4, offset)
  bytes.writeInt32BE(bodyAt - offset - FRAME_HEADER_AT, offset + 4)
  outbox.commit(sizeBytes)
  return sizeBytes
}

/** Returns where it ends. */
function writeHeader(target: Buffer, offset: number, view: DataView, start: number): number {
  let at = offset
  for (let number = 0; number <= HEADER_NUMBERS; number++) {
    const text = TEXTS[number] as Buffer
    target.set(text, at)
    at += text.length
    const isOpaque = number === HEADER_NUMBERS
    const valueAt = isOpaque ? DeliveryFrame.OPAQUE_AT : DeliveryFrame.HEADER_AT + 8 * number
    at += writeDecimal(target, at, view.getFloat64(start + valueAt, true))
  }
  const tail = TEXTS[HEADER_NUMBERS + 1] as Buffer
  target.set(tail, at)
  return at + tail.length
}
