/**
 * Users and ACLs in RocketMQ 5's format: the rows of the replicated tables, and their validation
 * for requests, files and records. Invariant: a valid row has only known enum values, and at most
 * one entry per resource in a policy.
 */
import { BlockList, isIP } from 'node:net'
import { isObject } from './configs.ts'

export interface UserRow {
  readonly username: string
  /** The secret with which the user signs requests. It must never be logged. */
  readonly password: string
  readonly userType: 'Super' | 'Normal'
  readonly userStatus: 'enable' | 'disable'
}

export interface PolicyEntry {
  /** `Topic:name`, `Group:prefix*`, `Cluster:*`, or `*` for everything. */
  readonly resource: string
  readonly actions: readonly string[]
  /** Addresses and networks, `10.1.0.0/16`; none: from everywhere. */
  readonly sourceIps?: readonly string[]
  readonly decision: 'Allow' | 'Deny'
}

export interface Policy {
  /** Default policies apply only if no custom policy matches. */
  readonly policyType: 'Custom' | 'Default'
  readonly entries: readonly PolicyEntry[]
}

/** All permissions of a user. */
export interface AclRow {
  /** `User:name` */
  readonly subject: string
  readonly policies: readonly Policy[]
}

export const ACTIONS = ['Pub', 'Sub', 'Create', 'Update', 'Delete', 'Get', 'List'] as const
export type Action = (typeof ACTIONS)[number]
export const RESOURCE_TYPES = ['Topic', 'Group', 'Cluster', 'Namespace'] as const
export type ResourceType = (typeof RESOURCE_TYPES)[number]

const MAX_NAME = 255
const SUBJECT_TYPE = 'User'

export function subjectOf(username: string): string {
  return `${SUBJECT_TYPE}:${username}`
}

/** The user's name in `User:name`; undefined for any other subject. */
export function usernameOf(subject: string): string | undefined {
  const colon = subject.indexOf(':')
  const isUser = wordIn([SUBJECT_TYPE], subject.slice(0, Math.max(colon, 0))) !== undefined
  return isUser && colon + 1 < subject.length ? subject.slice(colon + 1) : undefined
}

/** Returns the user in `value`, or an error text that never contains the password. */
export function readUser(value: unknown): UserRow | string {
  if (!isObject(value)) return 'a user must be an object'
  const { username, password } = value
  if (!isFilled(username)) return 'username can not be blank'
  if (!isFilled(password)) return 'password can not be blank'
  if (username.length > MAX_NAME || password.length > MAX_NAME) {
    return `username and password must have at most ${MAX_NAME} characters`
  }
  if (/\p{Cc}/u.test(username)) return 'username must not contain control characters'
  const userType = wordIn(['Super', 'Normal'] as const, value.userType ?? 'Normal')
  const userStatus = wordIn(['enable', 'disable'] as const, value.userStatus ?? 'enable')
  if (userType === undefined) return 'userType must be Super or Normal'
  if (userStatus === undefined) return 'userStatus must be enable or disable'
  return { username, password, userType, userStatus }
}

/** Returns the stored ACL in `value`, or an error text. Requests have a stricter parser. */
export function readAcl(value: unknown): AclRow | string {
  if (!isObject(value)) return 'an ACL must be an object'
  const { subject, policies } = value
  const username = typeof subject === 'string' ? usernameOf(subject) : undefined
  if (username === undefined) return 'The subject type is null.'
  if (!Array.isArray(policies) || policies.length === 0) return 'The policies is empty.'
  const known = new Map<Policy['policyType'], Map<string, PolicyEntry>>()
  for (const policy of policies) {
    const problem = readPolicy(policy, known)
    if (problem !== undefined) return problem
  }
  return {
    subject: subjectOf(username),
    policies: Array.from(known, ([policyType, entries]) => ({
      policyType,
      entries: [...entries.values()],
    })),
  }
}

function readPolicy(
  policy: unknown,
  known: Map<Policy['policyType'], Map<string, PolicyEntry>>,
): string | undefined {
  if (!isObject(policy)) return 'a policy must be an object'
  const policyType = wordIn(['Custom', 'Default'] as const, policy.policyType ?? 'Custom')
  if (policyType === undefined) return 'policyType must be Custom or Default'
  const { entries } = policy
  if (!Array.isArray(entries) || entries.length === 0) return 'The policy entries is empty.'
  const ofType = known.getOrInsertComputed(policyType, () => new Map<string, PolicyEntry>())
  for (const value of entries) {
    const entry = readEntry(value)
    if (typeof entry === 'string') return entry
    ofType.set(entry.resource, entry)
  }
  return undefined
}

function readEntry(value: unknown): PolicyEntry | string {
  if (!isObject(value)) return 'a policy entry must be an object'
  const resource = readResource(value.resource)
  if (resource === undefined) return 'The resource is null.'
  const actions = readActions(value.actions)
  if (typeof actions === 'string') return actions
  const decision = wordIn(['Allow', 'Deny'] as const, value.decision)
  if (decision === undefined) return 'The decision is null or illegal.'
  const sourceIps = value.sourceIps ?? []
  if (!Array.isArray(sourceIps)) return 'sourceIps must be a list'
  if (addressesIn(sourceIps) === undefined) return 'The source ip is invalid.'
  const entry = { resource, actions, decision }
  return sourceIps.length === 0 ? entry : { ...entry, sourceIps: [...sourceIps] }
}

/** Normalizes a resource. Anything after the first asterisk is ignored. */
export function readResource(value: unknown): string | undefined {
  if (typeof value !== 'string') return undefined
  const text = value.trim()
  if (text === '*') return text
  const colon = text.indexOf(':')
  const type = wordIn(RESOURCE_TYPES, text.slice(0, Math.max(colon, 0)))
  const name = text.slice(colon + 1)
  if (type === undefined || name === '' || name.length > MAX_NAME) return undefined
  return name.endsWith('*') ? `${type}:${name.slice(0, name.indexOf('*'))}*` : `${type}:${name}`
}

function readActions(value: unknown): readonly string[] | string {
  if (!Array.isArray(value)) return 'The actions is empty.'
  const actions = new Set<string>()
  for (const item of value) {
    const action = wordIn([...ACTIONS, 'All', 'Any'] as const, item)
    if (action === 'Any') return 'The actions can not be Any.'
    if (action !== undefined) actions.add(action)
  }
  return actions.size === 0 ? 'The actions is empty.' : [...actions]
}

/** Addresses and networks as a list that can be searched; undefined when one is malformed. */
export function addressesIn(sourceIps: readonly unknown[]): BlockList | undefined {
  const addresses = new BlockList()
  for (const sourceIp of sourceIps) {
    const [address = '', bits, ...more] = String(sourceIp).split('/')
    const version = isIP(address)
    if (version === 0 || more.length > 0) return undefined
    const family = version === 4 ? 'ipv4' : 'ipv6'
    if (bits === undefined) {
      addresses.addAddress(address, family)
      continue
    }
    if (!/^\d{1,3}$/.test(bits) || Number(bits) > (version === 4 ? 32 : 128)) return undefined
    addresses.addSubnet(address, Number(bits), family)
  }
  return addresses
}

function isFilled(value: unknown): value is string {
  return typeof value === 'string' && value.trim() !== ''
}

/** Matches case-insensitively, as RocketMQ does, and returns the list's spelling. */
export function wordIn<Word extends string>(
  words: readonly Word[],
  value: unknown,
): Word | undefined {
  const text = typeof value === 'string' ? value.toLowerCase() : undefined
  return words.find((word) => word.toLowerCase() === text)
}
