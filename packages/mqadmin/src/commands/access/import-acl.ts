/** importAcl: migrates the users and ACLs of RocketMQ 4. Without `--yes` it changes nothing. */

import { type AclEntry, policiesOf } from '@ringledger/acl'
import { pushAll } from '@ringledger/base'
import { jsonBody, RequestCode } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { changeEach } from '../../client/change.ts'
import { type AdminCommand, ON_BROKERS } from '../../client/command.ts'
import { columns, type Section, type View } from '../../client/view.ts'
import { entriesIn, permissionsAt, usersAt } from '../../queries/access-tables.ts'
import { type OldAccount, type OldAcl, readOldAcl } from '../../queries/old-acl.ts'
import { leadersOf } from '../../queries/queries.ts'
import type { OnBrokers } from './users.ts'

interface ImportOptions extends OnBrokers {
  readonly file: string
  readonly yes?: boolean
}

interface Change {
  readonly broker: string
  readonly account: OldAccount
  readonly isNewUser: boolean
  /** The permissions that the broker lacks, each with its current entry for that resource. */
  readonly rights: readonly { readonly right: AclEntry; readonly before: string }[]
}

export const importAcl: AdminCommand<ImportOptions> = {
  name: 'importAcl',
  summary: "Import users and ACLs from RocketMQ 4's plain_acl.yml. Without --yes, only show them.",
  options: [
    {
      flags: '-f, --file <path>',
      description: 'plain_acl.yml, or a directory with such files',
      required: true,
    },
    { flags: '--yes', description: 'apply the changes' },
    ...ON_BROKERS,
  ],
  example: 'importAcl -c RaftCluster -f conf/plain_acl.yml',
  async run(admin, options) {
    const old = readOldAcl(options.file)
    const changes: Change[] = []
    for (const broker of await leadersOf(admin, options)) {
      pushAll(changes, await changesAt(admin, broker, old))
    }
    const byBroker = Map.groupBy(options.yes === true ? changes : [], ({ broker }) => broker)
    await changeEach([...byBroker.keys()], async (broker) => {
      for (const change of byBroker.get(broker) ?? []) await make(admin, change)
    })
    return viewOf(changes, old, options.yes === true)
  },
}

async function changesAt(admin: Admin, broker: string, old: OldAcl): Promise<Change[]> {
  const users = new Set((await usersAt(admin, broker)).map(({ username }) => username))
  const known = new Map<string, string>()
  for (const acl of await permissionsAt(admin, broker)) {
    for (const entry of entriesIn(acl))
      known.set(`${acl.subject} ${entry.policyType} ${entry.resource}`, meaningOf(entry))
  }
  return old.accounts
    .map((account) => ({
      broker,
      account,
      isNewUser: !users.has(account.accessKey),
      // A super user needs no ACL.
      rights: (account.isAdmin ? [] : account.rights)
        .map((right) => {
          const key = `User:${account.accessKey} ${right.policyType} ${right.resource}`
          return { right, before: known.get(key) ?? '' }
        })
        .filter(({ right, before }) => before !== meaningOf(right)),
    }))
    .filter(({ isNewUser, rights }) => isNewUser || rights.length > 0)
}

function meaningOf({ decision, actions, sourceIps }: AclEntry): string {
  return `${decision} ${actions.join(',')}${sourceIps?.length ? ` from ${sourceIps.join()}` : ''}`
}

/** A user that exists keeps its secret, as with RocketMQ's own migration. */
async function make(admin: Admin, { broker, account, isNewUser, rights }: Change): Promise<void> {
  const { accessKey: username, secretKey: password, isAdmin } = account
  if (isNewUser) {
    const body = jsonBody({ password, userType: isAdmin ? 'Super' : 'Normal' })
    await admin.invokeBroker(broker, {
      code: RequestCode.AUTH_CREATE_USER,
      ext: { username },
      body,
    })
  }
  if (rights.length === 0) return
  const policies = policiesOf(rights.map(({ right }) => right))
  const ext = { subject: `User:${username}` }
  const body = jsonBody({ ...ext, policies })
  await admin.invokeBroker(broker, { code: RequestCode.AUTH_CREATE_ACL, ext, body })
}

function viewOf(changes: readonly Change[], old: OldAcl, isDone: boolean): View {
  const rows = changes.flatMap(({ broker, account, isNewUser, rights }) => {
    const user = account.accessKey
    const type = account.isAdmin ? 'Super' : 'Normal'
    return [
      ...(isNewUser ? [[broker, user, 'the user', '', type]] : []),
      ...rights.map(({ right, before }) => [
        ...[broker, user, right.resource, before],
        meaningOf(right),
      ]),
    ]
  })
  const open = [
    ...old.openTo.map((address) => `everybody from ${address}`),
    ...old.accounts.flatMap(({ accessKey, openTo }) =>
      openTo.map((address) => `${accessKey} from ${address}`),
    ),
  ]
  const notes: Section[] = []
  if (open.length > 0) {
    const text = `RocketMQ 4 exempted these from authentication; they must now sign their requests: ${open.join(', ')}`
    notes.push({ kind: 'text', text })
  }
  const limited = old.accounts.filter(({ isAdmin, rights }) => isAdmin && rights.length > 0)
  if (limited.length > 0) {
    const names = limited.map(({ accessKey }) => accessKey).join(', ')
    const text = `RocketMQ 4 limited these administrators to the permissions in their account; as super users they have all permissions: ${names}`
    notes.push({ kind: 'text', text })
  }
  if (old.warnings.length > 0) notes.push({ kind: 'text', text: old.warnings.join('\n') })
  if (!isDone && rows.length > 0)
    notes.push({ kind: 'text', text: 'Nothing was changed; add --yes to apply.' })
  return {
    json: { done: isDone, changes: rows, unchecked: open },
    sections: [
      {
        kind: 'table',
        columns: columns('Broker address', 'User', 'Changes', 'Before', 'After'),
        rows,
        empty:
          old.accounts.length === 0
            ? 'no account was found; of a directory, only the files *.yml and *.yaml are read'
            : 'the broker already has all of these users and ACLs',
      },
      ...notes,
    ],
  }
}
