/**
 * The replicated tables of users, ACLs and users' quotas. Invariants: a deleted user has no ACL
 * and no quota, and stored rows are loaded whatever their number.
 */

import { LedgerError } from '@ringledger/base'
import { type AclRow, readAcl, readUser, subjectOf, type UserRow } from './access-rows.ts'
import { type DataVersion, readDataVersion } from './configs.ts'
import { isQuotaRemoval, readUserQuota, type UserQuotaRow } from './quotas.ts'

export type AccessRecord =
  /** Created or changed, all at once. */
  | { kind: 'users'; users: readonly UserRow[]; quotas?: readonly UserQuotaRow[] }
  | { kind: 'deleteUser'; username: string }
  /** The complete ACL of each of these users, replacing the previous one. */
  | { kind: 'rights'; acls: readonly AclRow[] }
  | { kind: 'deleteRights'; subject: string }

export const ACCESS_KINDS = ['users', 'deleteUser', 'rights', 'deleteRights'] as const
type AccessKind = (typeof ACCESS_KINDS)[number]

export interface AccessContent {
  readonly accessVersion: DataVersion
  readonly users: Iterable<UserRow>
  readonly acls: Iterable<AclRow>
  readonly quotas?: Iterable<UserQuotaRow>
}

export function isAccessRecord(record: { kind: string }): record is AccessRecord {
  return ACCESS_KINDS.includes(record.kind as AccessKind)
}

/** Returns the record in `value`, or an error text. */
export function readAccessRecord(
  kind: AccessKind,
  value: Record<string, unknown>,
): AccessRecord | string {
  switch (kind) {
    case 'users': {
      const users = readRows(value.users, readUser)
      if (typeof users === 'string') return users
      if (value.quotas === undefined) return { kind, users }
      const quotas = readRows(value.quotas, readUserQuota)
      return typeof quotas === 'string' ? quotas : { kind, users, quotas }
    }
    case 'rights': {
      const acls = readRows(value.acls, readAcl)
      return typeof acls === 'string' ? acls : { kind, acls }
    }
    case 'deleteUser': {
      const { username } = value
      return typeof username === 'string' ? { kind, username } : 'deleteUser requires a username'
    }
    case 'deleteRights': {
      const { subject } = value
      return typeof subject === 'string' ? { kind, subject } : 'deleteRights requires a subject'
    }
  }
}

export class AccessTables {
  readonly #users = new Map<string, UserRow>()
  readonly #acls = new Map<string, AclRow>()
  readonly #quotas = new Map<string, UserQuotaRow>()
  #version: DataVersion = readDataVersion(undefined)

  get users(): ReadonlyMap<string, UserRow> {
    return this.#users
  }

  /** By subject. */
  get acls(): ReadonlyMap<string, AclRow> {
    return this.#acls
  }

  /** By user name. */
  get quotas(): ReadonlyMap<string, UserQuotaRow> {
    return this.#quotas
  }

  /** A new object after every change. Its counter is 0 if there never was a user. */
  get version(): DataVersion {
    return this.#version
  }

  change(record: AccessRecord): void {
    switch (record.kind) {
      case 'users':
        this.add(record.users, [], record.quotas)
        return
      case 'deleteUser':
        this.#count()
        this.#users.delete(record.username)
        this.#quotas.delete(record.username)
        this.#acls.delete(subjectOf(record.username))
        return
      case 'rights':
        this.add([], record.acls)
        return
      case 'deleteRights':
        this.#count()
        this.#acls.delete(record.subject)
        return
    }
  }

  /** Adds rows of a file or of a snapshot. */
  add(users: Iterable<UserRow>, acls: Iterable<AclRow>, quotas: Iterable<UserQuotaRow> = []): void {
    this.#count()
    for (const user of users) this.#users.set(user.username, user)
    for (const acl of acls) this.#acls.set(acl.subject, acl)
    for (const row of quotas) {
      if (isQuotaRemoval(row)) this.#quotas.delete(row.username)
      else this.#quotas.set(row.username, row)
    }
  }

  load({ accessVersion, users, acls, quotas }: AccessContent): void {
    this.add(users, acls, quotas)
    this.#version = accessVersion
  }

  clear(): void {
    if (this.#users.size + this.#quotas.size > 0) this.#count()
    this.#quotas.clear()
    this.#users.clear()
    this.#acls.clear()
  }

  #count(): void {
    this.#version = { ...this.#version, counter: this.#version.counter + 1 }
  }
}

/** The tables in a file. @throws LedgerError CORRUPT with the reason when a row is malformed */
export function readAccessFile(fields: Record<string, unknown>): AccessContent {
  const users = readRows(fields.users ?? [], readUser)
  const acls = readRows(fields.acls ?? [], readAcl)
  const quotas = readRows(fields.quotas ?? [], readUserQuota)
  if (typeof users === 'string' || typeof acls === 'string' || typeof quotas === 'string') {
    throw new LedgerError('CORRUPT', `users and ACLs: ${[users, acls, quotas].find(isText)}`)
  }
  return { accessVersion: readDataVersion(fields.dataVersion), users, acls, quotas }
}

export function readRows<Row>(rows: unknown, read: (row: unknown) => Row | string): Row[] | string {
  if (!Array.isArray(rows)) return 'not a list'
  const known = rows.map(read)
  return known.find(isText) ?? (known as Row[])
}

function isText(value: unknown): value is string {
  return typeof value === 'string'
}
