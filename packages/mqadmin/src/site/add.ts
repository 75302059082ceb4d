/** `mqadmin site add`: adds the replicas in a site's configuration files as learners. */

import { shellWord } from '@ringledger/base'
import { loadBrokerGroupConfigs } from '@ringledger/config'
import { addressesOf } from '@ringledger/engine/settings'
import type { NodeSettings } from '@ringledger/settings'
import type { Admin } from '../client/admin.ts'
import { changeEach, runProcedure } from '../client/change.ts'
import type { AdminCommand } from '../client/command.ts'
import { AdminError } from '../client/errors.ts'
import type { TextSink, View } from '../client/view.ts'
import { requireChecks } from '../doctor/preconditions.ts'
import { findSplitBrains } from '../doctor/servers/succession-findings.ts'
import type { BrokerGroupControl } from '../queries/broker-group-control.ts'
import { retryCheck } from '../scaling/patience.ts'
import { asAdminError } from '../upgrade/failures.ts'
import { membershipView } from './membership-view.ts'
import { runSteps, stepToAdd, stepToStandby } from './steps.ts'
import {
  type BrokerGroup,
  controlOf,
  findBrokerGroups,
  isIn,
  type Report,
  type Site,
  siteIn,
  survey,
} from './survey.ts'

type SiteSettings = Pick<NodeSettings, 'brokerName' | 'dLegerGroup' | 'siteName' | 'peers'>

interface Plan {
  readonly name: string
  readonly site: Pick<Site, 'name' | 'replicas'>
  readonly control: BrokerGroupControl
  /** The data replicas that were no members before the command. */
  readonly newIds: readonly string[]
}

export const siteAdd: AdminCommand<{ readonly config: string }> = {
  name: 'add',
  summary: "Add a site's replicas to all broker groups as learners. Run it on one of their hosts.",
  options: [
    {
      flags: '--config <broker.conf>',
      description: 'the configuration file of the site',
      required: true,
    },
  ],
  example: 'site add --config /etc/ringledger/broker.conf',
  run: (admin, { config }, progress) => addSite(admin, settingsIn(config), progress),
}

export function addSite(
  admin: Admin,
  settings: readonly SiteSettings[],
  progress?: TextSink,
): Promise<View> {
  return runProcedure({
    check: () => Promise.all(settings.map((one) => prepare(admin, one, progress))),
    async change(plans, done) {
      const runAll = (next: typeof stepToAdd) =>
        changeEach(
          plans,
          async ({ name, control, site }) =>
            [
              name,
              await runSteps(name, control, (view) => next(site, view), { progress, done }),
            ] as const,
          ({ name }) => name,
        )
      // All broker groups catch up at once, also if the command is interrupted while it waits.
      await runAll(stepToAdd)
      return new Map(await runAll(stepToStandby))
    },
    async verify(plans, views) {
      for (const plan of plans) await retryCheck(() => requireFound(admin, plan), progress)
      const notes = plans
        .filter(({ name, site }) => isIn(site, views.get(name)?.leaderId ?? ''))
        .map(
          ({ name, site }) => `${site.name} has the leader of ${name}, so it is no standby site.`,
        )
      return membershipView(views, [`The site ${settings[0]?.siteName} has caught up.`, ...notes])
    },
    undo: (plans) => plans.flatMap(removalsOf).join('; ') || 'this run has added no replica',
  })
}

async function prepare(
  admin: Admin,
  settings: SiteSettings,
  progress: TextSink | undefined,
): Promise<Plan> {
  const { brokerName: name, dLegerGroup, siteName, peers } = settings
  const generate = 'generate the files of a standby site as in docs/operate/standby.md'
  if (siteName === '')
    throw new AdminError(`the configuration of ${name} has no siteName`, generate)
  const { leader, reports } = await retryCheck(() => findLeader(admin, name), progress)
  if (leader.group !== dLegerGroup) {
    throw new AdminError(
      `the leader of ${name} at ${leader.address} has dLegerGroup=${leader.group}, but the configuration has ${dLegerGroup}`,
      `use the name servers of the right cluster, or ${generate}`,
    )
  }
  const replicas = addressesOf(peers)
  for (const { id, address } of leader.members) {
    if (!replicas.some((one) => one.id === id && one.address !== address)) continue
    const hint = 'give the replicas of each site ids of their own in dLegerPeers'
    throw new AdminError(`${id} is already a replica of ${name}, at ${address}`, hint)
  }
  const newIds = replicas
    .filter(({ id, witness }) => !witness && !leader.members.some((one) => one.id === id))
    .map(({ id }) => id)
  // The new replicas know nothing of the broker group yet.
  const members = reports.filter(({ site }) => !newIds.includes(site?.selfId ?? ''))
  return { name, control: controlOf(admin, members), site: { name: siteName, replicas }, newIds }
}

/** @throws AdminError unless the name belongs to one broker group, and that has a leader */
async function findLeader(admin: Admin, name: string) {
  const [reports] = await Promise.all([
    surveyOf(admin, name),
    requireChecks(admin, { brokerNames: [name] }, [findSplitBrains], 'the replication'),
  ])
  const leaders = reports.filter(({ leads }) => leads)
  const ids = new Set(leaders.map(({ leaderId }) => leaderId))
  if (ids.size === 1) return { leader: leaders[0] as Report, reports }
  const problem =
    ids.size === 0
      ? `no leader of ${name} responds`
      : `${name} has several leaders: ${[...ids].join(', ')}`
  throw new AdminError(
    `the replication was not started: ${problem}`,
    'diagnose it with: mqadmin doctor',
  )
}

/** A promotion can use only the replicas that it finds through the name servers. */
async function requireFound(admin: Admin, { name, site }: Plan): Promise<void> {
  const { running } = siteIn(await surveyOf(admin, name), site.name)
  const missing = site.replicas.find(
    ({ id, witness }) => !witness && !running.some((one) => one.site.selfId === id),
  )
  if (missing === undefined) return
  throw new AdminError(
    `${missing.id} of ${name} replicates, but does not respond as a replica of ${site.name} at an address that the name servers know`,
    'check its siteName, namesrvAddr and brokerIP1',
  )
}

async function surveyOf(admin: Admin, name: string): Promise<Report[]> {
  const [group] = await findBrokerGroups(admin, { brokerName: [name] })
  return await survey(admin, group as BrokerGroup)
}

function removalsOf({ name, newIds }: Plan): string[] {
  return newIds.map(
    (id) => `mqadmin removeMember --brokerName ${shellWord(name)} -i ${shellWord(id)}`,
  )
}

function settingsIn(file: string): SiteSettings[] {
  try {
    return loadBrokerGroupConfigs([file]).map(({ settings }) => settings)
  } catch (error) {
    throw asAdminError(error)
  }
}
