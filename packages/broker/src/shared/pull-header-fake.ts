/** Does the parts of both threads in reading a pull's header, without a ring between them. */
import {
  PULL_SCAN_BYTES,
  readPullScan,
  type ScannedPull,
  scanPull,
  writePullScan,
} from './pull-header.ts'

export function scannedPull(bytes: Buffer, start: number, end: number): ScannedPull | undefined {
  if (!scanPull(bytes, start, end)) return undefined
  const scan = new DataView(new ArrayBuffer(PULL_SCAN_BYTES))
  writePullScan(scan, 0)
  return readPullScan(scan, 0, bytes, end)
}
