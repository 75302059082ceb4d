/**
 * Decodes manually edited files, whose encoding is undeclared: most are UTF-8, Windows Notepad also
 * saves UTF-16, and old files have comments in a regional code page.
 */

/**
 * The text of UTF-16 bytes, which begin with a byte order mark or with one zero byte in the first
 * pair (a letter or "#"). Undefined for any other bytes.
 */
export function decodeUtf16(bytes: Uint8Array): string | undefined {
  const encoding = utf16Of(bytes)
  return encoding && new TextDecoder(encoding).decode(bytes)
}

function utf16Of([first, second]: Uint8Array): 'utf-16le' | 'utf-16be' | undefined {
  if (first === undefined || second === undefined) return undefined
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le'
  return (first === 0xfe && second === 0xff) || (first === 0 && second !== 0)
    ? 'utf-16be'
    : undefined
}

/** The text of UTF-8 bytes without a byte order mark. Undefined for any other bytes. */
export function decodeUtf8(bytes: Uint8Array): string | undefined {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes)
  } catch {
    return undefined
  }
}

/**
 * The file as text with one character per byte, so that changing ASCII lines preserves all others
 * in any encoding. UTF-16 is converted to UTF-8. The inverse is `bytesOfText`.
 */
export function textOfBytes(bytes: Uint8Array): string {
  const utf16 = decodeUtf16(bytes)
  return Buffer.from(utf16 ?? bytes).toString('latin1')
}

export function bytesOfText(byteText: string): Buffer {
  return Buffer.from(byteText, 'latin1')
}

/** A text to edit, with a conversion back to a file that preserves all other bytes. */
export interface EditableText {
  readonly text: string
  toBytes(text: string): Buffer
}

export function editableText(bytes: Buffer): EditableText {
  const utf16 = utf16Of(bytes)
  if (utf16 === undefined) {
    const encoding = decodeUtf8(bytes) === undefined ? 'latin1' : 'utf8'
    return { text: bytes.toString(encoding), toBytes: (text) => Buffer.from(text, encoding) }
  }
  const turned = (copy: Buffer): Buffer => (utf16 === 'utf-16be' ? copy.swap16() : copy)
  const whole = Buffer.from(bytes.subarray(0, bytes.length & ~1))
  return {
    text: turned(whole).toString('utf16le'),
    toBytes: (text) => turned(Buffer.from(text, 'utf16le')),
  }
}
