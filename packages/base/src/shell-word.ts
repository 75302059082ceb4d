/**
 * Quotes the arguments of commands that errors, logs and tools suggest. Names come from clients,
 * and may contain `|`. Invariant: a POSIX shell, or PowerShell on Windows, reads the result as
 * exactly one word, the value.
 */
import { IS_WINDOWS } from './platform.ts'

/** zsh expands a leading `=`. */
const LITERAL = /^(?!=)[\w%+,./:=@-]+$/
const WINDOWS_LITERAL = /^[\w%+./:=\\-]+$/

export function shellWord(value: string | number): string {
  const text = String(value)
  if (IS_WINDOWS) return WINDOWS_LITERAL.test(text) ? text : powerShellString(text)
  return LITERAL.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`
}

/** The command that sets an environment variable. */
export function shellExport(name: string, value: string): string {
  if (IS_WINDOWS) return `$env:${name} = ${powerShellString(value)}`
  return `export ${name}=${shellWord(value)}`
}

/** Prefers double quotes, which cmd.exe understands too. Typographic quotes also end a string. */
function powerShellString(text: string): string {
  return /["“”„$`]/.test(text) ? `'${text.replace(/['‘’‚‛]/g, '$&$&')}'` : `"${text}"`
}
