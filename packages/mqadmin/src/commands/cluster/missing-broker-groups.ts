/**
 * Name servers stop listing a broker group that is down, so a command would silently leave it out.
 * Invariant: every command names such a broker group, unless it is listed here with a reason.
 */
import type { Admin } from '../../client/admin.ts'
import type { AdminCommand } from '../../client/command.ts'
import { answerOf, factOf } from '../../client/fact.ts'
import { promptlyKnownBrokers } from '../../queries/known-brokers.ts'
import { type Broker, clusterBrokers, compare } from '../../queries/queries.ts'
import { progressAt } from '../../queries/replica-health.ts'

const EXEMPT: ReadonlySet<string> = new Set([
  // They name it in their own words.
  ...['doctor', 'topicSummary', 'groupSummary', 'purgeTopic', 'messageTimeline'],
  ...['deadLetterList', 'resendDeadLetters', 'discardDeadLetters'],
  // They concern one broker group or one message.
  ...['migrate', 'addBroker', 'removeBroker', 'electMaster', 'copyUser', 'copyAcl'],
  ...['addMember', 'removeMember', 'replaceMember', 'sendMessage', 'queryMsgById'],
  // They concern only the name servers.
  ...['getNamesrvConfig', 'updateNamesrvConfig', 'updateKvConfig', 'deleteKvConfig'],
  'updateOrderConf',
])

/** The options by which commands select broker groups. */
type Selection = Partial<
  Record<'broker' | 'brokerAddr' | 'brokerName' | 'cluster' | 'clusterName', string> & {
    missing: boolean
  }
>

export function namingMissingBrokerGroups(command: AdminCommand): AdminCommand {
  if (EXEMPT.has(command.name)) return command
  return {
    ...command,
    async run(admin, options, progress) {
      // Both ask the name server at once, because a broker group may return while the command runs.
      const [outcome, found] = await Promise.allSettled([
        (async () => await command.run(admin, options, progress))(),
        missingIn(admin, options),
      ])
      const missing = found.status === 'fulfilled' ? found.value : []
      const warnings = missing.map(
        (name) => `the broker group ${name} is down, and is not included`,
      )
      for (const warning of warnings) progress?.write(`warning: ${warning}\n`)
      if (outcome.status === 'rejected') throw outcome.reason
      const { json } = outcome.value
      const isObject = typeof json === 'object' && json !== null && !Array.isArray(json)
      if (missing.length === 0 || !isObject) return outcome.value
      // Scripts take every key of such a result for a broker.
      const isByAddress = Object.keys(json).some((key) => key.includes(':'))
      if (isByAddress && progress !== undefined) return outcome.value
      // The console shows the warnings of a change.
      const all = [...((json as { warnings?: string[] }).warnings ?? []), ...warnings]
      return { ...outcome.value, json: { ...json, missingBrokerGroups: missing, warnings: all } }
    },
  }
}

async function missingIn(admin: Admin, options: Selection): Promise<string[]> {
  if ((options.broker ?? options.brokerAddr ?? options.brokerName) !== undefined) return []
  // `clusterList --missing` includes them.
  if (options.missing === true) return []
  const cluster = options.clusterName ?? options.cluster
  const listed = new Set((await clusterBrokers(admin, cluster)).map(({ name }) => name))
  const known = await promptlyKnownBrokers(admin, cluster)
  return [...known.keys()].filter((name) => !listed.has(name)).sort(compare)
}

export interface Replicas {
  readonly addresses: readonly string[]
  /** Why a member is left out, by its last address. Another server may have that address now. */
  readonly unregistered: ReadonlyMap<string, string>
}

/** The replicas for a change that each must apply: all of `brokers`, or one by its address. */
export async function replicasToChange(
  admin: Admin,
  brokers: readonly Broker[] | string,
): Promise<Replicas> {
  const unregistered = new Map<string, string>()
  if (typeof brokers === 'string') return { addresses: [brokers], unregistered }
  const known = await promptlyKnownBrokers(admin)
  const registered = new Set(brokers.flatMap(({ addresses }) => [...addresses.values()]))
  for (const { name, addresses } of brokers) {
    const absent = Object.entries(known.get(name)?.members ?? {}).filter(
      ([at]) => !registered.has(at),
    )
    if (absent.length === 0) continue
    // The record also has replicas that were removed.
    const leader = addresses.get(0)
    const members =
      leader === undefined ? undefined : answerOf(await factOf(progressAt(admin, leader)))
    for (const [address, id] of absent) {
      if (members?.length && !members.some((member) => member.id === id)) continue
      unregistered.set(address, `${id} of ${name} at ${address} is not registered`)
    }
  }
  return { addresses: [...registered], unregistered }
}
