/**
 * Reads one file of RocketMQ 4's access control (`plain_acl.yml`). Owns the rule that nothing in it
 * is guessed: what RocketMQ would take for something else than it says is a problem with its line.
 * No message has a secret in it.
 */
import { createRequire } from 'node:module'
import { decodeUtf8, decodeUtf16 } from '@ringledger/base/internal'
import { groupOfRetryOrDlqTopic, isRetryTopic } from '@ringledger/protocol'
import type { Document, LineCounter } from 'yaml'
import { addressProblem } from './white-addresses.ts'

/** Has seventy files, and most brokers have no file for it: loaded for the first one. */
const loadYaml = (): typeof import('yaml') => createRequire(import.meta.url)('yaml')

/** What an account may do with a topic or a group; neither of them: DENY. */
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
  /** Addresses from which nobody need sign. */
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
  const text = decodeUtf16(bytes) ?? decodeUtf8(bytes)
  if (text !== undefined) return new AclFileReader(path, text.replace(/\r\n?/g, '\n')).read()
  const problem = `${path}: the file is not UTF-8; save it as UTF-8`
  return { accounts: [], openTo: [], problems: [problem], warnings: [] }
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

  read(): AclFile {
    const { errors, warnings } = this.#document
    for (const { message, pos } of [...errors, ...warnings]) {
      const { line } = this.#lines.linePos(pos[0])
      const advice = adviceFor(this.#source.split('\n')[line - 1] ?? '')
      // What follows a colon there may be a part of a secret.
      this.#problems.push(`${this.#path}:${line}: ${message.replace(/:.*$/s, '')}; ${advice}`)
    }
    if (this.#problems.length > 0) return this.#result([], [])
    const top = this.#plainValues()
    if (top === '') return this.#result([], [])
    if (!isValues(top)) {
      this.#reject([], 'this is not "accounts:" with a list below it')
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

  /** A value that begins with "*" stands for another one, which must be there. */
  #plainValues(): unknown {
    try {
      return this.#document.toJS() ?? ''
    } catch {
      const what = 'a value begins with "*", but is no name of another value'
      this.#problems.push(`${this.#path}: ${what}; put it in quotes`)
      return ''
    }
  }

  #result(accounts: readonly FileAccount[], openTo: readonly string[]): AclFile {
    return { accounts, openTo, problems: this.#problems, warnings: this.#warnings }
  }

  #account(written: unknown, path: Path): FileAccount | undefined {
    if (!isValues(written)) {
      this.#reject(path, 'an account is a list of "name: value", such as "accessKey: shop"')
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
      this.#reject([...path, 'admin'], `admin is true or false, not "${admin}"`)
    }
    const usual = (field: Field): Permission | undefined => {
      const word = text(field)
      return word === '' ? undefined : this.#permission(word, field, [...path, field])
    }
    const topics = this.#permissions(account, 'topicPerms', path)
    const groups = this.#permissions(account, 'groupPerms', path)
    // Some name the retry topic of a group in place of the group.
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
        permissions.set(name, this.#permission(word, name, itemPath))
      }
    }
    return permissions
  }

  #permission(word: string, name: string, path: Path): Permission {
    const permission = PERMISSIONS[word.replace(/\s/g, '')]
    if (permission !== undefined) return permission
    const what = `"${word}" of ${name} is not DENY, PUB, SUB or PUB|SUB`
    this.#reject(path, `${what}; RocketMQ takes it for DENY`)
    return []
  }

  #checkAddress(text: string, path: Path): void {
    const problem = addressProblem(text)
    if (problem !== undefined) this.#reject(path, problem)
  }

  #text(values: Values, field: string, path: Path): string {
    const value = values[field] ?? ''
    if (typeof value === 'string') return /^(?:~|null)$/i.test(value) ? '' : value.trim()
    this.#reject([...path, field], `${field} is one value, not a list`)
    return ''
  }

  /** A single value counts as a list of one. */
  #texts(values: Values, field: string, path: Path): string[] {
    const written = values[field]
    const list = typeof written === 'string' ? [written] : this.#list(written, [...path, field])
    const texts = list.map((item, at) => {
      if (typeof item === 'string') return item.trim()
      this.#reject([...path, field, at], `${field} has a text in each line`)
      return ''
    })
    return texts.filter((text) => text !== '')
  }

  #list(written: unknown, path: Path): readonly unknown[] {
    if (Array.isArray(written)) return written
    if (written !== undefined && written !== '') this.#reject(path, `${path.at(-1)} is a list`)
    return []
  }

  #nameUnknown(values: Values, known: readonly string[], path: Path): void {
    for (const name of Object.keys(values)) {
      if (known.includes(name)) continue
      const place = this.#placeOf([...path, name])
      this.#warnings.push(`${place}: "${name}" has no meaning here; known are ${known.join(', ')}`)
    }
  }

  #reject(path: Path, message: string): void {
    this.#problems.push(`${this.#placeOf(path)}: ${message}`)
  }

  /** Of the innermost part that stands in the file itself. */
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

/** What is most likely wrong with a line that is no YAML. */
function adviceFor(line: string): string {
  if (/^ *\t/.test(line)) return 'use spaces in place of tabs'
  if (/[\u00a0\u3000\u200b]/.test(line)) return 'a blank there is no space; type it again'
  return 'a value with signs needs quotes'
}

function isValues(value: unknown): value is Values {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** RocketMQ takes `access_key` and `AccessKey`, too. */
function withUsualNames(account: Values): Values {
  const plain = (name: string): string => name.replace(/[_-]/g, '').toLowerCase()
  const usual = new Map<string, string>(FIELDS.map((field) => [plain(field), field]))
  return Object.fromEntries(
    Object.entries(account).map(([name, value]) => [usual.get(plain(name)) ?? name, value]),
  )
}
