/** Shows ACLs as brokers have stored them, and says where a Deny denies less than it seems to. */

import { type AclEntry, allowedDespite, entryText, resourceProblem } from '@ringledger/acl'
import { visible } from '@ringledger/base'
import { columns, type Section } from '../client/view.ts'

export type StoredEntry = AclEntry & { readonly broker: string; readonly subject: string }

export function aclTable(entries: readonly StoredEntry[], title?: string): Section {
  return {
    kind: 'table',
    ...(title !== undefined && { title }),
    columns: columns(
      'Broker address',
      'User',
      'Resource',
      'Actions',
      'Decision',
      'Source IP',
      'Policy',
    ),
    rows: entries.map(
      ({ broker, subject, resource, actions, decision, sourceIps = [], policyType }) => {
        return [broker, subject, resource, actions.join(), decision, sourceIps.join(), policyType]
      },
    ),
    empty: 'no matching ACL',
  }
}

/** `all`: the entries of that user on that broker. */
export function warningsAbout(entry: StoredEntry, all: readonly AclEntry[]): string[] {
  const name = `"${entryText(entry)}" of ${entry.subject}`
  const problem = resourceProblem(entry)
  if (problem !== undefined) return [`${name} has an invalid resource: ${problem}`]
  if (entry.decision === 'Allow') return []
  // Each of them reads or writes messages.
  const left = (['Pub', 'Sub', 'Get'] as const).flatMap((action) => {
    const allowing = allowedDespite(all, entry, action)
    return allowing === undefined ? [] : `${action} through ${allowing.resource}`
  })
  return left.length === 0 ? [] : [`${name} still leaves ${left.join(', ')}`]
}

export function warningLines(warnings: readonly string[]): string {
  return [...new Set(warnings)].map((text) => `warning: ${visible(text)}\n`).join('')
}
