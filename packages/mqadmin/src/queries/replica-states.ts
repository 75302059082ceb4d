/**
 * Collects the runtime statistics of every replica: those that the name server lists, and
 * optionally the missing ones.
 */

import { BrokerStatus, RequestCode } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { AdminError, RejectedError } from '../client/errors.ts'
import { type Joining, joiningReplicas } from './joining-replicas.ts'
import type { KnownBrokers } from './known-brokers.ts'
import type { Broker } from './queries.ts'
import { peersIn } from './replica-names.ts'
import { witnessIdsIn } from './witnesses.ts'

export interface ReplicaState {
  readonly cluster: string
  readonly broker: string
  /** 0: the leader; NOT_LISTED: the name server does not have it now. */
  readonly id: number
  readonly address: string
  /** `dLegerSelfId`, as far as it is known. */
  readonly selfId: string | undefined
  /** The runtime statistics that the broker reports; undefined if it does not respond. */
  readonly runtime: BrokerStatus | undefined
  /** Set if the replica is running but rejects this user. */
  readonly refusal?: RejectedError
  /** Set if the replica is being added, and has not registered yet. */
  readonly joining?: Joining
}

type ReplicaLocation = Omit<ReplicaState, 'runtime' | 'refusal' | 'joining'>

export const NOT_LISTED = -1

/** A short timeout, because a missing replica is usually down. */
const MISSING_LIMIT_MS = 1_000

export async function statusAt(
  admin: Admin,
  address: string,
  timeoutMs?: number,
  ext: Readonly<Record<string, string>> = {},
): Promise<BrokerStatus> {
  const question = { code: RequestCode.GET_BROKER_RUNTIME_INFO, ext, timeoutMs }
  const response = await admin.invokeBroker(address, question)
  return BrokerStatus.decode(response.body, address)
}

/** The replicas that the name server lists. `known` supplies the ids of unresponsive ones. */
export async function listedReplicas(
  admin: Admin,
  brokers: readonly Broker[],
  known: KnownBrokers = new Map(),
): Promise<ReplicaState[]> {
  const places = brokers.flatMap(({ cluster, name: broker, addresses }) =>
    [...addresses].map(([id, address]) => {
      return { cluster, broker, id, address, selfId: known.get(broker)?.members[address] }
    }),
  )
  return await Promise.all(places.map((place) => queryReplica(admin, place)))
}

/**
 * Replicas that are expected but not listed: the peers of listed replicas, and those in the name
 * servers' records. An isolated replica responds although it is not listed.
 */
export async function missingReplicas(
  admin: Admin,
  listed: readonly ReplicaState[],
  known: KnownBrokers,
): Promise<ReplicaState[]> {
  const isListed = (address: string): boolean => listed.some((one) => one.address === address)
  const there = Map.groupBy(listed, ({ broker }) => broker)
  const places = [...known].flatMap(([broker, { cluster, members }]) => {
    const peers = peersOf(there.get(broker))
    return Object.entries(members)
      .filter(([address, selfId]) => !isListed(address) && (peers?.has(selfId) ?? true))
      .filter(([, selfId]) => !there.get(broker)?.some((one) => one.selfId === selfId))
      .map(
        ([address, selfId]): ReplicaLocation => ({
          cluster,
          broker,
          id: NOT_LISTED,
          address,
          selfId,
        }),
      )
  })
  const states = places.map((place) => queryReplica(admin, place, MISSING_LIMIT_MS))
  const neverSeen = [...there].flatMap(([broker, members]) => unseenPeers(broker, members, known))
  const seen = await Promise.all(states)
  const joining = new Map<string, ReadonlyMap<string, Joining>>()
  for (const [broker, replicas] of Map.groupBy([...listed, ...seen], (one) => one.broker)) {
    joining.set(broker, await joiningReplicas(admin, replicas))
  }
  return [...seen, ...neverSeen].map((state) => {
    const progress = joining.get(state.broker)?.get(state.selfId ?? '')
    return progress === undefined ? state : { ...state, joining: progress }
  })
}

/** Peers that no name server has ever seen. Only their replication address is known. */
function unseenPeers(
  broker: string,
  members: readonly ReplicaState[],
  known: KnownBrokers,
): ReplicaState[] {
  const seen = new Set(Object.values(known.get(broker)?.members ?? {}))
  for (const { selfId } of members) seen.add(selfId ?? '')
  const [{ cluster = '' } = {}] = members
  return [...(peersOf(members) ?? [])]
    .filter(([selfId]) => !seen.has(selfId))
    .map(([selfId, address]) => {
      return { cluster, broker, id: NOT_LISTED, address, selfId, runtime: undefined }
    })
}

/** The data replicas by id; undefined if no replica reports them. */
function peersOf(members: readonly ReplicaState[] = []): ReadonlyMap<string, string> | undefined {
  const reporter = members.find(({ runtime }) => runtime?.optional('dLegerPeers'))
  if (reporter === undefined) return undefined
  const witnessIds = witnessIdsIn(reporter.runtime)
  return new Map(
    [...peersIn(reporter.runtime?.optional('dLegerPeers'))].filter(
      ([id]) => !witnessIds.includes(id),
    ),
  )
}

async function queryReplica(
  admin: Admin,
  place: ReplicaLocation,
  timeoutMs?: number,
): Promise<ReplicaState> {
  try {
    const runtime = await statusAt(admin, place.address, timeoutMs)
    return { ...place, selfId: selfIdOf(place, runtime), runtime }
  } catch (error) {
    const state = { ...place, selfId: selfIdOf(place), runtime: undefined }
    if (error instanceof RejectedError && error.isAccessDenied) return { ...state, refusal: error }
    if (error instanceof AdminError) return state
    throw error
  }
}

/** Apache's brokers and those in plain mode report no id. */
function selfIdOf({ selfId }: ReplicaLocation, runtime?: BrokerStatus): string | undefined {
  return runtime?.optional('dLegerSelfId') || selfId
}
