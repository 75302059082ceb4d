/**
 * Parses the ACL entries that people write, for the broker, mqadmin and the console. Invariant:
 * every part of the input is in the result, or the input is rejected. Stored rows are read by
 * `readAcl` instead, because they must load whatever these rules are.
 */

import type { AclEntry } from '@ringledger/protocol'
import { isRetryTopic, LIGHT_TOPIC_PREFIX } from '@ringledger/protocol'
import {
  ACTIONS,
  addressesIn,
  isObject,
  type Policy,
  type PolicyEntry,
  RESOURCE_TYPES,
  readResource,
  wordIn,
} from '@ringledger/store/access'

export type { AclEntry }

export class AclSyntaxError extends Error {}

/** Of one ACL entry, which bounds the work for a request. */
export const MAX_ADDRESSES = 256
/** Chinese input methods type the full-width forms. */
const PUNCTUATION = ',;，；、'
const WORD_SEPARATOR = new RegExp(`[${PUNCTUATION}\\s]`)
/** Any other blank stays in its resource, so that `Topic:order *` never yields `*`. */
const RESOURCE_SEPARATOR = new RegExp(
  `[${PUNCTUATION}]|\\s(?=(?:${RESOURCE_TYPES.join('|')}):)`,
  'i',
)
const SECOND_RESOURCE = new RegExp(`[${PUNCTUATION}\\s](?:${RESOURCE_TYPES.join('|')}):`, 'i')

/** Splits a typed list of actions or addresses. */
export function splitWords(text: string): string[] {
  return text.split(WORD_SEPARATOR).filter((word) => word !== '')
}

export function splitResources(text: string): string[] {
  return text.split(RESOURCE_SEPARATOR).flatMap((part) => part.trim() || [])
}

/** The `policies` of a request. @throws AclSyntaxError */
export function parsePolicies(policies: unknown): AclEntry[] {
  const found = new Map<string, AclEntry>()
  for (const policy of itemsOf(policies, 'policies')) {
    const fields = fieldsOf(policy, 'policy', ['policyType', 'entries'])
    const policyType = parsePolicyType(fields.policyType)
    for (const value of itemsOf(fields.entries, 'entries')) {
      const entry = { policyType, ...parseEntry(value) }
      if (!isSameEntry(found.get(keyOf(entry)) ?? entry, entry)) {
        throw new AclSyntaxError(
          `${entry.resource} has two entries, but a policy holds only one per resource`,
        )
      }
      found.set(keyOf(entry), entry)
    }
  }
  return [...found.values()]
}

/** @throws AclSyntaxError */
export function parsePolicyType(value: unknown): Policy['policyType'] {
  return parseWord(['Custom', 'Default'], value || 'Custom', 'policy type')
}

function parseEntry(value: unknown): PolicyEntry {
  const fields = fieldsOf(value, 'entry', ['resource', 'actions', 'sourceIps', 'decision'])
  const decision = parseWord(['Allow', 'Deny'], fields.decision, 'decision')
  const resource = parseResource(fields.resource, decision)
  const actions = itemsOf(fields.actions, 'actions').map((action) =>
    parseWord([...ACTIONS, 'All'], action, 'action'),
  )
  const sourceIps = parseAddresses(fields.sourceIps ?? [])
  return {
    resource,
    actions: [...new Set(actions)],
    decision,
    ...(sourceIps.length > 0 && { sourceIps }),
  }
}

/** @throws AclSyntaxError */
export function parseResource(value: unknown, decision: PolicyEntry['decision']): string {
  const text = typeof value === 'string' ? value.trim() : ''
  const problem = resourceProblem({ resource: text, decision })
  if (problem === undefined) return readResource(text) as string
  throw new AclSyntaxError(`invalid resource ${quoted(value)}: ${problem}`)
}

/** Why the resource does not match what it seems to; undefined if it is valid. */
export function resourceProblem({
  resource,
  decision,
}: Pick<PolicyEntry, 'resource' | 'decision'>): string | undefined {
  if (resource === '*') return undefined
  const [type] = readResource(resource)?.split(':') ?? []
  if (type === undefined)
    return 'write Topic:name, Group:name, Cluster:name or *, with a name of at most 255 characters'
  const name = resource.slice(type.length + 1)
  if (SECOND_RESOURCE.test(name)) return 'it is a list, where one resource is expected'
  if (name.slice(0, -1).includes('*')) return '* is a wildcard only at the end'
  const isFreeText = type === 'Cluster' || name.startsWith(LIGHT_TOPIC_PREFIX)
  // The topics that are named after a cluster or a broker may contain a dot.
  const [character] = (isFreeText ? /^\s|\p{C}/u : /[^\w%|.*-]|\.\*?$/u).exec(name) ?? []
  if (character !== undefined) return `unexpected ${quoted(character)} in the name`
  // Scripts for Apache RocketMQ allow these, which is harmless.
  if (decision === 'Allow') return undefined
  if (type === 'Namespace')
    return 'no request is checked against a namespace; deny Topic:namespace%* and Group:namespace%*'
  return isRetryTopic(name)
    ? 'a retry topic has the permissions of its consumer group; deny Group:name'
    : undefined
}

function parseAddresses(value: unknown): string[] {
  if (!Array.isArray(value) || value.length > MAX_ADDRESSES) {
    throw new AclSyntaxError(`sourceIps must be a list of at most ${MAX_ADDRESSES} addresses`)
  }
  return value.map((item) => {
    if (typeof item === 'string' && addressesIn([item.trim()]) !== undefined) return item.trim()
    throw new AclSyntaxError(
      `invalid source address ${quoted(item)}: write 10.1.2.3 or 10.1.0.0/16`,
    )
  })
}

function parseWord<const Word extends string>(
  words: readonly Word[],
  value: unknown,
  what: string,
): Word {
  const word = wordIn(words, typeof value === 'string' ? value.trim() : value)
  if (word !== undefined) return word
  throw new AclSyntaxError(`unknown ${what} ${quoted(value)}: use one of ${words.join(', ')}`)
}

function itemsOf(value: unknown, what: string): unknown[] {
  if (Array.isArray(value) && value.length > 0) return value
  throw new AclSyntaxError(`${what} must be a list with at least one item`)
}

/** An ignored `sourceIp`, for example, would allow every address. */
function fieldsOf(value: unknown, what: string, names: readonly string[]): Record<string, unknown> {
  if (!isObject(value)) throw new AclSyntaxError(`each ${what} must be an object`)
  const unknown = Object.keys(value).find((name) => !names.includes(name) && value[name] !== null)
  if (unknown === undefined) return value
  throw new AclSyntaxError(`unknown ${what} field ${quoted(unknown)}: use ${names.join(', ')}`)
}

/** Shows the invisible characters of pasted text. */
function quoted(value: unknown): string {
  const text = typeof value === 'object' && value !== null ? '…' : String(value ?? '')
  const escaped = (one: string): string => `\\u{${one.codePointAt(0)?.toString(16)}}`
  return `"${text.slice(0, 100).replace(/(?! )[\p{C}\p{Z}]/gu, escaped)}"`
}

export function keyOf({ policyType, resource }: Pick<AclEntry, 'policyType' | 'resource'>): string {
  return `${policyType} ${resource}`
}

/** The order of actions and addresses does not matter. */
export function isSameEntry(left: AclEntry, right: AclEntry | undefined): boolean {
  const textOf = (entry: AclEntry): string =>
    `${keyOf(entry)} ${entry.decision} ${entry.actions.toSorted()} ${entry.sourceIps?.toSorted() ?? ''}`
  return right !== undefined && textOf(left) === textOf(right)
}

export function entriesOf(policies: readonly Policy[] = []): AclEntry[] {
  return policies.flatMap(({ policyType, entries }) =>
    entries.map((entry) => ({ policyType, ...entry })),
  )
}

/** Of several entries with the same key, the last one counts. */
export function policiesOf(entries: readonly AclEntry[]): Policy[] {
  const unique = new Map(entries.map((entry) => [keyOf(entry), entry])).values()
  return Array.from(
    Map.groupBy(unique, ({ policyType }) => policyType),
    ([policyType, own]) => ({
      policyType,
      entries: own.map(({ policyType: _, ...entry }) => entry),
    }),
  )
}

/** For messages: `Deny Pub,Sub on Topic:orders from 10.1.0.0/16`. */
export function entryText({
  policyType,
  resource,
  actions,
  decision,
  sourceIps,
}: AclEntry): string {
  const from = sourceIps?.length ? ` from ${sourceIps.join()}` : ''
  const policy = policyType === 'Default' ? ' in the default policy' : ''
  return `${decision} ${actions.join()} on ${resource}${from}${policy}`
}
