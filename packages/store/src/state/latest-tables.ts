/**
 * The tables as they will be after the leader's records in flight. Admission reads these, because
 * concurrent requests that each see only the applied tables would together break their rules.
 */
import { type AclRow, subjectOf, type UserRow } from './access-rows.ts'
import type { ConsumerGroupConfig, TopicConfig } from './configs.ts'
import { isQuotaRemoval, type UserQuotaRow } from './quotas.ts'
import type { StateRecord } from './records.ts'

interface AppliedTables {
  readonly topics: ReadonlyMap<string, TopicConfig>
  readonly groups: ReadonlyMap<string, ConsumerGroupConfig>
  readonly access: {
    readonly users: ReadonlyMap<string, UserRow>
    readonly acls: ReadonlyMap<string, AclRow>
    readonly quotas: ReadonlyMap<string, UserQuotaRow>
  }
}

/** To be called when the change has been applied, or has failed. */
type Release = () => void

export class LatestTable<Row> {
  readonly #applied: ReadonlyMap<string, Row>
  /** By name, in log order. A deletion has no row. */
  readonly #inFlight = new Map<string, { readonly row: Row | undefined }[]>()

  constructor(applied: ReadonlyMap<string, Row>) {
    this.#applied = applied
  }

  /** The number of rows with a change in flight. */
  get changingCount(): number {
    return this.#inFlight.size
  }

  get(name: string, applied: Row | undefined = this.#applied.get(name)): Row | undefined {
    const last = this.#inFlight.get(name)?.at(-1)
    return last === undefined ? applied : last.row
  }

  /** Also if a later change creates the row again. */
  isBeingDeleted(name: string): boolean {
    return this.#inFlight.get(name)?.some(({ row }) => row === undefined) === true
  }

  namesBeingAdded(): string[] {
    return [...this.#inFlight.keys()].filter((name) => this.#isBeingAdded(name))
  }

  namesBeingDeleted(): Set<string> {
    return new Set(this.#inFlight.keys().filter((name) => this.isBeingDeleted(name)))
  }

  /** Existing rows always fit. A deletion frees capacity only once it is applied: it may fail. */
  hasCapacityFor(names: readonly string[], capacity: number): boolean {
    const added = names.filter((name) => !this.#applied.has(name) && !this.#isBeingAdded(name))
    let free = capacity - this.#applied.size - added.length
    if (added.length === 0 || free >= this.#inFlight.size) return true
    for (const name of this.#inFlight.keys()) if (this.#isBeingAdded(name)) free -= 1
    return free >= 0
  }

  hold(name: string, row?: Row): Release {
    const change = { row }
    const changes = this.#inFlight.getOrInsert(name, [])
    changes.push(change)
    return () => {
      changes.splice(changes.indexOf(change), 1)
      if (changes.length === 0) this.#inFlight.delete(name)
    }
  }

  #isBeingAdded(name: string): boolean {
    if (this.#applied.has(name)) return false
    return this.#inFlight.get(name)?.some(({ row }) => row !== undefined) === true
  }
}

export class LatestTables {
  readonly topics: LatestTable<TopicConfig>
  readonly groups: LatestTable<ConsumerGroupConfig>
  readonly users: LatestTable<UserRow>
  /** By subject. */
  readonly acls: LatestTable<AclRow>
  readonly quotas: LatestTable<UserQuotaRow>

  constructor({ topics, groups, access }: AppliedTables) {
    this.topics = new LatestTable(topics)
    this.groups = new LatestTable(groups)
    this.users = new LatestTable(access.users)
    this.acls = new LatestTable(access.acls)
    this.quotas = new LatestTable(access.quotas)
  }

  /** The record is in flight from now on. */
  hold(record: StateRecord): Release[] {
    const { topics, groups, users, acls, quotas } = this
    switch (record.kind) {
      case 'topic':
        return [topics.hold(record.config.topicName, record.config)]
      case 'deleteTopic':
        return [topics.hold(record.topic)]
      case 'group':
        return [groups.hold(record.config.groupName, record.config)]
      case 'deleteGroup':
        return [groups.hold(record.group)]
      case 'users':
        return [
          ...record.users.map((user) => users.hold(user.username, user)),
          ...(record.quotas ?? []).map((row) =>
            quotas.hold(row.username, isQuotaRemoval(row) ? undefined : row),
          ),
        ]
      case 'deleteUser': {
        const { username } = record
        return [users.hold(username), quotas.hold(username), acls.hold(subjectOf(username))]
      }
      case 'rights':
        return record.acls.map((acl) => acls.hold(acl.subject, acl))
      case 'deleteRights':
        return [acls.hold(record.subject)]
      default:
        return []
    }
  }
}
