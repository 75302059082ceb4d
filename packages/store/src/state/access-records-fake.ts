/** Conflicting user and ACL records, for tests of the tables. */
import { subjectOf } from './access-rows.ts'
import type { AccessRecord } from './access-tables.ts'

const NAMES = ['anna', 'bert', '__proto__'] as const

export const ACCESS_RECORDS: readonly AccessRecord[] = NAMES.flatMap((username): AccessRecord[] => {
  const subject = subjectOf(username)
  const user = { username, password: 'p', userType: 'Normal', userStatus: 'enable' } as const
  const entry = { resource: 'Topic:T', actions: ['Pub'], decision: 'Allow' } as const
  const acl = { subject, policies: [{ policyType: 'Custom', entries: [entry] }] } as const
  const denial = { ...entry, decision: 'Deny' } as const
  return [
    { kind: 'users', users: [user] },
    {
      kind: 'users',
      users: [
        { ...user, password: 'q' },
        { ...user, username: 'cleo' },
      ],
    },
    { kind: 'deleteUser', username },
    { kind: 'rights', acls: [acl] },
    {
      kind: 'rights',
      acls: [{ subject, policies: [{ policyType: 'Custom', entries: [denial] }] }],
    },
    { kind: 'deleteRights', subject },
  ]
})
