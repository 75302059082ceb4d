/**
 * The Query protocol, as a translation of its forms to the fields of the JSON protocol, and of
 * results to XML. Invariant: no value becomes markup, and every document is well-formed.
 */
import { isUtf8 } from 'node:buffer'
import { quoted, SqsError } from './errors.ts'

type Node = string | Map<string, Node>

/** A batch with all attributes has fewer than half as many. */
const MAX_PARAMETERS = 1_024
const MAX_DEPTH = 8
const PLUS = 0x2b
const SPACE = 0x20
const MAPS: ReadonlyMap<string, string> = new Map([
  ['Attribute', 'Attributes'],
  ['MessageAttribute', 'MessageAttributes'],
  ['MessageSystemAttribute', 'MessageSystemAttributes'],
  ['Tag', 'tags'],
])
const LIST = /^(Message|MessageSystem)?AttributeName$|^(String|Binary)ListValue$|^TagKey$/
const ENTRY = /^(SendMessage|DeleteMessage|ChangeMessageVisibility)BatchRequestEntry$/

function malformed(problem: string): SqsError {
  return new SqsError('MalformedQueryString', problem)
}

/** The decoded parameters of a query string or a form. @throws SqsError */
export function readPairs(form: string): [name: string, value: string][] {
  const parts = form.split('&', MAX_PARAMETERS + 1)
  if (parts.length > MAX_PARAMETERS) throw malformed(`there are over ${MAX_PARAMETERS} parameters`)
  return parts
    .filter((part) => part !== '')
    .map((part) => {
      const at = part.includes('=') ? part.indexOf('=') : part.length
      return [decoded(part.slice(0, at)), decoded(part.slice(at + 1))]
    })
}

function decoded(text: string): string {
  // `replaceAll` takes many times as long for a text that has mostly these.
  const bytes = Buffer.from(text)
  for (let at = 0; at < bytes.length; at++) if (bytes[at] === PLUS) bytes[at] = SPACE
  try {
    return decodeURIComponent(bytes.toString())
  } catch {
    throw malformed(`${quoted(text)} is not percent-encoded UTF-8; write % as %25`)
  }
}

/** @throws SqsError */
export function readForm(queryString: string, body: Buffer): Record<string, unknown> {
  if (!isUtf8(body)) throw malformed('the form is not UTF-8')
  const root = new Map<string, Node>()
  for (const [name, value] of readPairs(`${queryString}&${body}`)) {
    const steps = name.split('.', MAX_DEPTH + 1)
    if (steps.length > MAX_DEPTH) throw malformed(`the parameter ${quoted(name)} is not known`)
    const last = steps.pop() as string
    let node: Node = root
    for (const step of steps) {
      if (typeof node === 'string') break
      if (!node.has(step)) node.set(step, new Map())
      node = node.get(step) as Node
    }
    if (typeof node === 'string' || node.has(last)) throw malformed(`${quoted(name)} is repeated`)
    node.set(last, value)
  }
  const fields = fieldsOf(root) as Record<string, unknown>
  if (fields.Action !== 'TagQueue') return fields
  const { tags: Tags = null, ...others } = fields
  return { ...others, Tags }
}

function fieldsOf(node: Node): unknown {
  if (typeof node === 'string') return node
  return objectOf(
    Array.from(node, ([name, child]) => {
      const mapName = MAPS.get(name)
      if (mapName !== undefined) return [mapName, objectOf(elementsOf(child).map(mapEntryOf))]
      if (ENTRY.test(name)) return ['Entries', elementsOf(child).map(fieldsOf)]
      return LIST.test(name)
        ? [`${name}s`, elementsOf(child).map(fieldsOf)]
        : [name, fieldsOf(child)]
    }),
  )
}

function objectOf(entries: readonly (readonly [string, unknown])[]): object {
  const names = new Set<string>()
  for (const [name] of entries) {
    if (names.has(name)) throw malformed(`${quoted(name)} is repeated`)
    names.add(name)
  }
  return Object.fromEntries(entries)
}

/** In the order of their numbers. A single element needs none. */
function elementsOf(node: Node): Node[] {
  if (typeof node === 'string') return node === '' ? [] : [node]
  if (!node.keys().every((key) => /^\d{1,9}$/.test(key))) return [node]
  return [...node].sort(([left], [right]) => Number(left) - Number(right)).map(([, one]) => one)
}

function mapEntryOf(node: Node): [string, unknown] {
  const members = typeof node === 'string' ? new Map<string, Node>() : node
  const [name, value] = [members.get('Name') ?? members.get('Key'), members.get('Value')]
  if (typeof name === 'string' && value !== undefined && members.size === 2) {
    return [name, fieldsOf(value)]
  }
  throw malformed('each attribute needs exactly a Name and a Value')
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: XML allows only three of them
const NOT_XML = /[\u0000-\u0008\u000b\u000c\u000e-\u001f\ufffe\uffff]/g

/** Whether XML can carry the text. SQS has this rule for JSON too. */
export function isXmlText(text: string): boolean {
  return text.search(NOT_XML) < 0 && text.isWellFormed()
}

/** Replaces the characters that XML cannot carry. */
export function asXmlText(text: string): string {
  return text.toWellFormed().replace(NOT_XML, '\ufffd')
}

/** A parser would turn a literal carriage return into a line feed. */
const ESCAPES: Readonly<Record<string, string>> = {
  '<': '&lt;',
  '>': '&gt;',
  '&': '&amp;',
  '\r': '&#xD;',
}
const NAMESPACE = 'xmlns="http://queue.amazonaws.com/doc/2012-11-05/"'
const ELEMENTS: Readonly<Record<string, string>> = {
  Attributes: 'Attribute',
  Failed: 'BatchResultErrorEntry',
  MessageAttributes: 'MessageAttribute',
  Messages: 'Message',
  QueueUrls: 'QueueUrl',
  queueUrls: 'QueueUrl',
  Results: 'ListMessageMoveTasksResultEntry',
  Tags: 'Tag',
}
/** The maps, and the element for their keys. */
const KEYS: Readonly<Record<string, string>> = {
  Attributes: 'Name',
  MessageAttributes: 'Name',
  Tags: 'Key',
}

/** Element names come only from the gateway's own fields. Keys of maps are written as text. */
function contentOf(value: unknown, action: string): string {
  if (typeof value !== 'object' || value === null) {
    return asXmlText(String(value)).replace(/[<>&\r]/g, (one) => ESCAPES[one] as string)
  }
  let xml = ''
  for (const [field, inner] of Object.entries(value)) {
    if (inner === undefined) continue
    const name = field === 'Successful' ? `${action}ResultEntry` : (ELEMENTS[field] ?? field)
    const key = KEYS[field]
    const elements = key
      ? Object.entries(inner).map(([text, Value]) => ({ [key]: text, Value }))
      : inner
    for (const one of [elements].flat()) xml += `<${name}>${contentOf(one, action)}</${name}>`
  }
  return xml
}

function documentOf(root: string, content: object, action: string): string {
  return `<?xml version="1.0"?><${root} ${NAMESPACE}>${contentOf(content, action)}</${root}>`
}

export function resultXml(action: string, result: object | undefined, RequestId: string): string {
  const content = { [`${action}Result`]: result, ResponseMetadata: { RequestId } }
  return documentOf(`${action}Response`, content, action)
}

export function errorXml({ fault, queryCode, message }: SqsError, RequestId: string): string {
  const error = { Type: fault, Code: queryCode, Message: message, Detail: '' }
  return documentOf('ErrorResponse', { Error: error, RequestId }, '')
}
