/** The bodies that remoting producers compress: with zlib, zstd or LZ4, as `sysFlag` says. */
import zlib from 'node:zlib'
import { decompressLz4 } from './lz4.ts'
import { MessageSysFlag } from './sys-flag.ts'

/**
 * The body of a message that has the flag `COMPRESSED`, as its producer had it. Undefined: the body
 * is corrupt, of an unknown algorithm, or larger than `maxBytes`.
 */
export function decompressBody(
  body: Buffer,
  sysFlag: number,
  maxBytes: number,
): Buffer | undefined {
  const limit = { maxOutputLength: maxBytes }
  try {
    switch (sysFlag & MessageSysFlag.COMPRESSION_MASK) {
      case 0:
      case MessageSysFlag.COMPRESSION_ZLIB:
        return zlib.inflateSync(body, limit)
      case MessageSysFlag.COMPRESSION_ZSTD:
        return zlib.zstdDecompressSync(body, limit)
      case MessageSysFlag.COMPRESSION_LZ4:
        return decompressLz4(body, maxBytes)
      default:
        return undefined
    }
  } catch {
    return undefined
  }
}
