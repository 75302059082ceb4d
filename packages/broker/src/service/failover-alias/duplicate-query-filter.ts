/**
 * With the failover alias, Java and Go clients send a query to both names of a broker group and
 * merge the responses. The alias leads to a follower, which forwards the query, so the leader gives
 * one of the two an empty response. Invariant: a client that asks only the leader or only a
 * follower always gets the whole response, and without the alias every client does.
 */
import type { Clock } from '@ringledger/base'
import { hostIn } from '../../shared/forwarded-address.ts'
import type { BrokerRequest } from '../context/request.ts'
import type { Connections } from '../port/connections.ts'

/** Clients query all names at once. */
const KEPT_MS = 3_000
const MAX_KEPT = 1_000
/** Only these clients, and tools made from them, ask for more than the leader's name. */
const LANGUAGES: ReadonlySet<string> = new Set(['JAVA', 'GO'])

interface CompletedQuery {
  readonly question: string
  readonly isForwarded: boolean
  readonly givenMs: number
}

export interface DuplicateQueryFilterDependencies {
  readonly clock: Clock
  readonly connections: Pick<Connections, 'addressOf'>
}

export class DuplicateQueryFilter {
  /** A name server lists the alias. */
  isWanted = false
  readonly #dependencies: DuplicateQueryFilterDependencies
  /** Queries that got a full response, oldest first. */
  readonly #given: CompletedQuery[] = []

  constructor(dependencies: DuplicateQueryFilterDependencies) {
    this.#dependencies = dependencies
  }

  /** Whether the response must be empty. Call it once per request. */
  isRepeated(request: BrokerRequest): boolean {
    const { code, language, ext, forwardedFrom, isForwarded = false, ticket } = request
    if (!this.isWanted || !LANGUAGES.has(language)) return false
    const { clock, connections } = this.#dependencies
    const given = this.#given
    const nowMs = clock.monotonicMs()
    const isOld = ({ givenMs }: CompletedQuery): boolean => nowMs - givenMs > KEPT_MS
    while (given[0] !== undefined && (isOld(given[0]) || given.length >= MAX_KEPT)) given.shift()
    const host = isForwarded ? forwardedFrom : hostIn(connections.addressOf(ticket.connectionId))
    if (host === undefined) return false
    const question = JSON.stringify([host, code, ext])
    const at = given.findIndex((one) => {
      return one.question === question && one.isForwarded !== isForwarded
    })
    if (at >= 0) given.splice(at, 1)
    else given.push({ question, isForwarded, givenMs: nowMs })
    return at >= 0
  }
}
