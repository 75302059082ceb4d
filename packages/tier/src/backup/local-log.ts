/**
 * Reads this replica's log files for the backup. Invariant: only durable, verified entries become
 * an object. A corrupt one is reported for repair, and is never skipped.
 */
import { LedgerError } from '@ringledger/base'
import { BLOCKS_AROUND_BYTES, type LogFileReader } from '@ringledger/io/readers'
import { ENTRY_HEADER_BYTES, entryChainCrc, entrySize } from '@ringledger/protocol'
import { storedMsOf } from './entry-time.ts'
import { crcOf, type LogObject } from './keys.ts'

/** Each interval ends with a smaller one, so that a busy log needs up to 32 PUTs per GiB. */
const OBJECT_BYTES: number = 64 * 1024 ** 2
/** Smaller objects are read through the page cache, into memory of their own. */
const LARGE_BYTES: number = 1024 ** 2
const BUFFER_BYTES: number = OBJECT_BYTES + BLOCKS_AROUND_BYTES
const WASM_PAGE_BYTES = 65_536

type WasmMemory = new (pages: { initial: number; maximum: number }) => { buffer: ArrayBuffer }

export interface LocalLog {
  readonly files: LogFileReader
  /** Below it lies a commit log from before a migration; 0 without one. */
  readonly raftFirstPosition: number
  durablePosition(): number
}

export interface Upload {
  readonly object: LogObject
  readonly bytes: Buffer
  /** The memory of `bytes`, if it can be used for another object after this one's upload. */
  readonly reusable: Buffer | undefined
}

/**
 * The next object from `from` on, which ends at `limit` or earlier. A large one takes a buffer from
 * `free`: the page faults of new memory would cost more than reading and verifying it.
 */
export async function readUpload(
  log: LocalLog,
  from: number,
  limit: number,
  free: Buffer[] = [],
): Promise<Upload> {
  const to = log.files.range(from, limit, OBJECT_BYTES).endPosition
  const isLarge = to - from >= LARGE_BYTES && to - from <= OBJECT_BYTES
  const reusable = isLarge ? (free.pop() ?? alignedBuffer()) : undefined
  const target = reusable ?? Buffer.allocUnsafeSlow(to - from)
  let offset = 0
  if (isLarge) offset = await log.files.readEntriesPastCache(from, to, target)
  else await log.files.readEntriesAsync(from, to, target)
  const bytes = target.subarray(offset, offset + to - from)
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  let last = 0
  for (let at = 0; at < bytes.length; at += entrySize(view, at)) last = at
  const object = { from, to, storedMs: storedMsOf(view, last), crc: crcOf(bytes) }
  return { object, bytes, reusable }
}

/**
 * Direct reads need a page boundary. A resizable ArrayBuffer has one too, but V8 gives each Buffer
 * on it a hidden class of its own, which makes the verification several times slower.
 */
function alignedBuffer(): Buffer {
  // Node's types lack WebAssembly.
  const { Memory } = (globalThis as unknown as { WebAssembly: { Memory: WasmMemory } }).WebAssembly
  const pages = Math.ceil(BUFFER_BYTES / WASM_PAGE_BYTES)
  return Buffer.from(new Memory({ initial: pages, maximum: pages }).buffer)
}

/** Why the Raft log from `position` on is not a whole store; empty if it is. */
export function migrationObstacle(log: LocalLog, position: number): string {
  const until = 'nothing can be restored from the bucket until retention has deleted'
  const remedy = 'use mqadmin store backup until then'
  if (position < log.raftFirstPosition) return `${until} the migrated commit log; ${remedy}`
  if (position > 0) return ''
  // A store that begins at 0 replays its tables, but Apache's broker kept them outside the log.
  const header = Buffer.alloc(ENTRY_HEADER_BYTES)
  if (log.files.read(0, header, 0, header.length) < header.length) {
    throw new LedgerError('TRIMMED', 'retention has just deleted the first segment')
  }
  const isOurs = entryChainCrc(new DataView(header.buffer, header.byteOffset), 0) !== 0
  return isOurs ? '' : `${until} the first segment, which Apache's broker wrote; ${remedy}`
}
