/**
 * Every member of the broker groups with its own figures: those that the name server lists, and on
 * demand those that are missing.
 */
import { asJsonObject, parseJsonBody, RequestCode } from '@ringledger/protocol'
import type { Admin } from './admin.ts'
import { AdminError, RejectedError } from './errors.ts'
import type { KnownBrokers } from './known-brokers.ts'
import type { Broker } from './queries.ts'
import { peersIn } from './replica-names.ts'

export interface MemberState {
  readonly cluster: string
  readonly broker: string
  /** 0: the leader; NOT_LISTED: the name server does not have it now. */
  readonly id: number
  readonly address: string
  /** `dLegerSelfId`, as far as it is known. */
  readonly selfId: string | undefined
  /** The figures that the broker reports; undefined when it does not answer. */
  readonly runtime: Readonly<Record<string, string>> | undefined
  /** It is there, but does not tell this user. */
  readonly refusal?: RejectedError
}

type Place = Omit<MemberState, 'runtime' | 'refusal'>

export const NOT_LISTED = -1

/** A missing member is most often dead, and nobody wants to wait for it. */
const MISSING_LIMIT_MS = 1_000

/** The runtime figures of a broker, all of them as text. */
export async function runtimeInfo(
  admin: Admin,
  address: string,
  timeoutMs?: number,
  ext: Readonly<Record<string, string>> = {},
): Promise<Record<string, string>> {
  const question = { code: RequestCode.GET_BROKER_RUNTIME_INFO, ext, timeoutMs }
  const response = await admin.askBroker(address, question)
  const body = asJsonObject(parseJsonBody(response.body), 'the runtime information')
  const table = asJsonObject(body.table ?? {}, 'table')
  return Object.fromEntries(Object.entries(table).map(([key, value]) => [key, String(value)]))
}

/** Those that the name server lists. `known` helps to name the ones that do not answer. */
export async function listedReplicas(
  admin: Admin,
  brokers: readonly Broker[],
  known: KnownBrokers = new Map(),
): Promise<MemberState[]> {
  const places = brokers.flatMap(({ cluster, name: broker, addresses }) =>
    [...addresses].map(([id, address]) => {
      return { cluster, broker, id, address, selfId: known.get(broker)?.members[address] }
    }),
  )
  return await Promise.all(places.map((place) => askMember(admin, place)))
}

/**
 * Members that should be there: the others of the groups that are listed, and all of groups that
 * name servers remember. One that runs alone answers, though it is not listed.
 */
export async function missingReplicas(
  admin: Admin,
  listed: readonly MemberState[],
  known: KnownBrokers,
): Promise<MemberState[]> {
  const isListed = (address: string): boolean => listed.some((one) => one.address === address)
  const there = Map.groupBy(listed, ({ broker }) => broker)
  const places = [...known].flatMap(([broker, { cluster, members }]) => {
    const peers = peersOf(there.get(broker))
    return Object.entries(members)
      .filter(([address, selfId]) => !isListed(address) && (peers?.has(selfId) ?? true))
      .filter(([, selfId]) => !there.get(broker)?.some((one) => one.selfId === selfId))
      .map(([address, selfId]): Place => ({ cluster, broker, id: NOT_LISTED, address, selfId }))
  })
  const states = places.map((place) => askMember(admin, place, MISSING_LIMIT_MS))
  const neverSeen = [...there].flatMap(([broker, members]) => unseenPeers(broker, members, known))
  return [...(await Promise.all(states)), ...neverSeen]
}

/**
 * Members that the others name, but that no name server has seen: only their peer port is known.
 */
function unseenPeers(
  broker: string,
  members: readonly MemberState[],
  known: KnownBrokers,
): MemberState[] {
  const seen = new Set(Object.values(known.get(broker)?.members ?? {}))
  for (const { selfId } of members) seen.add(selfId ?? '')
  const [{ cluster = '' } = {}] = members
  return [...(peersOf(members) ?? [])]
    .filter(([selfId]) => !seen.has(selfId))
    .map(([selfId, address]) => {
      return { cluster, broker, id: NOT_LISTED, address, selfId, runtime: undefined }
    })
}

/** By id; undefined: none of the members tells it. */
function peersOf(members: readonly MemberState[] = []): ReadonlyMap<string, string> | undefined {
  const teller = members.find(({ runtime }) => runtime?.dLegerPeers)
  return teller && peersIn(teller.runtime?.dLegerPeers)
}

async function askMember(admin: Admin, place: Place, timeoutMs?: number): Promise<MemberState> {
  try {
    const runtime = await runtimeInfo(admin, place.address, timeoutMs)
    return { ...place, selfId: selfIdOf(place, runtime), runtime }
  } catch (error) {
    const state = { ...place, selfId: selfIdOf(place), runtime: undefined }
    if (error instanceof RejectedError && error.lacksRight) return { ...state, refusal: error }
    if (error instanceof AdminError) return state
    throw error
  }
}

/** A follower `nK` has the broker id K + 1, which older releases do not tell otherwise. */
function selfIdOf(
  { id, selfId }: Place,
  runtime?: Readonly<Record<string, string>>,
): string | undefined {
  if (runtime?.dLegerSelfId) return runtime.dLegerSelfId
  if (runtime?.raftRole === undefined) return selfId
  return id === 0 ? runtime.raftLeaderId : `n${id - 1}`
}
