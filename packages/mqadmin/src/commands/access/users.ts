/** createUser, updateUser, deleteUser, getUser, listUser and copyUser: manage users. */

import { jsonBody, RequestCode } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { changeBrokers } from '../../client/change.ts'
import { type AdminCommand, ON_BROKERS, type OptionSpec, oneOf } from '../../client/command.ts'
import { AdminError } from '../../client/errors.ts'
import { columns, type View } from '../../client/view.ts'
import { copyUsers, usersAt } from '../../queries/access-tables.ts'
import { leadersOf } from '../../queries/queries.ts'

export interface OnBrokers {
  readonly brokerAddr?: string
  readonly clusterName?: string
}

interface UserOptions extends OnBrokers {
  readonly username: string
  readonly password?: string
  readonly userType?: string
  readonly userStatus?: string
}

const username: OptionSpec = {
  flags: '-u, --username <name>',
  description: 'user name, which is the access key',
  required: true,
}
const password: OptionSpec = {
  flags: '-p, --password <secret>',
  description: 'password, which is the secret key',
}
const userType: OptionSpec = {
  flags: '-t, --userType <type>',
  description: 'Normal, or Super with all permissions',
  parse: oneOf('Normal', 'Super'),
}

/** Sends a change to the leader of each broker group, and lists the leaders that applied it. */
async function changeAt(
  admin: Admin,
  options: OnBrokers,
  question: { code: number; ext: Record<string, string>; body?: object },
): Promise<View> {
  const { code, ext, body } = question
  const brokers = await leadersOf(admin, options)
  const request = body === undefined ? { code, ext } : { code, ext, body: jsonBody(body) }
  await changeBrokers(admin, brokers, request)
  return appliedView(brokers)
}

export function appliedView(brokers: readonly string[]): View {
  return {
    json: { brokers },
    sections: [
      { kind: 'fields', title: 'applied on', fields: brokers.map((address) => [address, 'ok']) },
    ],
  }
}

export const createUser: AdminCommand<UserOptions> = {
  name: 'createUser',
  summary: 'Create a user.',
  options: [username, { ...password, required: true }, userType, ...ON_BROKERS],
  example: 'createUser -c RaftCluster -u shop -p secret',
  run: (admin, options) =>
    changeAt(admin, options, {
      code: RequestCode.AUTH_CREATE_USER,
      ext: { username: options.username },
      body: fieldsOf(options),
    }),
}

export const updateUser: AdminCommand<UserOptions> = {
  name: 'updateUser',
  summary: 'Change the password, type or status of a user.',
  options: [
    username,
    password,
    userType,
    {
      flags: '-s, --userStatus <status>',
      description: "enable, or disable to reject the user's requests",
      parse: oneOf('enable', 'disable'),
    },
    ...ON_BROKERS,
  ],
  example: 'updateUser -c RaftCluster -u shop -s disable',
  run: (admin, options) =>
    changeAt(admin, options, {
      code: RequestCode.AUTH_UPDATE_USER,
      ext: { username: options.username },
      body: fieldsOf(options),
    }),
}

export const deleteUser: AdminCommand<UserOptions> = {
  name: 'deleteUser',
  summary: 'Delete a user and its ACL.',
  options: [username, ...ON_BROKERS],
  example: 'deleteUser -c RaftCluster -u shop',
  run: (admin, options) =>
    changeAt(admin, options, {
      code: RequestCode.AUTH_DELETE_USER,
      ext: { username: options.username },
    }),
}

function fieldsOf({ password: secret, userType: type, userStatus }: UserOptions): object {
  return { password: secret, userType: type, userStatus }
}

type User = Readonly<Record<string, unknown>>

/** Secrets stay encrypted, and are not shown. */
async function showUsers(
  admin: Admin,
  options: OnBrokers & { readonly filter?: string },
  isMeant: (user: User) => boolean = () => true,
): Promise<View> {
  const rows = []
  for (const address of await leadersOf(admin, options)) {
    for (const user of (await usersAt(admin, address, options.filter)).filter(isMeant)) {
      const { username: name, userType: type, userStatus: status } = user
      rows.push({
        broker: address,
        username: String(name),
        userType: String(type),
        userStatus: String(status),
      })
    }
  }
  return {
    json: rows,
    sections: [
      {
        kind: 'table',
        columns: columns('Broker address', 'User', 'Type', 'Status'),
        rows: rows.map((row) => [row.broker, row.username, row.userType, row.userStatus]),
        empty: 'there is no such user',
      },
    ],
  }
}

export const getUser: AdminCommand<UserOptions> = {
  name: 'getUser',
  summary: 'Show a user.',
  options: [username, ...ON_BROKERS],
  example: 'getUser -c RaftCluster -u shop',
  run: (admin, options) => showUsers(admin, options, (user) => user.username === options.username),
}

export const listUser: AdminCommand<OnBrokers & { readonly filter?: string }> = {
  name: 'listUser',
  summary: 'List all users.',
  options: [
    { flags: '-f, --filter <text>', description: 'filter by a part of the name' },
    ...ON_BROKERS,
  ],
  example: 'listUser -c RaftCluster',
  run: (admin, options) => showUsers(admin, options),
}

interface CopyOptions {
  readonly fromBroker: string
  readonly toBroker: string
  readonly usernames?: string
}

export const copyUser: AdminCommand<CopyOptions> = {
  name: 'copyUser',
  summary: 'Copy users to another broker that has the same innerClientAuthenticationCredentials.',
  options: [
    {
      flags: '-f, --fromBroker <address>',
      description: 'source broker, host:port',
      required: true,
    },
    { flags: '-t, --toBroker <address>', description: 'target broker, host:port', required: true },
    {
      flags: '-u, --usernames <names>',
      description: 'only these, separated by commas',
      isList: true,
    },
  ],
  example: 'copyUser -f 10.0.0.1:10911 -t 10.0.0.9:10911',
  async run(admin, { fromBroker, toBroker, usernames }) {
    const wanted = await selectedUsers(admin, fromBroker, usernames)
    return copiedView('User', await copyUsers(admin, fromBroker, toBroker, wanted))
  },
}

/** The names in a typed list, each with `prefix`. @throws AdminError for one that is no user */
export async function selectedUsers(
  admin: Admin,
  address: string,
  list: string | undefined,
  prefix = '',
): Promise<string[] | undefined> {
  if (list === undefined) return undefined
  const known = new Set(
    (await usersAt(admin, address)).map(({ username }) => `${prefix}${username}`),
  )
  // A name may contain commas and blanks.
  if (known.has(list)) return [list]
  const names = list.split(',').flatMap((name) => (known.has(name) ? name : name.trim() || []))
  const unknown = names.find((name) => !known.has(name))
  if (unknown === undefined) return names
  throw new AdminError(
    `'${unknown}' is no user of ${address}; nothing was copied`,
    `write ${prefix}name, with a name from: mqadmin listUser`,
  )
}

export function copiedView(what: string, names: readonly string[]): View {
  return {
    json: names,
    sections: [
      {
        kind: 'table',
        columns: columns(what),
        rows: names.map((name) => [name]),
        empty: 'nothing to copy',
      },
    ],
  }
}
