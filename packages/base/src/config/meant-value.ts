/** Strips quotes and trailing comments from values. */

export interface MeantValue {
  /** Its escapes are not replaced yet. */
  readonly text: string
  /** Warnings about the stripped text, which RocketMQ reads as part of the value. */
  readonly notes: readonly string[]
}

const CLOSING: Readonly<Record<string, string>> = { '"': '"', "'": "'", '“': '”', '‘': '’' }

/** `raw` is all text after the separator. A quote or "#" with a backslash before it stays. */
export function meantValue(raw: string): MeantValue {
  const written = raw.trim()
  const closing = CLOSING[written[0] ?? '']
  const end = closing === undefined ? -1 : written.indexOf(closing, 1)
  const behind = written.slice(end + 1).trim()
  if (end > 0 && (behind === '' || behind[0] === '#')) {
    const notes = ['the quotes are ignored; RocketMQ reads them as part of the value']
    if (behind !== '') notes.push(commentNote(behind))
    return { text: written.slice(1, end), notes }
  }
  const comment = raw.search(/\s#/)
  if (comment < 0) return { text: written, notes: [] }
  return { text: raw.slice(0, comment).trim(), notes: [commentNote(raw.slice(comment + 1))] }
}

function commentNote(comment: string): string {
  return `"${comment}" is read as a comment; RocketMQ reads it as part of the value`
}

/** Escapes what `meantValue` would take off. */
export function escapeMeant(text: string): string {
  const quoted = CLOSING[text[0] ?? ''] === undefined ? text : `\\${text}`
  return quoted.replace(/(^|\s)#/g, '$1\\#')
}
