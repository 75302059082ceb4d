/**
 * The console's only client. Invariants: for a GET it sends no request that changes anything; it
 * connects only to its name servers and the brokers that they know, because any other host could
 * replay a signature.
 */
import {
  Admin,
  AdminError,
  type AdminOptions,
  type AdminRequest,
  type Broker,
  knownBrokers,
  listedBrokers,
  type NameServers,
  promptlyKnownBrokers,
  readBrokers,
} from '@ringledger/mqadmin'
import { RequestCode, requestName } from '@ringledger/protocol'
import { isRead } from './read-requests.ts'

/** No AdminError, which a command could take for the failure of a server. */
export class NotAReadError extends Error {}

type Lookup = (admin: Admin) => Promise<string[]>

/** In turn, so that a silent name server delays only the addresses that no other one knows. */
const LOOKUPS: readonly Lookup[] = [
  async (admin) => addressesOf(await listedBrokers(admin)),
  // A replica without a leader runs, but is not listed.
  async (admin) => membersOf(await promptlyKnownBrokers(admin)),
]

export function confinedAdmin(
  nameServers: NameServers,
  options: AdminOptions,
  mayChange: boolean,
): Admin {
  const allowed = new Set(nameServers.addresses)
  const results = new Map<Lookup, Promise<string[]>>()
  const isBroker = async (address: string): Promise<boolean> => {
    for (const lookup of LOOKUPS) {
      const result = results.getOrInsertComputed(lookup, () => lookup(admin))
      if ((await result).includes(address)) return true
    }
    // Not remembered, because a broker may register while the command runs.
    return (await addressesAtAnyNameServer(admin)).includes(address)
  }
  const guard = async (address: string, request: AdminRequest): Promise<void> => {
    if (!mayChange && !isRead(request)) {
      throw new NotAReadError(
        `this ${requestName(request.code)} could change the cluster, so the console does not send it for a GET`,
      )
    }
    if (allowed.has(address) || (await isBroker(address))) allowed.add(address)
    else throw new AdminError(`the name servers know no broker at ${address}`)
  }
  const admin: Admin = new Admin(nameServers, { ...options, guard })
  return admin
}

async function addressesAtAnyNameServer(admin: Admin): Promise<string[]> {
  const each = await admin.askEachNameServer({ code: RequestCode.GET_BROKER_CLUSTER_INFO })
  const listed = each.flatMap(({ fact }) =>
    fact.kind === 'answered' ? readBrokers(fact.value.body) : [],
  )
  return [...addressesOf(listed), ...membersOf(await knownBrokers(admin))]
}

function addressesOf(brokers: readonly Broker[]): string[] {
  return brokers.flatMap(({ addresses, replicas, groupAddress }) => [
    ...addresses.values(),
    ...(replicas?.keys() ?? []),
    ...(groupAddress === undefined ? [] : [groupAddress]),
  ])
}

function membersOf(known: Awaited<ReturnType<typeof knownBrokers>>): string[] {
  return [...known.values()].flatMap(({ members, fenced = [] }) => [
    ...Object.keys(members),
    ...fenced,
  ])
}
