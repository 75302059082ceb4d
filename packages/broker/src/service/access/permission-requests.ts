/**
 * Admin requests for ACLs: create (3006), update (3007), delete (3008), get and list (3009, 3010).
 * As in RocketMQ, a create or update replaces only the entries of the same resources.
 */

import {
  AclSyntaxError,
  entriesOf,
  keyOf,
  parsePolicies,
  parsePolicyType,
  parseResource,
  policiesOf,
} from '@ringledger/acl'
import { extBool, jsonBody, parseJsonBody, RequestCode } from '@ringledger/protocol'
import { type AclRow, isObject, subjectOf, usernameOf } from '@ringledger/store/state'
import { respondWhenApplied } from '../common/context/change-responses.ts'
import type { Handler, Needs } from '../common/context/context.ts'
import { type BrokerRequest, SUCCESS } from '../common/context/request.ts'
import { accessSettingsOf, rejected } from './user-requests.ts'

/** Of one policy. */
const MAX_ENTRIES = 4_096

function parsed<Result>(parse: () => Result): Result {
  try {
    return parse()
  } catch (error) {
    throw error instanceof AclSyntaxError ? rejected(error.message) : error
  }
}

/** The subject of the request, whose user exists. */
function subjectIn({ ext }: BrokerRequest, context: Needs<'settings' | 'store'>): string {
  accessSettingsOf(context)
  const username = usernameOf(ext.subject ?? '')
  if (username === undefined) throw rejected('The subject is null.')
  if (context.store.state.access.users.has(username)) return subjectOf(username)
  throw rejected(`The subject of ${subjectOf(username)} is not exist.`)
}

const handleChange: Handler<'respond' | 'changes' | 'guard' | 'log' | 'settings' | 'store'> = (
  request,
  context,
) => {
  const subject = subjectIn(request, context)
  const body = parseJsonBody(request.body)
  const given = parsed(() => parsePolicies(isObject(body) ? body.policies : undefined))
  const known = context.changes.latest.acls.get(subject)
  const entries = entriesOf(known?.policies)
  if (extBool(request.ext, 'mustExist', false)) {
    const keys = new Set(entries.map(keyOf))
    const missing = given.find((entry) => !keys.has(keyOf(entry)))
    if (missing) throw rejected(`the entry of ${subject} for ${missing.resource} does not exist`)
  }
  const policies = policiesOf([...entries, ...given])
  if (policies.some(({ entries }) => entries.length > MAX_ENTRIES)) {
    throw rejected(`a policy must have at most ${MAX_ENTRIES} entries; replace names by prefixes`)
  }
  return respondWhenApplied(request.ticket, context, [
    { kind: 'rights', acls: [{ subject, policies }] },
  ])
}

const handleDelete: Handler<'respond' | 'changes' | 'guard' | 'log' | 'settings' | 'store'> = (
  request,
  context,
) => {
  const subject = subjectIn(request, context)
  const { resource: written = '', policyType = '' } = request.ext
  const known = context.changes.latest.acls.get(subject)
  const isApplied = context.store.state.access.acls.has(subject)
  // mqadmin sends this to every replica, and all forward it to the leader.
  if (known === undefined && !isApplied) return respondWhenApplied(request.ticket, context, [])
  if (written === '') {
    return respondWhenApplied(request.ticket, context, [{ kind: 'deleteRights', subject }])
  }
  const entries = entriesOf(known?.policies)
  // An invalid resource that is stored must remain deletable.
  const isStored = entries.some(({ resource }) => resource === written)
  const resource = isStored ? written : parsed(() => parseResource(written, 'Allow'))
  const key = keyOf({ policyType: parsed(() => parsePolicyType(policyType)), resource })
  const policies = policiesOf(entries.filter((entry) => keyOf(entry) !== key))
  const record =
    policies.length === 0
      ? ({ kind: 'deleteRights', subject } as const)
      : ({ kind: 'rights', acls: [{ subject, policies }] } as const)
  return respondWhenApplied(request.ticket, context, [record])
}

const handleGet: Handler<'settings' | 'store'> = (request, context) => {
  const acl = context.store.state.access.acls.get(subjectIn(request, context))
  return acl === undefined ? SUCCESS : { ...SUCCESS, body: jsonBody(shown(acl)) }
}

const handleList: Handler<'settings' | 'store'> = ({ ext }, context) => {
  accessSettingsOf(context)
  const { subjectFilter = '', resourceFilter = '' } = ext
  const found = [...context.store.state.access.acls.values()]
    .filter(({ subject }) => subject.includes(subjectFilter))
    .flatMap((acl) => withResource(acl, resourceFilter))
  return found.length === 0 ? SUCCESS : { ...SUCCESS, body: jsonBody(found.map(shown)) }
}

/** RocketMQ's dashboard copies the lists of each entry, and shows nothing if one is missing. */
function shown({ subject, policies }: AclRow): AclRow {
  const withLists = policies.map((policy) => ({
    ...policy,
    entries: policy.entries.map((entry) => ({ ...entry, sourceIps: entry.sourceIps ?? [] })),
  }))
  return { subject, policies: withLists }
}

function withResource({ subject, policies }: AclRow, filter: string): AclRow[] {
  const meant = policies
    .map((policy) => ({
      ...policy,
      entries: policy.entries.filter(({ resource }) => resource.includes(filter)),
    }))
    .filter(({ entries }) => entries.length > 0)
  return meant.length === 0 ? [] : [{ subject, policies: meant }]
}

export const PERMISSIONS_HANDLERS: ReadonlyMap<number, Handler> = new Map<number, Handler>([
  [RequestCode.AUTH_CREATE_ACL, handleChange],
  [RequestCode.AUTH_UPDATE_ACL, handleChange],
  [RequestCode.AUTH_DELETE_ACL, handleDelete],
  [RequestCode.AUTH_GET_ACL, handleGet],
  [RequestCode.AUTH_LIST_ACL, handleList],
])
