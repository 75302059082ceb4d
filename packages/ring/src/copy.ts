/**
 * Copies bytes between shared regions: a loop for short ranges, and `Buffer.copy`, a memmove with
 * about 50 ns of call overhead, for long ones. `TypedArray.set` is avoided because V8 copies shared
 * memory element by element.
 */

/** Up to this size a loop beats the call into native code. */
const LOOP_MAX_BYTES = 48

/** The ranges may lie in the same region but must not overlap. */
export function copyBytes(
  source: Buffer,
  sourceOffset: number,
  target: Buffer,
  targetOffset: number,
  sizeBytes: number,
): void {
  if (sizeBytes <= LOOP_MAX_BYTES) {
    for (let index = 0; index < sizeBytes; index++) {
      target[targetOffset + index] = source[sourceOffset + index]!
    }
    return
  }
  source.copy(target, targetOffset, sourceOffset, sourceOffset + sizeBytes)
}
