/** Writes the recall handle of a timer message, as the broker thread's `recallHandleOf` does. */
import { BROKER_NAME, HANDLE_TEXT } from '../src/layout'
import { copyOver } from './bytes'
import { writeDecimal } from './digits'

/** `v1` and a space. */
const VERSION: u32 = 0x203176
const SPACE: u8 = 0x20
const PADDING: u8 = 0x3d

/** Returns its end. */
export function writeRecallHandle(
  target: usize,
  topic: usize,
  topicBytes: u32,
  outMs: u64,
  key: usize,
  keyBytes: u32,
): usize {
  store<u32>(HANDLE_TEXT, VERSION)
  let at = writeWord(HANDLE_TEXT + 3, topic, topicBytes)
  at = writeDecimal(writeWord(at, BROKER_NAME + 1, load<u8>(BROKER_NAME)), outMs + 1)
  store<u8>(at, SPACE)
  copyOver(at + 1, key, keyBytes)
  return writeBase64(target, HANDLE_TEXT, at + 1 + keyBytes)
}

function writeWord(target: usize, word: usize, sizeBytes: u32): usize {
  copyOver(target, word, sizeBytes)
  store<u8>(target + sizeBytes, SPACE)
  return target + sizeBytes + 1
}

/** With the alphabet for URLs, and with padding. */
function writeBase64(target: usize, start: usize, end: usize): usize {
  store<u16>(end, 0)
  let to = target
  let at = start
  for (; at < end; at += 3) {
    const bits = bswap<u32>(load<u32>(at))
    for (let shift = 26; shift >= 8; shift -= 6) store<u8>(to++, letterOf((bits >>> shift) & 63))
  }
  for (let missing = at - end; missing > 0; missing--) store<u8>(to - missing, PADDING)
  return to
}

function letterOf(digit: u32): u32 {
  if (digit < 26) return 0x41 + digit
  if (digit < 52) return 0x61 + digit - 26
  if (digit < 62) return 0x30 + digit - 52
  return digit === 62 ? 0x2d : 0x5f
}
