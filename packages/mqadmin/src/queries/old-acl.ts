/**
 * Converts the ACL files of RocketMQ 4 (`plain_acl.yml`, `conf/acl/*.yml`) into users and
 * permissions of RocketMQ 5.
 */
import { statSync } from 'node:fs'
import type { FileAccount, Permission } from '@ringledger/acl'
import { type AclEntry, keyOf, readAclFiles, resourceProblem } from '@ringledger/acl'
import { isRetryTopic, SystemTopic } from '@ringledger/protocol'
import { UsageError } from '../client/errors.ts'

export interface OldAccount {
  readonly accessKey: string
  readonly secretKey: string
  readonly isAdmin: boolean
  readonly rights: readonly AclEntry[]
  /** Allowlisted addresses, whose requests were never checked. RocketMQ 5 has no equivalent. */
  readonly openTo: readonly string[]
}

export interface OldAcl {
  readonly accounts: readonly OldAccount[]
  /** The global allowlist of addresses. */
  readonly openTo: readonly string[]
  /** Entries in the files that have no effect. */
  readonly warnings: readonly string[]
}

const ACTIONS = { PUB: 'Pub', SUB: 'Sub' } as const

/** `path`: a file, or a directory with `.yml` files. @throws UsageError */
export function readOldAcl(path: string): OldAcl {
  const { accounts, openTo, problems, warnings } = rulesAt(path)
  if (problems.length > 0) throw new UsageError(problems.join('\n'))
  const untraced = accounts
    .filter(({ isAdmin, topics }) => !isAdmin && topics.get(SystemTopic.TRACE)?.length === 0)
    .map(
      ({ accessKey }) =>
        `${accessKey} has ${SystemTopic.TRACE}=DENY, which RocketMQ 4 ignores for sends; its message traces will now be rejected`,
    )
  return { accounts: accounts.map(accountOf), openTo, warnings: [...warnings, ...untraced] }
}

function rulesAt(path: string): ReturnType<typeof readAclFiles> {
  try {
    const isDirectory = statSync(path).isDirectory()
    return readAclFiles(isDirectory ? { directory: path, file: '' } : { directory: '', file: path })
  } catch (error) {
    throw new UsageError(`cannot read ${path}: ${(error as NodeJS.ErrnoException).code}`)
  }
}

function accountOf(account: FileAccount): OldAccount {
  const { accessKey, secretKey, isAdmin, openTo, defaultTopic, defaultGroup } = account
  const rights = [
    ...namedRights(account, 'Topic'),
    ...namedRights(account, 'Group'),
    ...(defaultTopic === undefined ? [] : [right('Default', 'Topic:*', defaultTopic)]),
    ...(defaultGroup === undefined ? [] : [right('Default', 'Group:*', defaultGroup)]),
  ]
  // RocketMQ 4 lets every account send traces. If a Deny has this key, a custom entry allows them.
  const traces = right('Default', `Topic:${SystemTopic.TRACE}`, ['PUB'])
  return {
    accessKey,
    secretKey,
    isAdmin,
    openTo: openTo === '' ? [] : [openTo],
    rights: [
      ...rights,
      ...(isAdmin || rights.some((one) => keyOf(one) === keyOf(traces)) ? [] : [traces]),
    ],
  }
}

/** @throws UsageError for a name that would mean something else in an ACL, or nothing */
function namedRights(account: FileAccount, type: 'Topic' | 'Group'): AclEntry[] {
  const [named, usual = []] =
    type === 'Topic'
      ? [account.topics, account.defaultTopic]
      : [account.groups, account.defaultGroup]
  return [...named].flatMap(([name, permission]) => {
    // `groups` has the permission of a retry topic under the name of its consumer group.
    if (isRetryTopic(name) && type === 'Topic') return []
    const resource = `${type}:${name}`
    const problem = name.includes('*')
      ? 'RocketMQ 4 has no wildcards'
      : resourceProblem({ resource, decision: 'Deny' })
    if (problem !== undefined && account.isAdmin) return []
    if (problem !== undefined) {
      throw new UsageError(
        `${account.place}: "${name}" of ${account.accessKey} cannot be imported: ${problem}; correct or remove that line`,
      )
    }
    // In the file a name replaces the default, whereas an ACL falls back to it for other actions.
    const isTrace = resource === `Topic:${SystemTopic.TRACE}`
    const withheld = usual.filter(
      (word) => !permission.includes(word) && !(isTrace && word === 'PUB'),
    )
    const own = right('Custom', resource, permission)
    if (permission.length === 0 || withheld.length === 0) return [own]
    return [own, { ...right('Default', resource, withheld), decision: 'Deny' }]
  })
}

function right(
  policyType: AclEntry['policyType'],
  resource: string,
  permission: Permission,
): AclEntry {
  if (permission.length === 0) return { policyType, resource, actions: ['All'], decision: 'Deny' }
  const actions = permission.map((word) => ACTIONS[word])
  return { policyType, resource, actions, decision: 'Allow' }
}
