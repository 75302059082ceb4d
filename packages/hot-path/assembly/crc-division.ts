/**
 * Verifies the CRC-32 of many ranges with one polynomial division, while it copies them.
 *
 * Adding a range's stored checksum to the first four bytes of the next range restores the initial
 * state if the range is intact, and otherwise leaves an error that no intact range removes. So the
 * whole stream must be a multiple of the polynomial. It is divided by the 32nd power of the
 * multiple in `crc32.ts`, whose terms are whole words apart and need no shifts: each byte of the
 * quotient is the stream's byte plus four earlier bytes of the quotient. These lie in a *window*,
 * which slides through the scratch memory at `division`.
 */
import { PACK_DIVISION_BYTES } from '../src/layout'
import { copyOver } from './bytes'
import { crc32 } from './crc32'

const WINDOW_BYTES: u32 = 4 * 300
/** Between two checks of the window's place. Scratch memory this small stays in the L1 cache. */
const STEP_BYTES: u32 = 2048
/** Behind the window, a step or the remainder must fit. */
const LAST_WINDOW_AT: u32 = PACK_DIVISION_BYTES - 3 * WINDOW_BYTES - STEP_BYTES

/** Returns the first window. */
export function beginDivision(division: usize): usize {
  clearWindow(division)
  return division
}

/**
 * Returns the next window. `previousCrc` is the stored checksum of the range before, or all ones.
 * It reads and writes up to 31 bytes beyond the range. The target may begin 32 or more bytes below
 * an overlapping source.
 */
export function copyAndDivide(
  division: usize,
  firstWindow: usize,
  previousCrc: u32,
  source: usize,
  target: usize,
  sizeBytes: u32,
): usize {
  let window = firstWindow
  // The oldest word of the window is needed only once more: for the first word of this range.
  store<u32>(window, load<u32>(window) ^ previousCrc)
  for (let done: u32 = 0; done < sizeBytes; done += STEP_BYTES) {
    if (window > division + LAST_WINDOW_AT) {
      copyOver(division, window, WINDOW_BYTES)
      window = division
    }
    const stepBytes = min(STEP_BYTES, sizeBytes - done)
    for (let at: u32 = 0; at < stepBytes; at += 32) {
      const from = source + done + at
      const to = target + done + at
      const first = v128.load(from)
      const second = v128.load(from, 16)
      v128.store(to, first)
      v128.store(to, second, 16)
      v128.store(window + at, v128.xor(first, carried(window + at)), WINDOW_BYTES)
      v128.store(window + at, v128.xor(second, carried(window + at + 16)), WINDOW_BYTES + 16)
    }
    window += stepBytes
  }
  return window
}

/** `lastCrc` is the stored checksum of the last range. */
export function leavesNoRemainder(window: usize, lastCrc: u32): bool {
  clearWindow(window + WINDOW_BYTES)
  const remainder = window + 2 * WINDOW_BYTES
  for (let at: u32 = 0; at < WINDOW_BYTES; at += 16)
    v128.store(remainder + at, carried(window + at))
  return crc32(remainder, remainder + WINDOW_BYTES, lastCrc) === ~0
}

function clearWindow(window: usize): void {
  for (let at: u32 = 0; at < WINDOW_BYTES; at += 16) v128.store(window + at, i32x4.splat(0))
}

/** What a window adds to the vector behind it. */
function carried(window: usize): v128 {
  return v128.xor(
    v128.xor(v128.load(window), v128.load(window, 4 * 89)),
    v128.xor(v128.load(window, 4 * 117), v128.load(window, 4 * 155)),
  )
}
