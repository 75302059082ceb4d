/**
 * Finds the broker groups, and asks their replicas to which site they belong. Invariant: the
 * servers of a lost site do not delay the survey of a site whose replicas all respond.
 */

import { maxOf } from '@ringledger/base'
import type { SiteReport } from '@ringledger/broker/offline'
import { asJsonObject, parseJsonBody, RequestCode } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { type OptionSpec, separated } from '../client/command.ts'
import { AdminError } from '../client/errors.ts'
import { answerOf, factOf } from '../client/fact.ts'
import { BrokerGroupControl, type KnownBrokerGroup } from '../queries/broker-group-control.ts'
import { promptlyKnownBrokers } from '../queries/known-brokers.ts'
import { compare, readBrokers } from '../queries/queries.ts'

const RESPONSE_LIMIT_MS = 3_000

export interface Selection {
  readonly clusterName?: string
  readonly brokerName?: readonly string[]
}

export const SELECTION: readonly OptionSpec[] = [
  { flags: '-c, --clusterName <cluster>', description: 'only the broker groups of this cluster' },
  { flags: '--brokerName <name,...>', description: 'only these broker groups', parse: separated },
]

export const TARGET_SITE: OptionSpec = {
  flags: '--to <site>',
  description: 'the siteName of the site that becomes the primary',
  required: true,
}

export interface BrokerGroup {
  readonly name: string
  /** The client addresses of all replicas that a name server lists or remembers. */
  readonly addresses: readonly string[]
}

/** A replica's view of its broker group. */
export interface Report extends KnownBrokerGroup {
  /** Its client address. */
  readonly address: string
  readonly site?: SiteReport
}

export type SiteMember = Report & { readonly site: SiteReport }

/** One broker group's part of a site. */
export interface Site {
  readonly name: string
  /** Includes witnesses, and replicas that are down or were never added. */
  readonly replicas: SiteReport['replicas']
  /** The data replicas that respond and have been added to the broker group. */
  readonly running: readonly SiteMember[]
  /** The other data replicas. */
  readonly missingIds: readonly string[]
}

/** @throws AdminError if a selected broker group is unknown, or there is none */
export async function findBrokerGroups(
  admin: Admin,
  { clusterName, brokerName }: Selection,
): Promise<BrokerGroup[]> {
  const [tables, known] = await Promise.all([
    admin.invokePromptNameServers({ code: RequestCode.GET_BROKER_CLUSTER_INFO }),
    promptlyKnownBrokers(admin, clusterName),
  ])
  const found = new Map([...known].map(([name, { members }]) => [name, Object.keys(members)]))
  for (const { cluster, name, addresses } of tables.flatMap(({ body }) => readBrokers(body))) {
    if (cluster !== (clusterName ?? cluster)) continue
    found.set(name, [...addresses.values(), ...(found.get(name) ?? [])])
  }
  const names = [...new Set(brokerName ?? found.keys())].sort(compare)
  const unknown = names.filter((name) => !found.has(name))
  if (unknown.length > 0 || names.length === 0) {
    const message = `the name servers know no broker group ${unknown.join(', ')}`
    throw new AdminError(message.trim(), 'list the broker groups with: mqadmin clusterList')
  }
  return names.map((name) => ({ name, addresses: [...new Set(found.get(name))] }))
}

/**
 * The reports of the replicas that respond, or of those that have responded once `isEnough`.
 * @throws RejectedError if access is denied
 */
export async function survey(
  admin: Admin,
  { name, addresses }: BrokerGroup,
  isEnough: (reports: readonly Report[]) => boolean = () => false,
): Promise<Report[]> {
  const reports: Report[] = []
  const enough = Promise.withResolvers<void>()
  let isOver = false
  const queries = addresses.map(async (address) => {
    const startMs = performance.now()
    let report = await reportAt(admin, address)
    // A replica resets its connections when it loses its leader, and must not count as down.
    if (performance.now() - startMs < RESPONSE_LIMIT_MS / 2 && !isOver)
      report ??= await reportAt(admin, address)
    // A remembered address may have passed to another broker group.
    if (report === undefined || (report.site?.brokerName ?? name) !== name) return
    reports.push(report)
    if (isEnough(reports)) enough.resolve()
  })
  await Promise.race([Promise.all(queries), enough.promise]).finally(() => {
    isOver = true
  })
  return reports.toSorted((left, right) => compare(left.address, right.address))
}

export function siteIn(reports: readonly Report[], name: string): Site {
  // Apache's name servers list the leader twice: also under the group address.
  const byId = new Map(reports.map((report) => [report.site?.selfId, report]))
  const own = [...byId.values()].filter((one): one is SiteMember => one.site?.name === name)
  const listed = new Map(own.flatMap(({ site }) => site.replicas).map((one) => [one.id, one]))
  const replicas = [...listed.values()].filter(
    ({ id }) => (byId.get(id)?.site?.name ?? name) === name,
  )
  const running = own.filter(({ members, site }) => members.some(({ id }) => id === site.selfId))
  const missingIds = replicas
    .filter(({ id, witness }) => !witness && !running.some(({ site }) => site.selfId === id))
    .map(({ id }) => id)
  return { name, replicas, running, missingIds }
}

export function isIn({ replicas }: Pick<Site, 'replicas'>, id: string): boolean {
  return replicas.some((replica) => replica.id === id)
}

/** Only a report that has seen the latest membership change tells the sites' roles. */
export function mostRecent<One extends Report>(reports: readonly One[]): One | undefined {
  const positionOf = ({ site }: Report): number => site?.appliedPosition ?? 0
  return reports.toSorted(
    (left, right) =>
      Number(right.leads) - Number(left.leads) || positionOf(right) - positionOf(left),
  )[0]
}

export type SiteRole = 'primary' | 'standby' | 'in switchover' | 'in promotion' | 'not added'

export function roleOf(site: Site): SiteRole {
  const view = mostRecent(site.running.filter((one) => !isForced(site, one)))
  const voters = view?.members.filter(({ votes }) => votes) ?? []
  const ownCount = voters.filter(({ id }) => isIn(site, id)).length
  if (ownCount > 0 && ownCount === voters.length) return 'primary'
  if (site.running.some((one) => isForced(site, one))) return 'in promotion'
  if (view === undefined) return 'not added'
  return ownCount === 0 ? 'standby' : 'in switchover'
}

/** Whether the replica has left its broker group, and its new one has committed nothing yet. */
export function isForced(site: Site, replica: SiteMember): boolean {
  return replica.site.groupId === '' && replica.members.every(({ id }) => isIn(site, id))
}

export function controlOf(admin: Admin, reports: readonly Report[]): BrokerGroupControl {
  const leaderFirst = reports.toSorted((left, right) => Number(right.leads) - Number(left.leads))
  const addresses = new Map(leaderFirst.map(({ address }, at) => [at, address]))
  return new BrokerGroupControl(admin, { addresses })
}

/** The site has everything that was acknowledged before this time; 0 if that is unknown. */
export function completeUntilMs({ running }: Site): number {
  return Math.max(0, maxOf(running.map(({ site }) => site.completeUntilMs)))
}

export function noSuchSite(brokerName: string, siteName: string): AdminError {
  return new AdminError(
    `no replica of ${brokerName} responds in the site ${siteName}`,
    'list the sites with: mqadmin site status\nor select other broker groups with --brokerName',
  )
}

async function reportAt(admin: Admin, address: string): Promise<Report | undefined> {
  const request = { code: RequestCode.GET_MEMBERS, timeoutMs: RESPONSE_LIMIT_MS }
  const response = answerOf(await factOf(admin.invokeBroker(address, request)))
  if (response === undefined) return undefined
  const view = asJsonObject(parseJsonBody(response.body), 'the membership configuration')
  return { ...(view as unknown as KnownBrokerGroup), address }
}
