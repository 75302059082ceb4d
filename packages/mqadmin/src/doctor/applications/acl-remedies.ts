/**
 * Advice that changes an ACL, and the finding about invalid Deny entries. Invariant: a printed
 * command changes one entry, and never weakens a valid Deny.
 */

import {
  type AclEntry,
  entryText,
  isLiteralResource,
  isSameEntry,
  resourceProblem,
} from '@ringledger/acl'
import { shellWord, visible } from '@ringledger/base'
import type { RejectedConsumer } from '@ringledger/protocol'
import type { ClusterFacts, Finding, NodeFacts } from '../facts/facts.ts'
import { latestOf } from '../facts/group-state.ts'
import { clusterOf } from '../facts/remedy-commands.ts'

type Scope = readonly ['-b' | '-c', string]

export function updateAclCommand(scope: Scope, subject: string, entry: AclEntry): string {
  const from = entry.sourceIps?.length ? ['-i', entry.sourceIps.join()] : []
  const values = ['-a', entry.actions.join(), '-d', entry.decision, ...from]
  return [
    'mqadmin updateAcl',
    ...[...selection(scope, subject, entry), ...values].map(shellWord),
  ].join(' ')
}

export function deleteAclCommand(scope: Scope, subject: string, entry: AclEntry): string {
  return ['mqadmin deleteAcl', ...selection(scope, subject, entry).map(shellWord)].join(' ')
}

function selection(scope: Scope, subject: string, { resource, policyType }: AclEntry): string[] {
  const policy = policyType === 'Custom' ? [] : ['--policyType', policyType]
  return [...scope, '-s', subject, '-r', resource, ...policy]
}

/** What one replica says about a missing permission. */
export interface PermissionReport
  extends Pick<RejectedConsumer, 'actions' | 'isInFile' | 'grant' | 'obstacle'> {
  readonly node: NodeFacts
}

export interface MissingPermission {
  readonly user: string
  readonly action: 'Pub' | 'Sub'
  /** A client has chosen this text. */
  readonly resource: string
}

export function missingPermissionText({ user, action, resource }: MissingPermission): string {
  const shown = isLiteralResource(resource)
    ? resource
    : 'a name with special characters, which the broker logs'
  return `the user ${user} lacks the permission ${action} on ${shown}`
}

/** `reports`: those of all replicas about this permission. */
export function missingPermissionAdvice(
  facts: ClusterFacts,
  { user, action, resource }: MissingPermission,
  reports: readonly PermissionReport[],
): string {
  const stop = `stop that ${action === 'Pub' ? 'producer' : 'consumer'}`
  if (!isLiteralResource(resource)) return `${stop}, or correct the name in its configuration`
  const obstacle = reports.find((report) => report.obstacle)?.obstacle
  if (obstacle?.decision === 'Deny')
    return `${stop}, unless this entry of the user is wrong: ${entryText(obstacle)}`
  if (obstacle !== undefined)
    return `${stop}, or run it at an address of this entry of the user: ${entryText(obstacle)}`
  const inFile = reports.find(({ isInFile }) => isInFile)
  if (inFile !== undefined) {
    const [type, name] = resource.split(':')
    const held = ['Pub', 'Sub'].filter((one) => one === action || inFile.actions?.includes(one))
    return `${stop}, or grant the permission: list ${name}=${held.join('|').toUpperCase()} in the ${type === 'Group' ? 'groupPerms' : 'topicPerms'} of that account, in the ACL file of every replica`
  }
  const commands = grantCommands(facts, `User:${user}`, reports)
  if (commands.length === 0)
    return `${stop}, or review the user's status and ACL, and add the permission`
  return `${stop}, or grant the permission: ${commands.join('; ')}`
}

/** A follower's ACL may be outdated, and a broker group that reports nothing may have a Deny. */
function grantCommands(
  facts: ClusterFacts,
  subject: string,
  reports: readonly PermissionReport[],
): string[] {
  const grants = reports.flatMap(({ node, grant }) =>
    node.id === 0 && grant ? { node, grant } : [],
  )
  const commands = grants.map(({ node, grant }) => {
    const cluster = clusterOf(facts, node.broker)
    const agrees = (broker: string): boolean =>
      grants.some((other) => other.node.broker === broker && isSameEntry(grant, other.grant))
    const isUnanimous = facts.nodes.every(
      ({ broker }) => clusterOf(facts, broker) !== cluster || agrees(broker),
    )
    return updateAclCommand(isUnanimous ? ['-c', cluster] : ['-b', node.address], subject, grant)
  })
  return [...new Set(commands)]
}

export function findInvalidDenials(facts: ClusterFacts): Finding[] {
  const findings = new Map<string, Finding>()
  for (const node of facts.nodes.filter(({ id }) => id === 0)) {
    for (const entry of latestOf(node)?.optional('invalidDenials') ?? []) {
      const removal = deleteAclCommand(['-c', clusterOf(facts, node.broker)], entry.subject, entry)
      findings.set(removal, {
        kind: 'invalidDenial',
        problem: visible(
          `the entry "${entryText(entry)}" of ${entry.subject} denies less than it seems to: ${resourceProblem(entry)}`,
        ),
        advice: visible(
          `create the Deny that was meant with createAcl, and then delete this one: ${removal}`,
        ),
      })
    }
  }
  return [...findings.values()]
}
