/**
 * The formats of the fields of a broker's status, in which every value travels as a string.
 * Invariant: `decode` returns a value of the declared type, or undefined for a malformed text.
 */
import {
  DEGRADATIONS,
  type Degradation,
  DiskLevel,
  formatLimitUsages,
  type LimitUsage,
  parseLimitUsages,
} from '@ringledger/base'

const ROLES = ['leader', 'follower', 'candidate'] as const
const BACKUP_STATES = ['unknown', 'incomplete', 'gap', 'continuous'] as const
const CONSUMER_LIMITS = ['consumers', 'liteSubscriptions', 'lightQueues'] as const
const DELETION_OBSTACLES = [
  '',
  'transactions',
  'pops',
  'timers',
  'history',
  'snapshot',
  'unconsumed',
  'unexpired',
  'lastSegment',
] as const
const HOLDER_KINDS = [
  'consumerGroup',
  'deadLetters',
  'abandonedTransactions',
  'openTransactions',
] as const

export type ConsumerLimit = (typeof CONSUMER_LIMITS)[number]
/** Why retention deletes nothing although the disk is filling up; empty if that is not so. */
export type DeletionObstacle = (typeof DELETION_OBSTACLES)[number]

/** Whose unfinished messages keep expired segments of the log. */
export interface RetentionHolder {
  readonly kind: (typeof HOLDER_KINDS)[number]
  /** Empty for transactions. */
  readonly group: string
  readonly topic: string
  /** The size of the expired segments from its oldest message on. */
  readonly keptBytes: number
  /** The command line that gives its messages up. Empty if no command does. */
  readonly command: string
}

export interface SameClientId {
  readonly group: string
  readonly clientId: string
  readonly consumers: number
  /** The first few. */
  readonly addresses: readonly string[]
}

/** A gRPC push consumer at one broker group, as GET_CONSUMER_CONNECTION_LIST reports it. */
export interface PrefetchState {
  readonly unacknowledged: number
  /** Absent: it has no limit. */
  readonly limit?: number
  /** It asks for messages, but is at its limit. */
  readonly isWaiting: boolean
}

/** A push consumer has nothing to do, while another one has held many messages for long. */
export interface IdleConsumer {
  readonly group: string
  readonly clientId: string
  readonly busyClientId: string
  readonly heldCount: number
  readonly heldMs: number
}

/** A user has at most one entry for each policy type and resource. */
export interface AclEntry {
  readonly policyType: 'Custom' | 'Default'
  readonly resource: string
  readonly actions: readonly string[]
  readonly sourceIps?: readonly string[]
  readonly decision: 'Allow' | 'Deny'
}

export type InvalidDenial = AclEntry & { readonly subject: string }

/** How a user can get a missing permission. Empty if the broker proposes nothing. */
export interface GrantProposal {
  /** The entry to store. */
  readonly grant?: AclEntry
  /** The Deny, or the entry for other addresses, about which an administrator has to decide. */
  readonly obstacle?: AclEntry
}

export interface AccessProblem extends GrantProposal {
  readonly user: string
  /** The resource on which the user lacks the permission. Absent: the authentication has failed. */
  readonly resource?: string
  /** What the user may do with it already, which a new line in an ACL file has to repeat. */
  readonly actions?: readonly string[]
  /** The user's permissions are in RocketMQ 4's ACL files. */
  readonly isInFile?: boolean
}

export interface RejectedConsumer extends AccessProblem {
  readonly group: string
}

export type ClientRole = 'consumer' | 'producer'
export type RejectionCause =
  | 'access'
  | 'broadcasting_disabled'
  | 'consumption_disabled'
  | 'topic_permission'
  | 'broker_permission'
  | 'forbidden'
  | 'unknown_group'
  | 'unknown_topic'
  | 'busy'
  | 'unavailable'
  | 'other'

/** Requests that have failed in the same way for some time, and still do. */
export interface RejectedClient {
  readonly role: ClientRole
  /** Both names are absent if they are unknown or invalid. */
  readonly group?: string | undefined
  readonly topic?: string | undefined
  /** A `RejectionCause`, or one that a newer release has added. */
  readonly cause: string
  /** The start of the latest response's text, which may quote the client. */
  readonly remark: string
  readonly count: number
  readonly durationMs: number
  readonly access?: AccessProblem
}

/** The members of the engine's `ReplicaView` that tools read of a witness. */
export interface WitnessStatus {
  readonly id: string
  readonly address: string
  readonly votes: boolean
  readonly connected: boolean
  readonly behindBytes: number
  readonly release?: string
  readonly recovering?: true
  readonly replicating?: boolean
  readonly roundTripMs?: number
  readonly degraded?: Degradation
  readonly disk?: { readonly freeBytes: number; readonly fullInMs: number }
}

export interface CodecValues {
  text: string
  flag: boolean
  number: number
  integer: number
  count: number
  counts: readonly number[]
  hundredths: number
  /** Negative if it could not be measured. */
  ratio: number
  /** Per second, over 10 s, 1 min and 10 min. Apache's broker omits those that it lacks. */
  rates: readonly number[]
  uptimeSeconds: number
  names: readonly string[]
  replicaIds: readonly string[]
  role: (typeof ROLES)[number]
  diskLevel: DiskLevel
  backupState: (typeof BACKUP_STATES)[number]
  deletionObstacle: DeletionObstacle
  retentionHolders: readonly RetentionHolder[]
  delayProgress: readonly [deliveredOffset: number, maxOffset: number]
  limitUsages: readonly LimitUsage[]
  limitHits: readonly (readonly [group: string, limit: ConsumerLimit])[]
  slowClients: readonly (readonly [address: string, sizeBytes: number])[]
  /** By `dLegerSelfId`. */
  degradations: Readonly<Record<string, Degradation>>
  witnesses: readonly WitnessStatus[]
  invalidDenials: readonly InvalidDenial[]
  sameClientIds: readonly SameClientId[]
  idleConsumers: readonly IdleConsumer[]
  rejectedConsumers: readonly RejectedConsumer[]
  rejectedClients: readonly RejectedClient[]
}

export interface Codec<Value> {
  encode(value: Value): string
  decode(text: string): Value | undefined
}

function numeric(format: RegExp, isInRange = Number.isFinite): Codec<number> {
  const isValid = (text: string): boolean => format.test(text) && isInRange(Number(text))
  return { encode: String, decode: (text) => (isValid(text) ? Number(text) : undefined) }
}

function oneOf<Value>(values: readonly Value[]): Codec<Value> {
  return { encode: String, decode: (text) => values.find((value) => String(value) === text) }
}

function list<Item>(item: Codec<Item>, separator: string): Codec<readonly Item[]> {
  return {
    encode: (items) => items.map((one) => item.encode(one)).join(separator),
    decode(text) {
      const parts = text.split(separator).filter((part) => part !== '')
      const items = parts.map((part) => item.decode(part)).filter((one) => one !== undefined)
      return items.length === parts.length ? items : undefined
    },
  }
}

function pair<Left, Right>(
  left: Codec<Left>,
  separator: string,
  right: Codec<Right>,
): Codec<readonly [Left, Right]> {
  return {
    encode: ([first, second]) => left.encode(first) + separator + right.encode(second),
    decode(text) {
      const at = text.lastIndexOf(separator)
      const first = left.decode(text.slice(0, at))
      const second = right.decode(text.slice(at + 1))
      return at < 0 || first === undefined || second === undefined ? undefined : [first, second]
    },
  }
}

type Check = (value: unknown) => boolean

const isText: Check = (value) => typeof value === 'string'
const isFlag: Check = (value) => typeof value === 'boolean'
const isDegradation: Check = (value) => DEGRADATIONS.some((one) => one === value)

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function optional(check: Check): Check {
  return (value) => value === undefined || check(value)
}

function arrayOf(check: Check): Check {
  return (value) => Array.isArray(value) && value.every(check)
}

/** Further members are allowed, because a newer release may add some. */
function shape(members: Readonly<Record<string, Check>>): Check {
  return (value) =>
    isObject(value) && Object.entries(members).every(([name, check]) => check(value[name]))
}

function json<Value>(check: Check): Codec<Value> {
  return {
    encode: (value) => JSON.stringify(value),
    decode(text) {
      try {
        const value: unknown = JSON.parse(text)
        return check(value) ? (value as Value) : undefined
      } catch {
        return undefined
      }
    },
  }
}

/** A JSON array, or the empty string for an empty one. */
function objects<Item>(members: Record<keyof Item, Check>): Codec<readonly Item[]> {
  const array = json<readonly Item[]>(arrayOf(shape(members)))
  return {
    encode: (items) => (items.length === 0 ? '' : array.encode(items)),
    decode: (text) => (text === '' ? [] : array.decode(text)),
  }
}

const ACL_ENTRY: Record<keyof AclEntry, Check> = {
  policyType: (value) => value === 'Custom' || value === 'Default',
  resource: isText,
  actions: arrayOf(isText),
  sourceIps: optional(arrayOf(isText)),
  decision: (value) => value === 'Allow' || value === 'Deny',
}
const TEXT: Codec<string> = { encode: String, decode: String }
const NUMBER = numeric(/^-?\d+(\.\d+)?(e[+-]?\d+)?$/i)
const COUNT = numeric(/^\d+$/)
const UPTIME = /^\[ (\d+) days, (\d+) hours, (\d+) minutes, (\d+) seconds \]$/
const LIMIT_USAGES = /^(\w+=([\d.]+|Infinity)\/([\d.]+|Infinity)(,|$))*$/
const ACCESS_PROBLEM = {
  user: isText,
  resource: optional(isText),
  actions: optional(arrayOf(isText)),
  isInFile: optional(isFlag),
  grant: optional(shape(ACL_ENTRY)),
  obstacle: optional(shape(ACL_ENTRY)),
}

export const CODECS: { readonly [Name in keyof CodecValues]: Codec<CodecValues[Name]> } = {
  text: TEXT,
  flag: oneOf([true, false]),
  number: NUMBER,
  integer: numeric(/^-?\d+$/, Number.isSafeInteger),
  count: COUNT,
  counts: list(COUNT, ','),
  hundredths: { ...NUMBER, encode: (value) => value.toFixed(2) },
  ratio: { ...NUMBER, encode: (ratio) => (ratio < 0 ? '-1.0' : ratio.toFixed(2)) },
  rates: list(NUMBER, ' '),
  uptimeSeconds: {
    encode(seconds) {
      const days = Math.floor(seconds / 86_400)
      const hours = Math.floor(seconds / 3_600) % 24
      const minutes = Math.floor(seconds / 60) % 60
      return `[ ${days} days, ${hours} hours, ${minutes} minutes, ${seconds % 60} seconds ]`
    },
    decode(text) {
      const [, days = 0, hours = 0, minutes = 0, seconds] = UPTIME.exec(text)?.map(Number) ?? []
      return seconds === undefined ? undefined : ((days * 24 + hours) * 60 + minutes) * 60 + seconds
    },
  },
  names: list(TEXT, ','),
  replicaIds: list(TEXT, ';'),
  role: oneOf(ROLES),
  diskLevel: oneOf(Object.values(DiskLevel)),
  backupState: oneOf(BACKUP_STATES),
  deletionObstacle: oneOf(DELETION_OBSTACLES),
  retentionHolders: objects<RetentionHolder>({
    kind: (value) => HOLDER_KINDS.some((kind) => kind === value),
    group: isText,
    topic: isText,
    keptBytes: Number.isFinite,
    command: isText,
  }),
  delayProgress: pair(COUNT, ',', COUNT),
  limitUsages: {
    encode: formatLimitUsages,
    decode: (text) => (LIMIT_USAGES.test(text) ? parseLimitUsages(text) : undefined),
  },
  limitHits: list(pair(TEXT, ':', oneOf(CONSUMER_LIMITS)), ','),
  slowClients: list(pair(TEXT, '=', COUNT), ','),
  degradations: json((value) => isObject(value) && Object.values(value).every(isDegradation)),
  witnesses: objects<WitnessStatus>({
    id: isText,
    address: isText,
    votes: isFlag,
    connected: isFlag,
    behindBytes: Number.isFinite,
    release: optional(isText),
    recovering: optional(isFlag),
    replicating: optional(isFlag),
    roundTripMs: optional(Number.isFinite),
    degraded: optional(isDegradation),
    disk: optional(shape({ freeBytes: Number.isFinite, fullInMs: Number.isFinite })),
  }),
  invalidDenials: objects<InvalidDenial>({ ...ACL_ENTRY, subject: isText }),
  sameClientIds: objects<SameClientId>({
    group: isText,
    clientId: isText,
    consumers: Number.isInteger,
    addresses: arrayOf(isText),
  }),
  idleConsumers: objects<IdleConsumer>({
    group: isText,
    clientId: isText,
    busyClientId: isText,
    heldCount: Number.isInteger,
    heldMs: Number.isFinite,
  }),
  rejectedConsumers: objects<RejectedConsumer>({ group: isText, ...ACCESS_PROBLEM }),
  rejectedClients: objects<RejectedClient>({
    role: (value) => value === 'consumer' || value === 'producer',
    group: optional(isText),
    topic: optional(isText),
    cause: isText,
    remark: isText,
    count: Number.isInteger,
    durationMs: Number.isFinite,
    access: optional(shape(ACCESS_PROBLEM)),
  }),
}
