/** Keeps procedures from moving traffic, votes or leadership to where sends would fail. */
import type { Admin } from '../../client/admin.ts'
import { AdminError } from '../../client/errors.ts'
import { answerOf, factOrDenial } from '../../client/fact.ts'
import type { TextSink } from '../../client/view.ts'
import { examineAt } from '../../doctor/examine.ts'
import { byBroker, type Check } from '../../doctor/facts/facts.ts'
import { leads } from '../../doctor/facts/group-state.ts'
import { failedChecks, requireChecks, requireNone } from '../../doctor/preconditions.ts'
import { findSilentNameServers } from '../../doctor/servers/name-server-findings.ts'
import { fullDiskFinding, hasFullDisk } from '../../doctor/servers/store-findings.ts'
import { findRivalLeaders } from '../../doctor/servers/succession-findings.ts'
import type { Broker } from '../../queries/queries.ts'
import { retryCheck } from '../../scaling/patience.ts'

const SKIP = 'to continue anyway: --skipChecks'

/** The full disks, if they make every examined broker group reject sends. */
const findNoCapacity: Check = ({ nodes }) => {
  const each = Array.from(byBroker(nodes).values(), (replicas) => {
    const full = replicas.filter(hasFullDisk)
    const rejects = full.some(leads) || 2 * full.length > replicas.length
    return rejects ? full.map((node) => fullDiskFinding(node, replicas.find(leads))) : []
  })
  return each.every((full) => full.length > 0) ? each.flat() : []
}

/** Sends to ordered topics stay paused until every name server has their route. @throws AdminError */
export function requireReceivers(
  admin: Admin,
  receivers: readonly Broker[],
  movesOrderedTopics: boolean,
  procedure: string,
): Promise<void> {
  const checks = [findNoCapacity, ...(movesOrderedTopics ? [findSilentNameServers] : [])]
  return requireChecks(admin, { brokerNames: receivers.map(({ name }) => name) }, checks, procedure)
}

/** For the end of a procedure, because the moved traffic may have filled them. @throws AdminError */
export async function verifyReceivers(admin: Admin, receivers: readonly Broker[]): Promise<void> {
  const [full] = await failedChecks(admin, { brokerNames: receivers.map(({ name }) => name) }, [
    findNoCapacity,
  ])
  if (full !== undefined) throw new AdminError(full.problem, full.advice)
}

/**
 * The checks before a change of votes or leadership. Such a change is often a remedy, so only a
 * finding rejects it: no server that is silent, or that denies this user a fact.
 */
export class ReplicaChecks {
  readonly #admin: Admin
  readonly #isSkipped: boolean
  readonly #progress: TextSink | undefined

  constructor(admin: Admin, isSkipped: boolean | undefined, progress: TextSink | undefined) {
    this.#admin = admin
    this.#isSkipped = isSkipped === true
    this.#progress = progress
  }

  /** For a broker group that was selected by its name. @throws AdminError */
  async requireOneLeader({ cluster, name }: Broker): Promise<void> {
    if (this.#isSkipped) return
    const scope = { clusterName: cluster, brokerNames: [name] }
    const findings = await factOrDenial(failedChecks(this.#admin, scope, [findRivalLeaders]))
    requireNone(answerOf(findings) ?? [], 'nothing was changed', SKIP)
  }

  /** Repeats the check for a while, because a replica that has just started may be slow. @throws AdminError */
  async requireAt(address: string, check: Check): Promise<void> {
    if (this.#isSkipped) return
    await retryCheck(async () => {
      const facts = answerOf(await factOrDenial(examineAt(this.#admin, address)))
      requireNone(facts ? check(facts) : [], 'sends would fail or stall after this change', SKIP)
    }, this.#progress)
  }
}
