/** Claims to be a replica, and corrects its HELLO from what the replica says about itself. */
import type { Socket } from 'node:net'
import { PeerBatch } from '../../../packages/network/src/peer-batch.ts'
import { decodePacked, encodePacked } from '../../../packages/network/src/peer-codec.ts'
import {
  AT_BODY_BYTES,
  PeerFrameType,
  peerFrameLength,
} from '../../../packages/network/src/peer-frame.ts'
import { FEATURE_FIELDS, PEER_PROTOCOL_VERSION } from '../../../packages/network/src/peer-hello.ts'

type Fields = Record<string, unknown>

/** Any other reason shows that a luckier stranger would get in, such as one with a free id. */
const LACKS_CREDENTIALS = /secret|TLS/
const GUESS = { group: 'broker-a', selfId: 'n0', segmentBytes: 2 ** 30, maxEntryBytes: 2 ** 22 }

/** `note` gets what the replica has granted, which is undefined for a rejection. */
export async function greet(
  dial: () => Socket,
  note: (served: string | undefined, text: string) => void,
): Promise<void> {
  const first = await exchange(dial(), helloFor(GUESS))
  if (first === undefined) return
  const reply = (await exchange(dial(), helloFor({ ...GUESS, ...first }))) ?? first
  const isRejected = LACKS_CREDENTIALS.test(String(reply.refusal))
  note(isRejected ? undefined : `HELLO (${reply.refusal ?? 'accepted'})`, JSON.stringify(reply))
}

function helloFor({ group, selfId, segmentBytes, maxEntryBytes, witnesses = [] }: Fields): Fields {
  return {
    ...{ version: PEER_PROTOCOL_VERSION, ...FEATURE_FIELDS },
    ...{ group, segmentBytes, maxEntryBytes, witnesses },
    ...{ targetId: selfId, selfId: selfId === 'n0' ? 'n1' : 'n0' },
  }
}

/** Resolves with the first frame of the response; undefined if there is none. */
function exchange(socket: Socket, hello: Fields): Promise<Fields | undefined> {
  const batch = new PeerBatch()
  encodePacked(batch, PeerFrameType.hello, hello, 0)
  socket.write(batch.head.subarray(0, peerFrameLength(batch.head, 0, batch.head.length)))
  let bytes = Buffer.alloc(0)
  return new Promise((resolve) => {
    socket.once('close', () => resolve(undefined))
    socket.on('data', (more: Buffer) => {
      bytes = Buffer.concat([bytes, more])
      const frameBytes = peerFrameLength(bytes, 0, bytes.length)
      if (frameBytes <= 0 || frameBytes > bytes.length) return
      resolve(decodePacked(bytes, 0, bytes.readUInt32LE(AT_BODY_BYTES)) as Fields)
      socket.destroy()
    })
  })
}
