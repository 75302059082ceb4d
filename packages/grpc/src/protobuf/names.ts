/**
 * Decodes short texts that recur in most calls, such as the names of topics. Finding the previous
 * string costs less than making one, and maps already know its hash. The table has a fixed size.
 */

const SLOTS = 1_024
const MAX_NAME_BYTES = 255
const names: string[] = new Array<string>(SLOTS).fill('')

/** The same as `bytes.toString('utf8', start, end)`. */
export function readName(bytes: Buffer, start: number, end: number): string {
  const sizeBytes = end - start
  if (sizeBytes > MAX_NAME_BYTES) return bytes.toString('utf8', start, end)
  let hash = 0
  for (let at = start; at < end; at++) hash = (hash * 31 + (bytes[at] as number)) & (SLOTS - 1)
  const known = names[hash] as string
  if (known.length === sizeBytes) {
    let at = 0
    while (at < sizeBytes && known.charCodeAt(at) === bytes[start + at]) at += 1
    if (at === sizeBytes) return known
  }
  const name = bytes.toString('utf8', start, end)
  // The characters of a name with multi-byte sequences could equal the bytes of another one.
  if (name.length === sizeBytes) names[hash] = name
  return name
}
