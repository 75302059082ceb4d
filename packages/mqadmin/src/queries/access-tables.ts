/** Reads the users and ACLs of a broker, and copies them to another. */

import { type AclEntry, entryText, resourceProblem } from '@ringledger/acl'
import { visible } from '@ringledger/base'
import { asJsonObject, jsonBody, parseJsonBody, RequestCode } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { AdminError } from '../client/errors.ts'

type Fields = Readonly<Record<string, unknown>>

export async function permissionsAt(
  admin: Admin,
  address: string,
  ext: Record<string, string> = {},
): Promise<Fields[]> {
  const { body } = await admin.invokeBroker(address, { code: RequestCode.AUTH_LIST_ACL, ext })
  return body.length === 0 ? [] : objectsIn(parseJsonBody(body))
}

/** A stored entry with the type of its policy. It may be one that no request could create. */
export function entryFrom({
  policyType,
  resource,
  actions,
  decision,
  sourceIps,
}: Fields): AclEntry {
  const textsIn = (list: unknown): string[] => (Array.isArray(list) ? list.map(String) : [])
  return {
    policyType: policyType === 'Default' ? 'Default' : 'Custom',
    resource: String(resource),
    actions: textsIn(actions),
    decision: decision === 'Allow' ? 'Allow' : 'Deny',
    sourceIps: textsIn(sourceIps),
  }
}

export function entriesIn({ policies }: Fields): AclEntry[] {
  return objectsIn(policies).flatMap(({ policyType, entries }) =>
    objectsIn(entries).map((entry) => entryFrom({ ...entry, policyType })),
  )
}

export function objectsIn(list: unknown): Fields[] {
  return Array.isArray(list) ? list.map((item) => asJsonObject(item, 'an entry')) : []
}

export async function usersAt(admin: Admin, address: string, filter?: string): Promise<Fields[]> {
  const ext = filter === undefined ? {} : { filter }
  const { body } = await admin.invokeBroker(address, { code: RequestCode.AUTH_LIST_USER, ext })
  const list = body.length === 0 ? [] : parseJsonBody(body)
  return Array.isArray(list) ? list.map((user) => asJsonObject(user, 'a user')) : []
}

/** Copies all without `wanted`. Resolves with the copied usernames. */
export async function copyUsers(
  admin: Admin,
  fromBroker: string,
  toBroker: string,
  wanted?: readonly string[],
): Promise<string[]> {
  const known = new Set((await usersAt(admin, toBroker)).map((user) => user.username))
  const copied = []
  for (const user of await usersAt(admin, fromBroker)) {
    const name = String(user.username)
    if (wanted?.includes(name) === false) continue
    const code = known.has(name) ? RequestCode.AUTH_UPDATE_USER : RequestCode.AUTH_CREATE_USER
    await admin.invokeBroker(toBroker, { code, ext: { username: name }, body: jsonBody(user) })
    copied.push(name)
  }
  return copied
}

/** The target would reject it midway. @throws AdminError */
function requireValid(acl: Fields, address: string): void {
  const invalid = entriesIn(acl).find(resourceProblem)
  if (invalid === undefined) return
  throw new AdminError(
    visible(
      `no ACL was copied, because "${entryText(invalid)}" of ${acl.subject} at ${address} is invalid: ${resourceProblem(invalid)}`,
    ),
    'listAcl warns of all such entries; create what was meant with createAcl, and remove them with deleteAcl',
  )
}

/** Copies all without `wanted`. Resolves with the copied subjects. */
export async function copyAcls(
  admin: Admin,
  fromBroker: string,
  toBroker: string,
  wanted?: readonly string[],
): Promise<string[]> {
  const copied = []
  const all = await permissionsAt(admin, fromBroker)
  const acls = all.filter(({ subject }) => wanted?.includes(String(subject)) ?? true)
  for (const acl of acls) requireValid(acl, fromBroker)
  for (const acl of acls) {
    const name = String(acl.subject)
    const question = { code: RequestCode.AUTH_CREATE_ACL, ext: { subject: name } }
    await admin.invokeBroker(toBroker, { ...question, body: jsonBody(acl) })
    copied.push(name)
  }
  return copied
}
