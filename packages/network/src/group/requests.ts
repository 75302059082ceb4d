/** Decodes remoting frames, for code that moves a client between two requests. */
import {
  decodeCommand,
  encodeCommand,
  frameHeaderBytes,
  type RemotingCommand,
} from '@ringledger/protocol'

/** JSON's escapes make a header at most seven times as long, and 1 MiB fits. */
const ALWAYS_FITTING_BYTES = 128 * 1024
const LONGEST_NUMBER = -(2 ** 31)

/** Whether the frame can be encoded again with another opaque and flag. */
export function isEncodable(command: RemotingCommand, frame: Buffer): boolean {
  if (frameHeaderBytes(frame, 0) <= ALWAYS_FITTING_BYTES) return true
  try {
    encodeCommand({ ...command, opaque: LONGEST_NUMBER, flag: LONGEST_NUMBER, body: undefined })
    return true
  } catch {
    return false
  }
}

/** Undefined for a malformed frame. */
export function decoded(frame: Buffer): RemotingCommand | undefined {
  try {
    return decodeCommand(frame)
  } catch {
    return undefined
  }
}
