/**
 * JSON objects with an embedded checksum, in a field that Apache's broker ignores on reading and
 * omits on writing. Invariant: a file written here is read back unchanged or rejected; a file
 * without a checksum is accepted as it is.
 */
import { LedgerError } from '@ringledger/base'
import { crc32 } from '@ringledger/protocol'

const FIELD = 'ringledgerChecksum'
const TAIL = new RegExp(`,?"${FIELD}":"([0-9a-f]{8})"\\}\\s*$`)

/** The object's text, with its checksum as the last field. */
export function formatChecksummed(value: object): string {
  const text = JSON.stringify(value)
  const open = text.slice(0, -1)
  const comma = open === '{' ? '' : ','
  return `${open}${comma}"${FIELD}":"${checksumOf(open)}"}`
}

/** @throws LedgerError CORRUPT on a checksum mismatch. */
export function verifyChecksummed(text: string): void {
  const found = TAIL.exec(text)
  if (found === null || found[1] === checksumOf(text.slice(0, found.index))) return
  throw new LedgerError(
    'CORRUPT',
    'checksum mismatch: the file was modified after the broker wrote it. Change topics and ' +
      `consumer groups with mqadmin; to keep a manual edit, remove the field ${FIELD}`,
  )
}

function checksumOf(text: string): string {
  const bytes = Buffer.from(text)
  return crc32(bytes, 0, bytes.length).toString(16).padStart(8, '0')
}
