/** What the scanners of JSON headers share. They accept only ASCII without escapes. */

export const FAILED = -1
const [QUOTE, BACKSLASH, SPACE, MAX_ASCII] = [0x22, 0x5c, 0x20, 0x7f]

/** Returns the position after the JSON string at `start`, or FAILED. */
export function skipText(bytes: Buffer, start: number, end: number): number {
  if (bytes[start] !== QUOTE) return FAILED
  for (let at = start + 1; at < end; at++) {
    const byte = bytes[at] as number
    if (byte === QUOTE) return at + 1
    if (byte < SPACE || byte === BACKSLASH || byte > MAX_ASCII) return FAILED
  }
  return FAILED
}

/** Compares `bytes[start..end)` with ASCII text, without making a string. */
export function isText(bytes: Buffer, start: number, end: number, text: string): boolean {
  if (end - start !== text.length) return false
  for (let at = 0; at < text.length; at++) {
    if (bytes[start + at] !== text.charCodeAt(at)) return false
  }
  return true
}
