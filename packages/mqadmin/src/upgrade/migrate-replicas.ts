/** The requests of `mqadmin migrate` to the new replicas. */
import type {
  KeptSettings,
  MigrationPlan,
  MigrationRequests,
  MigrationStatus,
} from '@ringledger/migration'
import { jsonBody, parseJsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { AdminError, RejectedError, UsageError } from '../client/errors.ts'

/** An inspection reads all tables of the master. */
const TIMEOUT_MS = 60_000
const STATUS_TIMEOUT_MS = 5_000

export class MigratingGroup {
  readonly #admin: Admin
  readonly #addresses: readonly string[]
  /** The address that the operator gave, by the one that a replica reports. */
  readonly #given = new Map<string, string>()

  constructor(admin: Admin, addresses: readonly string[]) {
    const wrong = addresses.find((address) => !/^(\[[^\]]+\]|[^:\s]+):\d{1,5}$/.test(address))
    if (wrong !== undefined || addresses.length === 0) {
      throw new UsageError(`--standby: '${wrong ?? ''}' is not host:port; separate several with ,`)
    }
    this.#admin = admin
    this.#addresses = addresses
  }

  async ask<Action extends keyof MigrationRequests>(
    address: string,
    action: Action,
    argument: MigrationRequests[Action]['argument'],
  ): Promise<MigrationRequests[Action]['result']> {
    const { code, body } = await this.#admin.invokeBroker(this.#given.get(address) ?? address, {
      code: RequestCode.LIVE_MIGRATION,
      ext: { action },
      body: jsonBody(argument),
      accept: [ResponseCode.REQUEST_CODE_NOT_SUPPORTED],
      timeoutMs: action === 'status' ? STATUS_TIMEOUT_MS : TIMEOUT_MS,
    })
    if (code === ResponseCode.SUCCESS)
      return parseJsonBody(body) as MigrationRequests[Action]['result']
    throw new AdminError(`${address} is not the migrationPort of a RingLedger replica`)
  }

  /** The replicas that respond, and what is wrong with the first that has a problem. */
  async poll(): Promise<{ all: MigrationStatus[]; problem: string }> {
    const { all, failures } = await this.#statuses()
    const faulty = all.find(({ problem }) => problem !== '')
    const problem = failures[0]?.message ?? (faulty ? `${faulty.id}: ${faulty.problem}` : '')
    return { all, problem }
  }

  /** At least one status. @throws AdminError */
  async reachable(): Promise<MigrationStatus[]> {
    const { all, failures } = await this.#statuses()
    if (all.length === 0) throw unreachable(failures[0] as AdminError)
    return all
  }

  /** The status of every replica of one broker group, ordered by id. @throws AdminError */
  async complete(): Promise<MigrationStatus[]> {
    const { all, failures } = await this.#statuses()
    if (failures[0] !== undefined) throw unreachable(failures[0])
    const sorted = all.toSorted((left, right) => left.id.localeCompare(right.id))
    const ids = sorted.map(({ id }) => id).join(', ')
    for (const { id, memberIds, brokerName } of sorted) {
      const members = memberIds.toSorted((left, right) => left.localeCompare(right)).join(', ')
      if (members === ids && brokerName === sorted[0]?.brokerName) continue
      throw new AdminError(
        `--standby names the replicas ${ids}, but ${id} belongs to ${brokerName} with ${members}`,
        'name every replica of one broker group once',
      )
    }
    return sorted
  }

  /**
   * Returns the plan in effect. The first replica's counts, so that two commands at once cannot
   * give the replicas different ones.
   */
  async prepare(
    wanted: MigrationPlan,
    bytesPerSecond: number,
    kept: KeptSettings,
  ): Promise<MigrationPlan> {
    let plan: MigrationPlan | undefined
    for (const [id, address] of Object.entries(wanted.replicas)) {
      const own = await this.ask(address, 'prepare', {
        plan: plan ?? wanted,
        bytesPerSecond,
        ...kept,
      })
      plan ??= own
      if (JSON.stringify(own) === JSON.stringify(plan)) continue
      throw new AdminError(
        `the replica ${id} has the plan of another migration`,
        'stop all new replicas, empty their stores, start them and run the command again',
      )
    }
    return plan ?? wanted
  }

  async #statuses(): Promise<{ all: MigrationStatus[]; failures: AdminError[] }> {
    const all: MigrationStatus[] = []
    const failures: AdminError[] = []
    await Promise.all(
      this.#addresses.map(async (address) => {
        try {
          const status = await this.ask(address, 'status', {})
          this.#given.set(status.address, address)
          all.push(status)
        } catch (error) {
          if (!(error instanceof AdminError)) throw error
          failures.push(error)
        }
      }),
    )
    return { all, failures }
  }
}

function unreachable(failure: AdminError): AdminError {
  if (failure instanceof RejectedError) return failure
  const hint = 'start every new replica with an empty store and migrationPort, and name that port'
  return new AdminError(failure.message, hint)
}
