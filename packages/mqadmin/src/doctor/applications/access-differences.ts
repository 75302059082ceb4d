/**
 * Findings about users, ACLs and quotas that differ between broker groups. Invariant: a difference
 * may be a missed revocation, so no advice grants access without naming that alternative.
 */

import {
  type AclEntry,
  entryText,
  isSameEntry,
  keyOf,
  resourceProblem,
  splitResources,
  weakenedDenial,
} from '@ringledger/acl'
import { firstNotBefore, shellWord, visible } from '@ringledger/base'
import { secretsDiffer } from '@ringledger/protocol'
import { entryFrom } from '../../queries/access-tables.ts'
import { ALL_USERS, type Attributes, additions } from '../../scaling/user-quotas.ts'
import type { Fields, Finding, Metadata } from '../facts/facts.ts'
import { deleteAclCommand, updateAclCommand } from './acl-remedies.ts'

/** By the type and the name of a resource: the broker groups that serve it together. */
type Shared = Readonly<Record<string, ReadonlyMap<string, readonly Metadata[]>>>

interface Pair {
  readonly source: Metadata
  readonly target: Metadata
  /** Whether an ACL entry concerns both. */
  matters(entry: { readonly resource?: unknown }): boolean
}

export function accessDifferences(cluster: readonly Metadata[], shared: Shared): Finding[] {
  // By kind, user and the broker group to change, so that several sources give one finding.
  const findings = new Map<string, Finding>()
  for (const pair of cluster.flatMap((one) =>
    cluster.flatMap((other) => pairOf(one, other, shared)),
  )) {
    const { source, target } = pair
    for (const name of [ALL_USERS, ...(source.users?.keys() ?? [])]) {
      for (const finding of differencesOf(name, pair)) {
        const keyAt = (host: Metadata): string => `${finding.kind} ${host.name} ${name}`
        if (!findings.has(keyAt(source))) findings.set(keyAt(target), finding)
      }
    }
  }
  return [...findings.values()]
}

function pairOf(source: Metadata, target: Metadata, shared: Shared): Pair[] {
  const isOnBoth = (hosts: readonly Metadata[] = []): boolean =>
    hosts.includes(source) && hosts.includes(target)
  const sortedNames: Record<string, string[]> = {}
  const matters: Pair['matters'] = ({ resource }) => {
    const [, type = '', name = '', wildcard] =
      /^(Topic|Group):(.*?)(\*)?$/.exec(String(resource)) ?? []
    const hosts = shared[type]
    if (hosts === undefined) return true
    if (wildcard === undefined) return isOnBoth(hosts.get(name))
    sortedNames[type] ??= [...hosts.keys()].filter((one) => isOnBoth(hosts.get(one))).sort()
    return hasPrefix(sortedNames[type], name)
  }
  return source !== target && matters({ resource: 'Topic:*' }) ? [{ source, target, matters }] : []
}

/** A binary search, because every user may have its own prefix. */
function hasPrefix(sortedNames: readonly string[], prefix: string): boolean {
  const first = firstNotBefore(0, sortedNames.length, (at) => sortedNames[at]! < prefix)
  return sortedNames[first]?.startsWith(prefix) ?? false
}

function differencesOf(name: string, pair: Pair): Finding[] {
  if (name === ALL_USERS) return quotaDifferences(name, pair)
  const { source, target, matters } = pair
  const [user, other] = [source.users?.get(name), target.users?.get(name)]
  if (user === undefined || target.users === undefined) return []
  const isSuper = user.userType === 'Super'
  const entries = source.acls?.get(name) ?? []
  const topics = entries.filter(({ resource }) => !String(resource).startsWith('Group:'))
  if (!isSuper && topics.length > 0 && !topics.some(matters)) return []
  if (other === undefined) return [missingUser(name, pair, entries.length > 0)]
  // Neither ACLs nor quotas apply to a super user.
  const limits = isSuper || other.userType === 'Super' ? [] : [aclDifferences, quotaDifferences]
  return [
    ...userDifferences(name, pair, user, other),
    ...limits.flatMap((find) => find(name, pair)),
  ]
}

function copyUser(name: string, from: Metadata, to: Metadata): string {
  return `mqadmin copyUser -f ${shellWord(from.address)} -t ${shellWord(to.address)} -u ${shellWord(name)}`
}

function copyAcl(name: string, from: Metadata, to: Metadata): string {
  return `mqadmin copyAcl -f ${shellWord(from.address)} -t ${shellWord(to.address)} -s ${shellWord(`User:${name}`)}`
}

function missingUser(name: string, { source, target }: Pair, hasAcl: boolean): Finding {
  const acl = hasAcl ? `, and its permissions with: ${copyAcl(name, source, target)}` : ''
  const removal = `mqadmin deleteUser -c ${shellWord(source.cluster)} -u ${shellWord(name)}`
  return {
    kind: 'usersDiffer',
    problem: `the user ${name} exists on ${source.name}, but not on ${target.name}`,
    advice: `if it was deleted on purpose: ${removal}. Otherwise copy it with: ${copyUser(name, source, target)}${acl}`,
  }
}

function userDifferences(
  name: string,
  { source, target }: Pair,
  user: Fields,
  other: Fields,
): Finding[] {
  const fields = [
    user.userType !== other.userType && 'type',
    user.userStatus !== other.userStatus && 'status',
    secretsDiffer(String(user.passwordDigest), String(other.passwordDigest)) && 'password',
  ].filter(Boolean)
  if (fields.length === 0) return []
  const superAt = user.userType === 'Super' ? source : target
  const superNote = fields.includes('type')
    ? `; on ${superAt.name} it is a super user, which no ACL limits`
    : ''
  const problem = `the user ${name} has another ${fields.join(' and ')} on ${source.name} than on ${target.name}${superNote}`
  const advice = `if ${source.name} is right: ${copyUser(name, source, target)}. Otherwise: ${copyUser(name, target, source)}`
  return [{ kind: 'usersDiffer', problem, advice }]
}

function aclDifferences(name: string, { source, target, matters }: Pair): Finding[] {
  if (target.acls === undefined) return []
  const [own, others] = [entriesAt(source, name), entriesAt(target, name)]
  const differing = [...own.values()].filter(
    (one) =>
      !isSameEntry(one, others.get(keyOf(one))) &&
      matters(one) &&
      resourceProblem(one) === undefined,
  )
  // An Allow that is copied first would open what a missing Deny closes.
  const entry = differing.find(({ decision }) => decision === 'Deny') ?? differing[0]
  if (entry === undefined) return []
  const more = differing.length > 1 ? `, and for ${differing.length - 1} more` : ''
  const problem = `the user ${name} has other permissions for ${entry.resource} on ${source.name} than on ${target.name}${more}`
  const other = others.get(keyOf(entry))
  const reverse =
    other === undefined ? removal(name, entry, source) : replacement(name, other, source)
  const advice = `if ${source.name} is right: ${replacement(name, entry, target)}. Otherwise: ${reverse}`
  return [{ kind: 'aclsDiffer', problem: visible(problem), advice: visible(advice) }]
}

function entriesAt({ acls }: Metadata, name: string): Map<string, AclEntry> {
  return new Map(
    acls
      ?.get(name)
      ?.map(entryFrom)
      .map((entry) => [keyOf(entry), entry]),
  )
}

function replacement(name: string, entry: AclEntry, host: Metadata): string {
  const denial = weakenedDenial([...entriesAt(host, name).values()], entry)
  const manually = `store "${entryText(entry)}" on ${host.name}`
  if (denial !== undefined) return `${manually}, which weakens "${entryText(denial)}"`
  // The name of a light queue may contain a separator.
  if (splitResources(entry.resource)[0] !== entry.resource) return manually
  return updateAclCommand(['-b', host.address], `User:${name}`, entry)
}

function removal(name: string, entry: AclEntry, host: Metadata): string {
  if (entry.decision === 'Deny') return `delete "${entryText(entry)}" on ${host.name}`
  return deleteAclCommand(['-b', host.address], `User:${name}`, entry)
}

function quotaDifferences(name: string, { source, target }: Pair): Finding[] {
  if (source.quotas === undefined || target.quotas === undefined) return []
  const [subject, flags] =
    name === ALL_USERS
      ? ['the default for users', ['--default']]
      : [`the user ${name}`, ['-u', name]]
  const attributesAt = ({ quotas }: Metadata): Attributes => quotas?.get(name) ?? {}
  const update = ({ address }: Metadata): string =>
    ['mqadmin updateQuota -b', ...[address, ...flags, '-a'].map(shellWord)].join(' ')
  return missingLimits(subject, [source], attributesAt, update, [target])
}

/**
 * Rates are per broker group, so their values may differ, but a limit that one of `targets` has no
 * value for was probably forgotten. `update` gives the command up to the attribute changes.
 */
export function missingLimits(
  subject: string,
  sources: readonly Metadata[],
  attributesAt: (host: Metadata) => Attributes,
  update: (host: Metadata) => string,
  targets: readonly Metadata[] = sources,
): Finding[] {
  return targets.flatMap<Finding>((target) => {
    for (const source of sources) {
      const limits = Object.entries(attributesAt(source)).filter(([key]) =>
        key.startsWith('quota.'),
      )
      const changes = additions(Object.fromEntries(limits), attributesAt(target))
      if (changes === '') continue
      return {
        kind: 'quotasDiffer',
        problem: `${subject} has a quota on ${source.name} that it lacks on ${target.name}`,
        advice: `set it there too, to any rate or to unlimited: ${update(target)} ${shellWord(changes)}`,
      }
    }
    return []
  })
}
