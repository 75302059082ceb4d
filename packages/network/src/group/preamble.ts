/**
 * The first bytes with which a follower forwards a client's connection to its leader: the client's
 * address, signed with the leader's key. Invariant: an address is believed only if the signature is
 * right, and only replicas get the key.
 *
 *   'RLF1' | u8 length | "address port followerId" | HMAC-SHA-256 of all that
 *
 * A live migration sends no id.
 */
import { createHmac, timingSafeEqual } from 'node:crypto'
import { isIP } from 'node:net'

/** As the length of a remoting frame this would be 1.3 GiB. */
const MAGIC = Buffer.from('RLF1')
const HEAD_BYTES = MAGIC.length + 1
const SIGNATURE_BYTES = 32
const MAX_TEXT_BYTES = 255

/** The leader's response. The follower reads nothing from the client before it has arrived. */
export const ACCEPTED: Buffer = Buffer.from([0x06])

export interface ClientAddress {
  readonly address: string
  readonly port: number
}

export interface Preamble {
  readonly sizeBytes: number
  readonly client: ClientAddress
  /** Empty if the sender names none. */
  readonly forwarderId: string
}

export function encodePreamble(
  { address, port }: ClientAddress,
  key: string,
  forwarderId = '',
): Buffer {
  const text = Buffer.from(`${address} ${port} ${forwarderId}`.trimEnd(), 'latin1').subarray(
    0,
    MAX_TEXT_BYTES,
  )
  const signed = Buffer.concat([MAGIC, Buffer.from([text.length]), text])
  return Buffer.concat([signed, signatureOf(signed, key)])
}

/** Reads the preamble at the start of `bytes`. `none`: the connection began without one. */
export function readPreamble(bytes: Buffer, key: string): Preamble | 'more' | 'none' | 'forged' {
  const known = Math.min(bytes.length, MAGIC.length)
  if (MAGIC.compare(bytes, 0, known, 0, known) !== 0) return 'none'
  if (bytes.length < HEAD_BYTES) return 'more'
  const signedBytes = HEAD_BYTES + bytes.readUInt8(MAGIC.length)
  const sizeBytes = signedBytes + SIGNATURE_BYTES
  if (bytes.length < sizeBytes) return 'more'
  const expected = signatureOf(bytes.subarray(0, signedBytes), key)
  if (!timingSafeEqual(expected, bytes.subarray(signedBytes, sizeBytes))) return 'forged'
  const [address = '', port = '', forwarderId = ''] = bytes
    .toString('latin1', HEAD_BYTES, signedBytes)
    .split(' ')
  if (isIP(address) === 0 || !/^\d{1,5}$/.test(port)) return 'forged'
  return { sizeBytes, client: { address, port: Number(port) }, forwarderId }
}

function signatureOf(bytes: Buffer, key: string): Buffer {
  return createHmac('sha256', key).update(bytes).digest()
}
