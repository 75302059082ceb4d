/**
 * `mqadmin site promote`: the running data replicas of a standby site restart as the voters of new
 * broker groups, which supersede the old ones. Invariants:
 * - Nothing is changed before every broker group has been checked and the operator has confirmed.
 * - A broker group whose voters are all in the site is never forced, so a repetition is safe.
 * - The first election needs every new voter, so the most complete log wins.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { shellWord } from '@ringledger/base'
import type { RaftGroupView } from '@ringledger/engine/membership-steps'
import { memberAt } from '@ringledger/engine/settings'
import { RequestCode } from '@ringledger/protocol'
import { formatPeers } from '@ringledger/settings'
import type { Admin } from '../client/admin.ts'
import { changeEach, runProcedure } from '../client/change.ts'
import type { AdminCommand } from '../client/command.ts'
import { AdminError } from '../client/errors.ts'
import { type Fact, factOf, factOrDenial } from '../client/fact.ts'
import { formatZonedTime } from '../client/time.ts'
import { failedChecks } from '../doctor/preconditions.ts'
import { findUnfitSite } from '../doctor/servers/standby-findings.ts'
import { membershipView } from './membership-view.ts'
import { announce, type Output, runSteps, stepToPrimary } from './steps.ts'
import {
  type BrokerGroup,
  completeUntilMs,
  controlOf,
  findBrokerGroups,
  isForced,
  isIn,
  noSuchSite,
  type Report,
  roleOf,
  SELECTION,
  type Selection,
  type Site,
  type SiteMember,
  siteIn,
  survey,
  TARGET_SITE,
} from './survey.ts'

const POLL_MS = 200
/** In this time replicas notice the loss of their leader, or restart for an earlier promotion. */
const SETTLE_MS = 8_000
const ELECTION_LIMIT_MS = 60_000
const NEXT_STEPS =
  "Next, remove the lost site from NAMESRV_ADDR and the clients' lists: see docs/operate/standby.md#after-a-promotion"

interface PromoteOptions extends Selection {
  readonly to: string
  readonly force?: boolean
  readonly yes?: boolean
}

/** A broker group, and the state of its site that the operator has confirmed. */
interface Plan {
  readonly name: string
  readonly site: Site
}

export const sitePromote: AdminCommand<PromoteOptions> = {
  name: 'promote',
  summary:
    'Take over after the loss of the primary site. Messages that the standby site lacks are lost.',
  options: [
    TARGET_SITE,
    { flags: '--force', description: "even without a majority of that site's data replicas" },
    { flags: '-y, --yes', description: 'do not ask for confirmation' },
    ...SELECTION,
  ],
  example: 'site promote --to west',
  run: (admin, options, progress, confirm) =>
    runProcedure({
      async check() {
        const groups = await findBrokerGroups(admin, options)
        const prepared = groups.map((group) => prepare(admin, group, options))
        await Promise.allSettled(prepared)
        const plans = await Promise.all(prepared)
        progress?.write(`${plans.map(describe).join('\n')}\n`)
        if (plans.every(({ site }) => leads(site))) return plans
        for (const warning of await warningsOn(admin, plans, options))
          progress?.write(`${warning}\n`)
        progress?.write(
          'Later messages may be lost, even if they were acknowledged. The old site will be fenced.\n',
        )
        if (options.yes === true || (await confirm?.())) return plans
        throw new AdminError('not confirmed; nothing was changed', 'type "yes", or pass --yes')
      },
      async change(plans, done) {
        // A failure in one broker group must neither delay nor interrupt the others.
        const started = plans.map((plan) => ({
          ...plan,
          view: promote(admin, plan, { progress, done }),
        }))
        await Promise.allSettled(started.map(({ view }) => view))
        return await changeEach(
          started,
          async ({ name, view }) => [name, await view] as const,
          ({ name }) => name,
        )
      },
      async verify(plans, views) {
        const absent = plans.flatMap(({ name, site }) =>
          site.missingIds.map((id) => `${id} of ${name} took no part: see docs/operate/standby.md`),
        )
        const warnings = await warningsOn(admin, plans, options)
        return membershipView(new Map(views), [
          `${options.to} is the primary site.`,
          ...absent,
          ...warnings,
          NEXT_STEPS,
        ])
      },
      undo: () =>
        'a promotion cannot be undone. Finish it, make the old site the standby, and switch over: see docs/operate/standby.md',
    }),
}

/** They prevent no promotion, because there is no better site. */
async function warningsOn(
  admin: Admin,
  plans: readonly Plan[],
  { to }: PromoteOptions,
): Promise<string[]> {
  const addresses = plans.flatMap(({ site }) => site.running.map(({ address }) => address))
  const fact = await factOrDenial(failedChecks(admin, { addresses }, [findUnfitSite(to)]))
  if (fact.kind !== 'answered')
    return [`warning: ${to} could not be checked: ${fact.error.message}`]
  return fact.value.map(({ problem, advice }) => `warning: ${problem}\n  ${advice}`)
}

function leads({ running }: Site): boolean {
  return running.some((one) => one.leads && one.site.groupId !== '')
}

function hasMajority(site: Site): boolean {
  const voters = site.running.find((one) => one.leads)?.members.filter(({ votes }) => votes) ?? []
  return 2 * voters.filter(({ id }) => isIn(site, id)).length > voters.length
}

async function prepare(
  admin: Admin,
  group: BrokerGroup,
  { to, force }: PromoteOptions,
): Promise<Plan> {
  const { name } = group
  const isComplete = (reports: readonly Report[]): boolean => {
    const { running, missingIds } = siteIn(reports, to)
    return running.length > 0 && missingIds.length === 0
  }
  const deadlineMs = performance.now() + SETTLE_MS
  for (;;) {
    const site = siteIn(await survey(admin, group, isComplete), to)
    const isLate = performance.now() > deadlineMs
    // After an interrupted switchover, a leader that needs the lost site's votes soon steps down.
    if (leads(site) && (isLate || hasMajority(site))) return { name, site }
    const objection =
      objectionTo({ name, site }) ?? (force ? undefined : minorityOf({ name, site }))
    const mayBeRestarting = site.missingIds.length > 0 && roleOf(site) === 'in promotion'
    if (objection === undefined && (isLate || !mayBeRestarting)) return { name, site }
    if (isLate) throw objection
    await pause(POLL_MS)
  }
}

function objectionTo({ name, site }: Plan): AdminError | undefined {
  if (site.running.length === 0) return noSuchSite(name, site.name)
  const groupIds = new Set(site.running.map((one) => one.site.groupId).filter((id) => id !== ''))
  if (roleOf(site) === 'primary' || groupIds.size > 1) {
    const message = `${site.name} is already the primary site of ${name}, but no leader responds`
    return new AdminError(message, 'start its replicas, and diagnose it with: mqadmin doctor')
  }
  const follower = site.running.find((one) => !one.site.isLeaderless && !isForced(site, one))
  return follower && stillFollows(name, follower)
}

function stillFollows(brokerName: string, { site }: SiteMember): AdminError {
  return new AdminError(
    `${site.selfId} of ${brokerName} still hears from a leader`,
    `while the primary site runs, use: mqadmin site switchover --to ${shellWord(site.name)}\n` +
      'if it has lost only some broker groups, select those with --brokerName',
  )
}

/** Two minorities of one site could be promoted separately. */
function minorityOf({ name, site }: Plan): AdminError | undefined {
  if (site.running.length > site.missingIds.length) return undefined
  return new AdminError(
    `no majority of the data replicas of ${name} responds in ${site.name}; missing: ${site.missingIds.join(', ')}`,
    'start them, or make sure that they are stopped and pass --force',
  )
}

function describe({ name, site }: Plan): string {
  if (leads(site)) return `${name} already has its leader in ${site.name}.`
  const untilMs = completeUntilMs(site)
  const time = untilMs === 0 ? 'an unknown time' : formatZonedTime(untilMs)
  const missing = site.missingIds.join(', ')
  return `${name} is complete up to ${time}.${missing && ` It continues without ${missing}.`}`
}

async function promote(admin: Admin, plan: Plan, output: Output): Promise<RaftGroupView> {
  const { name } = plan
  const { running } = await elect(admin, plan, output)
  announce(output, `${name}: ${running.find((one) => one.leads)?.leaderId} is the leader`)
  // Adds the witness, and completes a switchover that the disaster has interrupted.
  return await runSteps(
    name,
    controlOf(admin, running),
    (view) => stepToPrimary(plan.site, view),
    output,
  )
}

/** Forces each replica of the plan once, and waits for their leader. */
async function elect(admin: Admin, plan: Plan, output: Output): Promise<Site> {
  const { name } = plan
  if (leads(plan.site)) return plan.site
  const addresses = plan.site.running.map(({ address }) => address)
  const voterIds = plan.site.running.map(({ site }) => site.selfId).sort()
  const requested = new Map<string, Fact<unknown> | undefined>()
  const deadlineMs = performance.now() + ELECTION_LIMIT_MS
  for (;;) {
    const site = siteIn(await survey(admin, { name, addresses }), plan.site.name)
    if (leads(site)) return site
    // The primary site may have returned during the prompt.
    const follower = site.running.find(({ leaderId }) => leaderId !== '' && !isIn(site, leaderId))
    if (follower !== undefined) throw stillFollows(name, follower)
    const isReady = (one: SiteMember): boolean =>
      one.members
        .map(({ id }) => id)
        .sort()
        .join() === voterIds.join() && isForced(site, one)
    const due = site.running.filter(
      (one) => !isReady(one) && requested.get(one.site.selfId)?.kind !== 'answered',
    )
    const requests = due.map(async (replica) => {
      const { selfId } = replica.site
      const fact = await requestPromotion(admin, plan.site, replica)
      requested.set(selfId, fact)
      if (fact?.kind === 'answered') announce(output, `${name}: ${selfId} restarts as a voter`)
    })
    await Promise.all(requests)
    if (performance.now() > deadlineMs) {
      const readyIds = site.running.filter(isReady).map((one) => one.site.selfId)
      const withCause = (id: string): string => {
        const fact = requested.get(id)
        return fact === undefined || fact.kind === 'answered' ? id : `${id} (${fact.error.message})`
      }
      const late = voterIds
        .filter((id) => !readyIds.includes(id))
        .map(withCause)
        .join(', ')
      throw new AdminError(
        `${name} has elected no leader${late && `; not restarted as a voter: ${late}`}`,
        "see the replicas' logs, and stop any replica that cannot take part",
      )
    }
    await pause(POLL_MS)
  }
}

/** Undefined if the replica needs no request. @throws RejectedError if access is denied */
async function requestPromotion(
  admin: Admin,
  planned: Site,
  { address, site }: SiteMember,
): Promise<Fact<unknown> | undefined> {
  const { groupId } = site
  // Any other id is that of the new broker group.
  if (groupId !== '' && !planned.running.some((one) => one.site.groupId === groupId))
    return undefined
  const voters = planned.replicas
    .filter(({ id }) => planned.running.some((one) => one.site.selfId === id))
    .map((one) => memberAt(one.id, one.address))
  const ext = { siteName: planned.name, groupId, voters: formatPeers(voters) }
  return await factOf(admin.invokeBroker(address, { code: RequestCode.PROMOTE_REPLICA, ext }))
}
