/**
 * The users and permissions against which requests are checked. Invariants: the configured initial
 * users apply only while the user table is empty, and a change takes effect with the next request.
 */

import { Permissions } from '@ringledger/acl'
import type { AccessSettings } from '@ringledger/settings'
import {
  type AccessTables,
  type DataVersion,
  subjectOf,
  type UserRow,
} from '@ringledger/store/state'

export class Users {
  readonly #first: ReadonlyMap<string, UserRow>
  readonly #tables: Pick<AccessTables, 'users' | 'acls' | 'version'>
  readonly #permissions = new Map<string, Permissions>()
  #version: DataVersion | undefined

  constructor(
    { firstUsers }: Pick<AccessSettings, 'firstUsers'>,
    tables: Pick<AccessTables, 'users' | 'acls' | 'version'>,
  ) {
    this.#tables = tables
    this.#first = new Map(
      firstUsers.map(({ accessKey, secretKey }) => [accessKey, superUser(accessKey, secretKey)]),
    )
  }

  get(username: string): UserRow | undefined {
    const { users } = this.#tables
    return users.size === 0 ? this.#first.get(username) : users.get(username)
  }

  permissionsOf(username: string): Permissions | undefined {
    const { version, acls } = this.#tables
    if (version !== this.#version) this.#permissions.clear()
    this.#version = version
    const known = this.#permissions.get(username)
    if (known !== undefined) return known
    const acl = acls.get(subjectOf(username))
    if (acl === undefined) return undefined
    const permissions = new Permissions(acl)
    this.#permissions.set(username, permissions)
    return permissions
  }
}

export function superUser(username: string, password: string): UserRow {
  return { username, password, userType: 'Super', userStatus: 'enable' }
}
