/**
 * The body of a route, as Apache's name servers write it for each client. It has no whitespace,
 * because the Go client splits the text of `brokerAddrs` at commas and colons.
 */
import type { RemotingCommand } from './command-types.ts'
import { extBool } from './ext.ts'
import { stringifyJson } from './json-writer.ts'

/** Clients from this version on (4.9.4) read routes as standard JSON. */
const STANDARD_JSON_VERSION = 401

export function routeBody(
  route: object,
  { version, ext }: Pick<RemotingCommand, 'version' | 'ext'>,
): Buffer {
  const text = stringifyJson(route)
  const isStandard =
    extBool(ext, 'acceptStandardJsonOnly', false) || version >= STANDARD_JSON_VERSION
  return Buffer.from(isStandard ? withEscapes(text) : withBareIds(text))
}

function withEscapes(text: string): string {
  return text.replace(/[\u007f-\uffff]/g, (character) => {
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0').toUpperCase()}`
  })
}

/** The Go client 2.1.1 reads every quoted id as 0, and so takes the last address for the master. */
function withBareIds(text: string): string {
  return text.replace(/"brokerAddrs":\{[^{}]*\}/g, (table) =>
    table.replace(/([{,])"(\d+)":/g, '$1$2:'),
  )
}
