/**
 * Admin requests for users: create (3001), update (3002), delete (3003), get and list (3004, 3005).
 * Invariants: only a super user can change a super user, and at least one remains.
 */
import {
  ACCESS_KEY_FIELD,
  asJsonObject,
  type Credentials,
  isSignedWith,
  jsonBody,
  optionalTextMember,
  parseJsonBody,
  RequestCode,
  ResponseCode,
  secretDigestOf,
} from '@ringledger/protocol'
import { type AccessSettings, acceptedCredentials } from '@ringledger/settings'
import { readUser, type UserRow } from '@ringledger/store/state'
import { respondWhenApplied } from '../common/context/change-responses.ts'
import type { Handler, Needs } from '../common/context/context.ts'
import { type BrokerRequest, invalid, RequestError, SUCCESS } from '../common/context/request.ts'
import { seal, unseal } from './sealed-secret.ts'

/** RocketMQ returns the same code, but its text does not explain the remedy. */
const NOT_CONFIGURED =
  'this broker has no users: set initAuthenticationUser, and authenticationEnabled=true to check them'

/** @throws RequestError on a broker without settings of users */
export function accessSettingsOf({ settings }: Needs<'settings'>): AccessSettings {
  if (settings.access !== undefined) return settings.access
  throw new RequestError(ResponseCode.SYSTEM_ERROR, NOT_CONFIGURED)
}

export function rejected(reason: string): RequestError {
  return new RequestError(ResponseCode.NO_PERMISSION, reason)
}

function usernameIn({ ext }: BrokerRequest): string {
  const username = ext.username ?? ''
  if (username.trim() !== '') return username
  throw invalid('The username is blank')
}

/** The user fields in the request, with the secret decrypted. */
function givenUser(request: BrokerRequest, access: AccessSettings): Record<string, unknown> {
  const body = request.body.length === 0 ? {} : parseJsonBody(request.body)
  const given = asJsonObject(body, 'the user')
  const user: Record<string, string> = {}
  for (const field of ['password', 'userType', 'userStatus']) {
    const text = optionalTextMember(given, field) ?? ''
    if (text !== '') user[field] = text
  }
  user.username = usernameIn(request)
  if (user.password === undefined) return user
  const password = unseal(user.password, acceptedCredentials(access))
  if (password === undefined)
    throw rejected('this broker cannot decrypt the password; supply a new one')
  return { ...user, password }
}

function checked(user: Record<string, unknown>): UserRow {
  const row = readUser(user)
  if (typeof row === 'string') throw rejected(row)
  return row
}

const handleCreate: Handler<'respond' | 'changes' | 'guard' | 'log' | 'settings' | 'store'> = (
  request,
  context,
) => {
  const access = accessSettingsOf(context)
  const user = checked(givenUser(request, access))
  if (user.userType === 'Super' && request.caller?.isSuper !== true) {
    throw rejected('The super user can only be create by super user')
  }
  const known = context.changes.latest.users.get(user.username)
  // mqadmin sends this to every replica, and all forward it to the leader.
  if (known !== undefined && JSON.stringify(known) !== JSON.stringify(user)) {
    throw rejected('The user is existed')
  }
  return respondWhenApplied(request.ticket, context, [{ kind: 'users', users: [user] }])
}

const handleUpdate: Handler<'respond' | 'changes' | 'guard' | 'log' | 'settings' | 'store'> = (
  request,
  context,
) => {
  const access = accessSettingsOf(context)
  const given = givenUser(request, access)
  const known = context.changes.latest.users.get(usernameIn(request))
  if (known === undefined) throw rejected('The user is not exist')
  const user = checked({ ...known, ...given })
  const isAboutSuper = known.userType === 'Super' || user.userType === 'Super'
  if (isAboutSuper && request.caller?.isSuper !== true) {
    throw rejected('The super user can only be update by super user')
  }
  if (!isActiveSuper(user)) keepOneSuper(known, context)
  return respondWhenApplied(request.ticket, context, [{ kind: 'users', users: [user] }])
}

const handleDelete: Handler<'respond' | 'changes' | 'guard' | 'log' | 'settings' | 'store'> = (
  request,
  context,
) => {
  accessSettingsOf(context)
  const username = usernameIn(request)
  // A deletion in flight may fail, so this one is written too.
  const known =
    context.changes.latest.users.get(username) ?? context.store.state.access.users.get(username)
  if (known === undefined) return respondWhenApplied(request.ticket, context, [])
  if (known.userType === 'Super' && request.caller?.isSuper !== true) {
    throw rejected('The super user can only be update by super user')
  }
  keepOneSuper(known, context)
  return respondWhenApplied(request.ticket, context, [{ kind: 'deleteUser', username }])
}

function isActiveSuper(user: UserRow | undefined): boolean {
  return user?.userType === 'Super' && user.userStatus === 'enable'
}

/** Without one, nobody could change users any more. Changes in flight may succeed or fail. */
function keepOneSuper(leaving: UserRow, { changes, store }: Needs<'changes' | 'store'>): void {
  if (!isActiveSuper(leaving)) return
  const users = [...store.state.access.users.values()]
  const others = users.filter((user) => isActiveSuper(user) && user.username !== leaving.username)
  if (others.some(({ username }) => isActiveSuper(changes.latest.users.get(username)))) return
  throw rejected(`${leaving.username} is the last super user`)
}

const handleGet: Handler<'settings' | 'store'> = (request, context) => {
  const access = accessSettingsOf(context)
  const user = context.store.state.access.users.get(usernameIn(request))
  if (user === undefined) return SUCCESS
  const isOpen = acceptedCredentials(access).some((one) => isFromNode(request, one))
  const password = isOpen ? user.password : seal(user.password, access.innerCredentials)
  return { ...SUCCESS, body: jsonBody({ ...user, password }) }
}

/**
 * RocketMQ's proxy fetches secrets this way, to verify client signatures. A holder of the inner
 * credentials could decrypt the sealed secret anyway.
 */
function isFromNode(request: BrokerRequest, { accessKey, secretKey }: Credentials): boolean {
  return request.ext[ACCESS_KEY_FIELD] === accessKey && isSignedWith(secretKey, request)
}

const handleList: Handler<'settings' | 'store'> = ({ ext }, context) => {
  const { innerCredentials } = accessSettingsOf(context)
  const digestKey = ext.withDigest === 'true' ? innerCredentials?.secretKey : undefined
  const users = [...context.store.state.access.users.values()]
    .filter(({ username }) => username.includes(ext.filter ?? ''))
    .map((user) => ({
      ...user,
      password: seal(user.password, innerCredentials),
      ...(digestKey && { passwordDigest: secretDigestOf(user.username, user.password, digestKey) }),
    }))
  return users.length === 0 ? SUCCESS : { ...SUCCESS, body: jsonBody(users) }
}

export const USER_HANDLERS: ReadonlyMap<number, Handler> = new Map<number, Handler>([
  [RequestCode.AUTH_CREATE_USER, handleCreate],
  [RequestCode.AUTH_UPDATE_USER, handleUpdate],
  [RequestCode.AUTH_DELETE_USER, handleDelete],
  [RequestCode.AUTH_GET_USER, handleGet],
  [RequestCode.AUTH_LIST_USER, handleList],
])
