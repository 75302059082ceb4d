/**
 * Parses one RocketMQ 4 ACL file (`plain_acl.yml`). Invariants: a value that RocketMQ would
 * misinterpret is reported as an error with its line, never guessed; no message contains a secret.
 */
import { createRequire } from 'node:module'
import { isMisdecoded, NOT_UTF8 } from '@ringledger/base'
import { groupOfRetryOrDlqTopic, isRetryTopic, LIGHT_TOPIC_PREFIX } from '@ringledger/protocol'
import { isObject } from '@ringledger/store/access'
import type { Document, LineCounter } from 'yaml'
import { addressProblem } from './white-addresses.ts'

/** Loaded lazily: the library has 70 files, and most brokers have no ACL file. */
const loadYaml = (): typeof import('yaml') => createRequire(import.meta.url)('yaml')

/** An account's permissions on a topic or consumer group; empty means DENY. */
export type Permission = readonly ('PUB' | 'SUB')[]

export interface FileAccount {
  readonly accessKey: string
  readonly secretKey: string
  readonly isAdmin: boolean
  /** Addresses from which it need not sign. */
  readonly openTo: string
  /** Undefined: not written, which means DENY. */
  readonly defaultTopic: Permission | undefined
  readonly defaultGroup: Permission | undefined
  readonly topics: ReadonlyMap<string, Permission>
  readonly groups: ReadonlyMap<string, Permission>
  /** `file:line`. */
  readonly place: string
}

export interface AclFile {
  readonly accounts: readonly FileAccount[]
  /** Addresses from which no signature is required. */
  readonly openTo: readonly string[]
  /** `file:line: what` */
  readonly problems: readonly string[]
  readonly warnings: readonly string[]
}

type Values = Readonly<Record<string, unknown>>
type Path = readonly (string | number)[]

const TOP: readonly string[] = ['globalWhiteRemoteAddresses', 'accounts', 'dataVersion']
const FIELDS = [
  ...['accessKey', 'secretKey', 'whiteRemoteAddress', 'admin', 'defaultTopicPerm'],
  ...['defaultGroupPerm', 'topicPerms', 'groupPerms'],
] as const
type Field = (typeof FIELDS)[number]

const PERMISSIONS: Readonly<Record<string, Permission>> = {
  DENY: [],
  PUB: ['PUB'],
  SUB: ['SUB'],
  'PUB|SUB': ['PUB', 'SUB'],
  'SUB|PUB': ['PUB', 'SUB'],
}
/** Java's YAML has these words for them. */
const YES = /^(?:true|yes|on|1)$/i
const NO = /^(?:false|no|off|0|)$/i

export function parseAclFile(path: string, bytes: Uint8Array): AclFile {
  const text = new TextDecoder().decode(bytes)
  // In UTF-16, YAML would report a syntax error for each line.
  if (text.includes('\0')) {
    return { accounts: [], openTo: [], problems: [`${path}: the text ${NOT_UTF8}`], warnings: [] }
  }
  return new AclFileReader(path, text.replace(/\r\n?/g, '\n')).read()
}

class AclFileReader {
  readonly #path: string
  readonly #source: string
  readonly #yaml = loadYaml()
  readonly #lines: LineCounter = new this.#yaml.LineCounter()
  readonly #document: Document
  readonly #problems: string[] = []
  readonly #warnings: string[] = []

  constructor(path: string, text: string) {
    this.#path = path
    this.#source = text
    // The plain schema keeps every value as it is written: 0123 is no number but a secret.
    this.#document = this.#yaml.parseDocument(text, {
      schema: 'failsafe',
      merge: true,
      prettyErrors: false,
      lineCounter: this.#lines,
    })
  }

  /** Comments may be in a code page. A visit of the tree would be quadratic in its depth. */
  #checkEncoding(): void {
    if (!isMisdecoded(this.#source)) return
    const { CST, Lexer } = this.#yaml
    let [line, previous] = [1, '']
    for (const token of new Lexer().lex(this.#source)) {
      const isComment = token.startsWith('#') && previous !== CST.SCALAR
      previous = token
      if (!isComment && isMisdecoded(token)) {
        this.#problems.push(`${this.#path}:${line}: the line ${NOT_UTF8}`)
      }
      line += token.split('\n').length - 1
    }
  }

  read(): AclFile {
    const { errors, warnings } = this.#document
    const lines = this.#source.split('\n')
    this.#checkEncoding()
    for (const { message, pos } of [...errors, ...warnings]) {
      const { line } = this.#lines.linePos(pos[0])
      const advice = adviceFor(lines[line - 1] ?? '')
      // What follows a colon there may be a part of a secret.
      this.#problems.push(`${this.#path}:${line}: ${message.replace(/:.*$/s, '')}; ${advice}`)
    }
    if (this.#problems.length > 0) return this.#result([], [])
    const top = this.#plainValues()
    if (top === '') return this.#result([], [])
    if (!isObject(top)) {
      this.#reject([], 'expected "accounts:" followed by a list')
      return this.#result([], [])
    }
    this.#nameUnknown(top, TOP, [])
    const openTo = this.#texts(top, 'globalWhiteRemoteAddresses', [])
    for (const [at, address] of openTo.entries()) {
      this.#checkAddress(address, ['globalWhiteRemoteAddresses', at])
    }
    const accounts = this.#list(top.accounts, ['accounts']).flatMap(
      (account, at) => this.#account(account, ['accounts', at]) ?? [],
    )
    return this.#result(accounts, openTo)
  }

  /** A value that starts with "*" is a YAML alias, whose anchor must exist. */
  #plainValues(): unknown {
    try {
      return this.#document.toJS() ?? ''
    } catch {
      const what = 'a value starts with "*", but is not a valid YAML alias'
      this.#problems.push(`${this.#path}: ${what}; put it in quotes`)
      return ''
    }
  }

  #result(accounts: readonly FileAccount[], openTo: readonly string[]): AclFile {
    return { accounts, openTo, problems: this.#problems, warnings: this.#warnings }
  }

  #account(written: unknown, path: Path): FileAccount | undefined {
    if (!isObject(written)) {
      this.#reject(
        path,
        'an account must be a mapping of "name: value" pairs, such as "accessKey: shop"',
      )
      return undefined
    }
    const account = withUsualNames(written)
    this.#nameUnknown(account, FIELDS, path)
    const text = (field: Field): string => this.#text(account, field, path)
    const [accessKey, secretKey, openTo] = [
      text('accessKey'),
      text('secretKey'),
      text('whiteRemoteAddress'),
    ]
    if (accessKey === '' || secretKey === '') {
      this.#reject(path, 'an account needs accessKey and secretKey')
    }
    this.#checkAddress(openTo, [...path, 'whiteRemoteAddress'])
    const admin = text('admin')
    if (!YES.test(admin) && !NO.test(admin)) {
      this.#reject([...path, 'admin'], `admin must be true or false, not "${admin}"`)
    }
    const usual = (field: Field): Permission | undefined => {
      const word = text(field)
      return word === '' ? undefined : this.#permission(word, field, [...path, field])
    }
    const topics = this.#permissions(account, 'topicPerms', path)
    const groups = this.#permissions(account, 'groupPerms', path)
    // Some files name a consumer group's retry topic instead of the consumer group.
    for (const [topic, permission] of topics) {
      const group = isRetryTopic(topic) ? groupOfRetryOrDlqTopic(topic) : undefined
      if (group !== undefined) groups.set(group, permission)
    }
    return {
      accessKey,
      secretKey,
      isAdmin: YES.test(admin),
      openTo,
      defaultTopic: usual('defaultTopicPerm'),
      defaultGroup: usual('defaultGroupPerm'),
      topics,
      groups,
      place: this.#placeOf(path),
    }
  }

  #permissions(account: Values, field: Field, path: Path): Map<string, Permission> {
    const permissions = new Map<string, Permission>()
    for (const [at, text] of this.#texts(account, field, path).entries()) {
      const [name = '', word = '', ...more] = text.split('=').map((part) => part.trim())
      const itemPath = [...path, field, at]
      if (name === '' || word === '' || more.length > 0) {
        this.#reject(itemPath, `"${text}" is not name=permission, such as orders=PUB`)
      } else {
        this.#checkName(name, permissions, itemPath)
        permissions.set(name, this.#permission(word, name, itemPath))
      }
    }
    return permissions
  }

  /** Only warnings, because RocketMQ 4 starts with such a file, and reads it the same way. */
  #checkName(name: string, earlier: ReadonlyMap<string, Permission>, path: Path): void {
    const warn = (text: string): void => void this.#warnings.push(`${this.#placeOf(path)}: ${text}`)
    if (earlier.has(name)) warn(`"${name}" is listed twice, and only the last line counts`)
    if (!name.startsWith(LIGHT_TOPIC_PREFIX) && /[^\w%|.+-]/.test(name)) {
      warn(
        `"${name}" matches nothing; write one exact name, without wildcards or special characters`,
      )
    }
  }

  #permission(word: string, name: string, path: Path): Permission {
    const permission = PERMISSIONS[word.replace(/\s/g, '')]
    if (Array.isArray(permission)) return permission
    const what = `"${word}" of ${name} is not DENY, PUB, SUB or PUB|SUB`
    this.#reject(path, `${what}; RocketMQ treats it as DENY`)
    return []
  }

  #checkAddress(text: string, path: Path): void {
    const problem = addressProblem(text)
    if (problem !== undefined) this.#reject(path, problem)
  }

  #text(values: Values, field: string, path: Path): string {
    const value = values[field] ?? ''
    if (typeof value === 'string') return /^(?:~|null)$/i.test(value) ? '' : value.trim()
    this.#reject([...path, field], `${field} must be a single value, not a list`)
    return ''
  }

  /** A single value counts as a list of one. */
  #texts(values: Values, field: string, path: Path): string[] {
    const written = values[field]
    const list = typeof written === 'string' ? [written] : this.#list(written, [...path, field])
    const texts = list.map((item, at) => {
      if (typeof item === 'string') return item.trim()
      this.#reject([...path, field, at], `each item of ${field} must be a string`)
      return ''
    })
    return texts.filter((text) => text !== '')
  }

  #list(written: unknown, path: Path): readonly unknown[] {
    if (Array.isArray(written)) return written
    if (written !== undefined && written !== '') this.#reject(path, `${path.at(-1)} must be a list`)
    return []
  }

  #nameUnknown(values: Values, known: readonly string[], path: Path): void {
    for (const name of Object.keys(values)) {
      if (known.includes(name)) continue
      const place = this.#placeOf([...path, name])
      this.#warnings.push(
        `${place}: unknown key "${name}" is ignored; valid keys are ${known.join(', ')}`,
      )
    }
  }

  #reject(path: Path, message: string): void {
    this.#problems.push(`${this.#placeOf(path)}: ${message}`)
  }

  /** The `file:line` of the innermost node of the path that exists in the file. */
  #placeOf(path: Path): string {
    for (let length = path.length; length >= 0; length--) {
      const node =
        length === 0 ? this.#document.contents : this.#document.getIn(path.slice(0, length), true)
      if (!this.#yaml.isNode(node) || !node.range) continue
      return `${this.#path}:${this.#lines.linePos(node.range[0]).line}`
    }
    return this.#path
  }
}

/** The most likely fix for a line with a YAML syntax error. */
function adviceFor(line: string): string {
  if (line.startsWith('```')) return 'remove the Markdown code fence'
  if (/^ *\t/.test(line)) return 'use spaces instead of tabs'
  if (/[\u00a0\u3000\u200b]/.test(line))
    return 'replace the Unicode whitespace character with an ASCII space'
  return 'quote values that contain special characters'
}

/** RocketMQ takes `access_key` and `AccessKey`, too. */
function withUsualNames(account: Values): Values {
  const plain = (name: string): string => name.replace(/[_-]/g, '').toLowerCase()
  const usual = new Map<string, string>(FIELDS.map((field) => [plain(field), field]))
  return Object.fromEntries(
    Object.entries(account).map(([name, value]) => [usual.get(plain(name)) ?? name, value]),
  )
}
