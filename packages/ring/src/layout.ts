/**
 * The byte layout of all shared regions. Invariant: "one writer per cache line".
 *
 * A ring is one region: a control page, followed by the data, which starts on a page of its own.
 *
 *   byte 0      128         256        384        512              4096       4096 + capacity
 *   ├───────────┼───────────┼──────────┼──────────┼────── … ───────┼────────────────────────┤
 *   │ header    │ published │ consumed │ starved  │ unused         │ frames                 │
 *   │ magic,    │ Int32     │ Int32    │ Int32    │                │ capacity: power of two │
 *   │ capacity  │ producer  │ consumer │ both     │                │                        │
 *   └───────────┴───────────┴──────────┴──────────┴────────────────┴────────────────────────┘
 *
 * The last row names the thread that writes the word. Both ends write `starved`, which is touched
 * only when the ring is full.
 *
 * A frame starts on a multiple of 8: Int32 payload length, Int32 type, payload, and up to seven
 * unused bytes. One pass through the data is a lap. When the next frame does not fit in one piece
 * before the end of the lap, a pad frame (type PAD_TYPE) fills the rest and the next frame starts
 * at offset 0:
 *
 *   ├ len type payload ┼ len type payload ┼ … ┼ len PAD ─ unused ─┤ (next frame at offset 0)
 *
 * A doorbell is one page whose first word holds the state of the thread that sleeps on it. The next
 * two hold the descriptors of its pipe, or 0.
 *
 * An arena is two regions. The control page has one word per 128 bytes; the last row names the
 * thread that writes it:
 *
 *   byte 0        128        256       384       512         640 …                1152
 *   ├─────────────┼──────────┼─────────┼─────────┼───────────┼────────┬────┬───────┤
 *   │ appended    │ committed│ oldest  │ durable │ dispatched│ lapEnd │ ×4 │       │
 *   │ BigInt64    │ core     │ core    │ io      │ broker    │ core   │    │       │
 *   └─────────────┴──────────┴─────────┴─────────┴───────────┴────────┴────┴───────┘
 *
 * The data region is `sizeBytes` long, plus some slack for the end of the entry that crosses the
 * end of the lap, so that every entry is in one piece:
 *
 *   0                                             sizeBytes        sizeBytes + slack
 *   ├ next lap's first entry ── … ── entry ── entry ┼─ end of entry ─┤
 *            ▲ at its position % sizeBytes, so the bytes before it stay unused in that lap
 */

/** Two cache lines of 64 bytes, because the prefetcher of x86 processors loads lines in pairs. */
export const LINE_BYTES = 128
export const PAGE_BYTES = 4096

export const RING_MAGIC = 0x52_4c_52_31
export const RING_MAGIC_WORD = 0
export const RING_CAPACITY_WORD = 1
export const RING_PUBLISHED_WORD: number = LINE_BYTES / 4
export const RING_CONSUMED_WORD: number = (2 * LINE_BYTES) / 4
export const RING_STARVED_WORD: number = (3 * LINE_BYTES) / 4
export const RING_DATA_OFFSET: number = PAGE_BYTES
export const MIN_RING_BYTES = 64
export const MAX_RING_BYTES: number = 2 ** 30

export const FRAME_HEADER_BYTES = 8
export const FRAME_ALIGN_BYTES = 8
/** Type of the frame that fills the end of a lap; callers use types from 0 upwards. */
export const PAD_TYPE = -1

export const DOORBELL_STATE_WORD = 0
export const DOORBELL_READ_END_WORD = 1
export const DOORBELL_WRITE_END_WORD = 2

/** Indices into the BigInt64Array over an arena's control page; one line is `LINE_LONGS` words. */
const LINE_LONGS = LINE_BYTES / 8
export const ARENA_APPENDED = 0
export const ARENA_COMMITTED: number = LINE_LONGS
export const ARENA_OLDEST: number = 2 * LINE_LONGS
export const ARENA_DURABLE: number = 3 * LINE_LONGS
export const ARENA_DISPATCHED: number = 4 * LINE_LONGS
export const ARENA_LAP_END: number = 5 * LINE_LONGS
export const ARENA_LAP_END_STRIDE: number = LINE_LONGS
/**
 * `lapEnd` words are reused in turn. A range of the log spans at most two ends of laps; four words
 * keep a slow reader away from the one that is being reused.
 */
export const ARENA_LAP_END_SLOTS = 4
/**
 * Padding, which fills the end of a segment file, may be this much longer than the longest entry.
 */
export const ARENA_PADDING_EXTRA_BYTES = 8

/** Rounds up to a multiple of `step`, which is a power of two. Both are below 2^31. */
export function alignUp(value: number, step: number): number {
  return (value + step - 1) & -step
}
