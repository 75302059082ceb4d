/**
 * Allocates a replica's shared memory: the work area of `layout.ts`, followed by the log arena.
 * Every thread runs the WebAssembly module on this memory.
 */
import { assert } from '@ringledger/base'
import { ARENA } from './layout.ts'
import { Memory, type SharedMemory } from './webassembly.ts'

const PAGE_BYTES = 65_536
/** What a WebAssembly module can address. */
const MAX_MEMORY_BYTES = 4 * 1024 * 1024 * 1024
/** Vector instructions read and write this far after a value. */
const SLACK_BYTES = 64

/** False where the environment says `RINGLEDGER_WASM=off`: JavaScript then does all the work. */
export function usesWebAssembly(): boolean {
  return process.env.RINGLEDGER_WASM !== 'off'
}

/**
 * Memory for an arena of `arenaBytes`, and for `spareBytes` behind it. Undefined where they are too
 * large for it. The system gives pages only when they are touched, so that a large work area costs
 * nothing.
 */
export function allocateWorkMemory(arenaBytes: number, spareBytes = 0): SharedMemory | undefined {
  assert(Number.isSafeInteger(arenaBytes) && arenaBytes > 0, 'an arena has a positive whole size')
  const pages = pagesOf(ARENA + arenaBytes + SLACK_BYTES) + pagesOf(spareBytes)
  if (pages * PAGE_BYTES > MAX_MEMORY_BYTES) return undefined
  // Fixed: a view of memory that may grow is forty times slower to read.
  return new Memory({ initial: pages, maximum: pages, shared: true })
}

/** Where the `spareBytes` of its allocation begin. */
export function spareAddressOf({ buffer }: SharedMemory, spareBytes: number): number {
  return buffer.byteLength - pagesOf(spareBytes) * PAGE_BYTES
}

function pagesOf(sizeBytes: number): number {
  return Math.ceil(sizeBytes / PAGE_BYTES)
}
