/** Compares and copies bytes, and reads and writes big-endian integers. */

/** Reads up to seven bytes after both. */
export function areEqual(first: usize, second: usize, sizeBytes: u32): bool {
  let at: u32 = 0
  for (; at + 8 <= sizeBytes; at += 8) {
    if (load<u64>(first + at) !== load<u64>(second + at)) return false
  }
  if (at === sizeBytes) return true
  const difference = load<u64>(first + at) ^ load<u64>(second + at)
  return difference << ((<u64>(8 - (sizeBytes - at))) << 3) === 0
}

/**
 * Sixteen at a time: up to 15 bytes after the target are overwritten. Fill it from front to back.
 */
export function copyOver(target: usize, source: usize, sizeBytes: u32): void {
  for (let at: u32 = 0; at < sizeBytes; at += 16) {
    v128.store(target + at, v128.load(source + at))
  }
}

export function readInt32(at: usize): u32 {
  return bswap<u32>(load<u32>(at))
}

export function readInt64(at: usize): u64 {
  return bswap<u64>(load<u64>(at))
}

export function writeInt32(at: usize, value: u32): void {
  store<u32>(at, bswap<u32>(value))
}

export function writeInt64(at: usize, value: u64): void {
  store<u64>(at, bswap<u64>(value))
}

/** A cell of the state, which JavaScript reads and writes as a float64. */
export function cell(at: usize): u64 {
  return <u64>load<f64>(at)
}

export function setCell(at: usize, value: u64): void {
  store<f64>(at, <f64>value)
}
