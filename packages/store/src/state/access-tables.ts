/**
 * The replicated tables of users and ACLs. Invariants: a deleted user has no ACL, and the tables
 * stay within their limits.
 */
import { LedgerError } from '@ringledger/base'
import {
  type AclRow,
  readAcl,
  readUser,
  subjectOf,
  type UserRow,
  usernameOf,
} from './access-rows.ts'
import { type DataVersion, readDataVersion } from './configs.ts'

export type AccessRecord =
  /** Created or changed, all at once. */
  | { kind: 'users'; users: readonly UserRow[] }
  | { kind: 'deleteUser'; username: string }
  /** The complete ACL of each of these users, replacing the previous one. */
  | { kind: 'rights'; acls: readonly AclRow[] }
  | { kind: 'deleteRights'; subject: string }

export const ACCESS_KINDS = ['users', 'deleteUser', 'rights', 'deleteRights'] as const
type AccessKind = (typeof ACCESS_KINDS)[number]

/** Any request may need a user's ACL, so all are kept in memory. */
const MAX_USERS = 10_000

export interface AccessContent {
  readonly accessVersion: DataVersion
  readonly users: Iterable<UserRow>
  readonly acls: Iterable<AclRow>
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
      return typeof users === 'string' ? users : { kind, users }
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
  #version: DataVersion = readDataVersion(undefined)

  get users(): ReadonlyMap<string, UserRow> {
    return this.#users
  }

  /** By subject. */
  get acls(): ReadonlyMap<string, AclRow> {
    return this.#acls
  }

  /** A new object after every change. Its counter is 0 if there never was a user. */
  get version(): DataVersion {
    return this.#version
  }

  problemOf(record: AccessRecord): string | undefined {
    if (record.kind === 'users') {
      const added = record.users.filter(({ username }) => !this.#users.has(username)).length
      const isFull = added > 0 && this.#users.size + added > MAX_USERS
      return isFull ? `the limit of ${MAX_USERS} users is reached` : undefined
    }
    if (record.kind !== 'rights') return undefined
    const stranger = record.acls.find(({ subject }) => !this.#users.has(usernameOf(subject) ?? ''))
    return stranger && `The subject of ${stranger.subject} is not exist.`
  }

  change(record: AccessRecord): void {
    switch (record.kind) {
      case 'users':
        this.add(record.users, [])
        return
      case 'deleteUser':
        this.#count()
        this.#users.delete(record.username)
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
  add(users: Iterable<UserRow>, acls: Iterable<AclRow>): void {
    this.#count()
    for (const user of users) this.#users.set(user.username, user)
    for (const acl of acls) this.#acls.set(acl.subject, acl)
  }

  load({ accessVersion, users, acls }: AccessContent): void {
    this.add(users, acls)
    this.#version = accessVersion
  }

  clear(): void {
    if (this.#users.size > 0) this.#count()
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
  if (typeof users === 'string' || typeof acls === 'string') {
    throw new LedgerError('CORRUPT', `users and ACLs: ${[users, acls].find(isText)}`)
  }
  return { accessVersion: readDataVersion(fields.dataVersion), users, acls }
}

function readRows<Row extends object>(
  rows: unknown,
  read: (row: unknown) => Row | string,
): Row[] | string {
  if (!Array.isArray(rows) || rows.length > MAX_USERS) return 'not a list, or too many rows'
  const known = rows.map(read)
  return known.find(isText) ?? (known as Row[])
}

function isText(value: unknown): value is string {
  return typeof value === 'string'
}
