/**
 * How the entries of one user affect each other, for remedies and warnings. Invariant: a proposed
 * entry adds one action on one resource, removes nothing, and overrides no Deny. Pure.
 */
import type { GrantProposal, InvalidDenial } from '@ringledger/protocol'
import type { AccessTables, Action, DataVersion } from '@ringledger/store/state'
import {
  type AclEntry,
  entriesOf,
  keyOf,
  MAX_ADDRESSES,
  policiesOf,
  resourceProblem,
} from './acl-syntax.ts'
import { type Need, Permissions } from './permissions.ts'

/** Whether a client's text means only itself in a list of resources, and in an ACL file. */
export function isLiteralResource(resource: string): boolean {
  return (
    /^(Topic|Group):[\w%|$/.@+#-]+$/.test(resource) &&
    resourceProblem({ resource, decision: 'Allow' }) === undefined
  )
}

/** For a client at `host` that lacks the first action of `need`. */
export function proposeGrant(
  entries: readonly AclEntry[],
  need: Need,
  host: string | undefined,
): GrantProposal {
  const [resource, action] = [`${need.type}:${need.name}`, need.actions[0] as Action]
  if (!isLiteralResource(resource)) return {}
  const added: AclEntry = { policyType: 'Custom', resource, actions: [action], decision: 'Allow' }
  const allowing = entries.filter(({ decision }) => decision === 'Allow')
  const related = allowing.filter((entry) => covers(entry, added))
  const obstacle =
    weakenedDenial(entries, added) ?? related.find((entry) => hasAction(entry, action))
  if (obstacle !== undefined) return { obstacle }
  const replaced = related.find((entry) => keyOf(entry) === keyOf(added))
  // A user that is confined to some addresses stays confined to them.
  const models = replaced ? [replaced] : related.length > 0 ? related : allowing
  const isConfined = models.length > 0 && models.every(({ sourceIps }) => sourceIps?.length)
  const sourceIps = [...new Set(models.flatMap((entry) => entry.sourceIps ?? []))]
  const actions = [...(replaced?.actions ?? []), action]
  const grant = { ...added, actions, ...(isConfined && { sourceIps }) }
  if (isConfined && sourceIps.length > MAX_ADDRESSES) return {}
  const verdict = new Permissions({ policies: policiesOf([grant]) }).verdict(need, host)
  return verdict === 'allowed' ? { grant } : { obstacle: models[0] as AclEntry }
}

/** A Deny that may deny less once `stored` has been stored. */
export function weakenedDenial(
  entries: readonly AclEntry[],
  stored: AclEntry,
): AclEntry | undefined {
  return entries.find((entry) => {
    if (entry.decision !== 'Deny') return false
    if (keyOf(entry) !== keyOf(stored)) return overrides(stored, entry)
    const { decision, sourceIps = [] } = stored
    const hasAddresses = sourceIps.length === 0 || `${sourceIps}` === `${entry.sourceIps}`
    return !(
      decision === 'Deny' &&
      hasAddresses &&
      entry.actions.every((one) => hasAction(stored, one))
    )
  })
}

/** The Allow through which the user has `action` on all resources of `denial` in spite of it. */
export function allowedDespite(
  entries: readonly AclEntry[],
  denial: AclEntry,
  action: Action,
): AclEntry | undefined {
  const matching = entries.filter((entry) => hasAction(entry, action) && covers(entry, denial))
  const denials = matching.filter(({ decision }) => decision === 'Deny')
  return matching.find(
    (entry) => entry.decision === 'Allow' && denials.every((one) => overrides(entry, one)),
  )
}

/** Whether `entry` allows a request that `denial` matches too. */
function overrides(entry: AclEntry, denial: AclEntry): boolean {
  const sharesAction =
    hasAction(entry, 'All') || entry.actions.some((one) => hasAction(denial, one))
  if (entry.decision === 'Deny' || !sharesAction) return false
  if (entry.policyType === denial.policyType) return covers(denial, entry)
  return entry.policyType === 'Custom' && (covers(denial, entry) || covers(entry, denial))
}

function covers({ resource: wide }: AclEntry, { resource }: AclEntry): boolean {
  return wide.endsWith('*') ? resource.startsWith(wide.slice(0, -1)) : wide === resource
}

function hasAction({ actions }: AclEntry, action: string): boolean {
  return actions.includes(action) || actions.includes('All')
}

/** The others appear once these are corrected. */
const MAX_REPORTED = 20
/** Tools poll the broker's status, and ACLs rarely change. */
const invalidByVersion = new WeakMap<DataVersion, InvalidDenial[]>()

/** The Deny entries with an invalid resource that Apache RocketMQ or a release before 0.5.0 has stored. */
export function invalidDenials({
  acls,
  version,
}: Pick<AccessTables, 'acls' | 'version'>): InvalidDenial[] {
  const found =
    invalidByVersion.get(version) ??
    acls
      .values()
      .flatMap(({ subject, policies }) =>
        entriesOf(policies)
          .filter((entry) => entry.decision === 'Deny' && resourceProblem(entry) !== undefined)
          .map((entry) => ({ ...entry, subject })),
      )
      .take(MAX_REPORTED)
      .toArray()
  invalidByVersion.set(version, found)
  return found
}
