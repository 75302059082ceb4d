/**
 * `mqadmin site switchover`: moves the votes and the leaders to another site. Invariant: it uses
 * only membership changes and leadership transfers, which keep the group id and lose nothing.
 */
import { shellWord } from '@ringledger/base'
import type { RaftGroupView } from '@ringledger/engine/membership-steps'
import type { Admin } from '../client/admin.ts'
import { runProcedure } from '../client/change.ts'
import type { AdminCommand } from '../client/command.ts'
import { AdminError } from '../client/errors.ts'
import { factOrDenial } from '../client/fact.ts'
import type { TextSink } from '../client/view.ts'
import { failedChecks, requireChecks } from '../doctor/preconditions.ts'
import { findDeadBrokerGroups, findMissingLeaders } from '../doctor/servers/down-findings.ts'
import { findDeadGroupAddresses } from '../doctor/servers/group-addresses.ts'
import { findUnroutedLeaders } from '../doctor/servers/name-server-findings.ts'
import { findUnfitSite } from '../doctor/servers/standby-findings.ts'
import { findSplitBrains } from '../doctor/servers/succession-findings.ts'
import type { BrokerGroupControl } from '../queries/broker-group-control.ts'
import { retryCheck } from '../scaling/patience.ts'
import { membershipView } from './membership-view.ts'
import { type Output, runSteps, stepBack, stepOfSwitchover } from './steps.ts'
import {
  type BrokerGroup,
  controlOf,
  findBrokerGroups,
  isIn,
  mostRecent,
  noSuchSite,
  roleOf,
  SELECTION,
  type Selection,
  type Site,
  siteIn,
  survey,
  TARGET_SITE,
} from './survey.ts'

interface SwitchoverOptions extends Selection {
  readonly to: string
  readonly force?: boolean
  readonly skipChecks?: boolean
}

interface Plan {
  readonly name: string
  readonly site: Site
  readonly control: BrokerGroupControl
  /** The site's replicas that had no vote before the command. */
  readonly learnerIds: readonly string[]
  /** Another site that has votes. */
  readonly formerSite: string | undefined
}

const SERVING_CHECKS = [findDeadBrokerGroups, findMissingLeaders, findUnroutedLeaders]

export const siteSwitchover: AdminCommand<SwitchoverOptions> = {
  name: 'switchover',
  summary: 'Swap the roles of the primary and the standby site, without losing a message.',
  options: [
    TARGET_SITE,
    { flags: '--force', description: 'even if replicas of that site are down' },
    {
      flags: '--skipChecks',
      description:
        'even if a replica of that site is degraded, or this host cannot reach its group address',
    },
    ...SELECTION,
  ],
  example: 'site switchover --to west',
  run: (admin, options, progress) =>
    runProcedure({
      check: () => check(admin, options, progress),
      async change(plans, done) {
        const views = new Map<string, RaftGroupView>()
        // The cause of a failure is probably the site's, so no further broker group follows.
        for (const plan of plans) views.set(plan.name, await switchOver(plan, { progress, done }))
        return views
      },
      async verify(plans, views) {
        await retryCheck(() => requireServing(admin, options), progress)
        const notes = plans.flatMap(({ name, site }) =>
          site.missingIds.map((id) => `Run this command again when ${id} of ${name} is back.`),
        )
        return membershipView(views, [`${options.to} is the primary site.`, ...notes])
      },
      undo: commandsBack,
    }),
}

async function check(
  admin: Admin,
  options: SwitchoverOptions,
  progress: TextSink | undefined,
): Promise<Plan[]> {
  const groups = await findBrokerGroups(admin, options)
  const plans = await Promise.all(groups.map((group) => prepare(admin, group, options)))
  const hasAllVotes = plans.every(({ site }) => roleOf(site) === 'primary')
  const checks = [
    findSplitBrains,
    ...(options.skipChecks || hasAllVotes ? [] : [findUnfitSite(options.to)]),
  ]
  const scope = { clusterName: options.clusterName, brokerNames: options.brokerName }
  await retryCheck(() => requireChecks(admin, scope, checks, 'the switchover'), progress)
  return plans
}

async function prepare(
  admin: Admin,
  group: BrokerGroup,
  { to, force }: SwitchoverOptions,
): Promise<Plan> {
  const { name } = group
  const reports = await survey(admin, group)
  const site = siteIn(reports, to)
  if (site.running.length === 0) throw noSuchSite(name, to)
  if (site.running.every((one) => one.site.isLeaderless)) {
    throw new AdminError(
      `the replicas of ${name} in ${to} hear from no leader`,
      `if the primary site is lost, run: mqadmin site promote --to ${shellWord(to)}`,
    )
  }
  const unnamed = reports.find((one) => one.site === undefined)
  if (unnamed !== undefined) {
    throw new AdminError(
      `the replica of ${name} at ${unnamed.address} has no siteName`,
      'set siteName on all replicas, and do a rolling restart',
    )
  }
  if (site.missingIds.length > 0 && force !== true) {
    throw new AdminError(
      `replicas of ${name} in ${to} do not respond or were never added: ${site.missingIds.join(', ')}`,
      'start and add them, or accept fewer voters with --force',
    )
  }
  const members = mostRecent(reports)?.members ?? []
  const learnerIds = members.filter(({ id, votes }) => !votes && isIn(site, id)).map(({ id }) => id)
  const formerSite = reports.find(
    (one) =>
      one.site?.name !== to && members.some(({ id, votes }) => votes && id === one.site?.selfId),
  )?.site?.name
  return { name, site, control: controlOf(admin, reports), learnerIds, formerSite }
}

async function switchOver(
  { name, site, control, learnerIds }: Plan,
  output: Output,
): Promise<RaftGroupView> {
  try {
    return await runSteps(name, control, (view) => stepOfSwitchover(site, view), output)
  } catch (error) {
    // Every commit would otherwise keep waiting for a site that cannot take over.
    await factOrDenial(runSteps(name, control, (view) => stepBack(site, learnerIds, view), output))
    throw error
  }
}

async function requireServing(
  admin: Admin,
  { clusterName, brokerName, skipChecks }: SwitchoverOptions,
): Promise<void> {
  const checks = skipChecks ? SERVING_CHECKS : [...SERVING_CHECKS, findDeadGroupAddresses]
  const [finding] = await failedChecks(admin, { clusterName, brokerNames: brokerName }, checks)
  if (finding !== undefined) throw new AdminError(finding.problem, finding.advice)
}

/** Names the broker groups, because others may have been in the target site all along. */
function commandsBack(plans: readonly Plan[]): string {
  const commands = [...Map.groupBy(plans, ({ formerSite }) => formerSite)].flatMap(
    ([site, own]) => {
      if (site === undefined) return []
      const names = own.map(({ name }) => name).join()
      return `mqadmin site switchover --to ${shellWord(site)} --brokerName ${shellWord(names)}`
    },
  )
  return commands.join('; ') || 'mqadmin site switchover --to <the other site>'
}
