/**
 * Allocation of shared memory. Every region is page-aligned, which direct disk writes need. V8
 * aligns only growable buffers to pages, so a region is a growable buffer whose maximum length is
 * its length.
 */
import { assert } from '@ringledger/base'
import { PAGE_BYTES } from './layout.ts'

/** A zero-filled region of at least `sizeBytes`, rounded up to whole pages. */
export function allocateRegion(sizeBytes: number): SharedArrayBuffer {
  assert(Number.isSafeInteger(sizeBytes) && sizeBytes > 0, 'a region has a positive whole size')
  const byteLength = Math.ceil(sizeBytes / PAGE_BYTES) * PAGE_BYTES
  return new SharedArrayBuffer(byteLength, { maxByteLength: byteLength })
}

/**
 * A view of a whole region. Its length is given explicitly: without one, a view of a growable
 * buffer follows the buffer's length, and V8 then needs 40 ns instead of 1 ns to access a byte.
 */
export function regionBuffer(region: SharedArrayBuffer): Buffer {
  return Buffer.from(region, 0, region.byteLength)
}
