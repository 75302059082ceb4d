/**
 * `mqadmin migrate`: moves a running Apache broker group to new replicas. The replicas do
 * the work and take every decision. The command keeps no state, so repeating it resumes.
 */
import { setTimeout as wait } from 'node:timers/promises'
import { maxOf, minOf } from '@ringledger/base'
import type {
  KeptSettings,
  MigrationPlan,
  MigrationRequests,
  MigrationStatus,
} from '@ringledger/migration'
import { type AdminCommand, count, separated } from '../client/command.ts'
import { AdminError, ExitCode } from '../client/errors.ts'
import { answered, factOf } from '../client/fact.ts'
import { show, type TextSink, type View } from '../client/view.ts'
import { KEEP_OPTIONS } from './keep-options.ts'
import { MEBIBYTE, makePlan, planView } from './migrate-plan.ts'
import { MigratingGroup } from './migrate-replicas.ts'
import { progressLine } from './progress.ts'

interface Options extends KeptSettings {
  readonly standby: readonly string[]
  readonly dryRun?: boolean
  readonly copyOnly?: boolean
  readonly abort?: boolean
  readonly rate?: number
  readonly wait?: number
  readonly holdLimit?: number
  readonly headroom?: number
}

const DEFAULT_MIB_PER_S = 32
/** 30 s for the route refresh and 20 s for a long poll that was sent just before, with a margin. */
const DEFAULT_WAIT_S = 53
/** Java and Go clients give a send up after 3 s. */
const DEFAULT_HOLD_LIMIT_MS = 2_000
const POLL_MS = 250
const PLAIN_INTERVAL_MS = 10_000
/** The command gives up waiting for a replica or an old broker. The replicas do not. */
const PATIENCE_MS = 60_000
const RESUME = 'run the same command again to resume'

export const migrate: AdminCommand<Options> = {
  name: 'migrate',
  summary: 'Move a running Apache RocketMQ broker group to new RingLedger replicas.',
  options: [
    {
      flags: '-s, --standby <addresses>',
      description: 'host:migrationPort of every new replica: a,b,c',
      required: true,
      parse: separated,
    },
    { flags: '--dry-run', description: 'check and print the plan; change nothing' },
    {
      flags: '--copy-only',
      description: 'copy the commit log and keep following it; do not switch',
    },
    {
      flags: '--abort',
      description: 'return the clients of a switch in progress to the old master',
    },
    {
      flags: '--rate <MiB/s>',
      description: `what each replica may read from the master (default: ${DEFAULT_MIB_PER_S})`,
      parse: count(1),
    },
    {
      flags: '--wait <s>',
      description: `the clients' route refresh interval plus their longest long poll (default: ${DEFAULT_WAIT_S})`,
      parse: count(1),
    },
    {
      flags: '--hold-limit <ms>',
      description: `revert if requests are held this long (default: ${DEFAULT_HOLD_LIMIT_MS})`,
      parse: count(1),
    },
    {
      flags: '--headroom <files>',
      description:
        'commit log files that the master may add until the switch (default: from its write rate)',
      parse: count(1),
    },
    ...KEEP_OPTIONS,
  ],
  example: 'migrate -s 10.0.0.11:10921,10.0.0.12:10921,10.0.0.13:10921 --dry-run',
  async run(admin, options, progress) {
    const group = new MigratingGroup(admin, options.standby)
    const display = new Display(progress)
    try {
      return await run(group, options, display)
    } finally {
      display.end()
    }
  },
}

async function run(group: MigratingGroup, options: Options, display: Display): Promise<View> {
  const { rate = DEFAULT_MIB_PER_S, wait: waitS = DEFAULT_WAIT_S, headroom } = options
  const known = await group.reachable()
  const current = newest(known)
  if (options.abort === true) {
    if (!isSwitching(current))
      throw new AdminError(`there is no switch to abort: the migration is ${current.phase}`)
    await group.ask(current.address, 'abort', {})
  }
  if (hasBegun(current)) {
    if (options.dryRun === true) return textView(current, `the migration is ${current.phase}`)
    return await follow(group, current.attempt, display, options.abort === true)
  }
  const [bytesPerSecond, waitMs] = [rate * MEBIBYTE, waitS * 1_000]
  const holdLimitMs = options.holdLimit ?? DEFAULT_HOLD_LIMIT_MS
  const kept = {
    keepFlush: options.keepFlush === true,
    keepRetention: options.keepRetention === true,
  }
  // Before the first copy, a missing master is more likely a wrong setting than a restart.
  const mayWait = options.dryRun !== true && known.some(({ plan }) => plan !== undefined)
  const checked = await retry(
    () => makePlan(group, { bytesPerSecond, waitMs, holdLimitMs, headroom, kept }),
    ({ lacksMaster, problems }) => (mayWait && lacksMaster ? problems[0] : undefined),
    display,
  )
  const view = planView(checked)
  if (options.dryRun === true || checked.plan === undefined) return view
  display.show(view)
  const plan = await group.prepare(checked.plan, bytesPerSecond, kept)
  if (options.copyOnly === true) {
    const leader = await copy(group, plan, display)
    if (hasBegun(leader)) return await follow(group, leader.attempt, display, false)
    return textView(
      leader,
      'The replicas have the commit log and follow it. Run the command without --copy-only to switch.',
    )
  }
  const attempt = await copyAndSwitch(group, plan, { waitMs, holdLimitMs }, display)
  return await follow(group, attempt, display, false)
}

/** Repeats `step` while its result has an obstacle, for `PATIENCE_MS`. Returns the last result. */
async function retry<Result>(
  step: () => Promise<Result>,
  obstacleOf: (result: Result) => string | undefined,
  display: Display,
): Promise<Result> {
  for (let deadlineMs: number | undefined; ; await wait(POLL_MS)) {
    const result = await step()
    const obstacle = obstacleOf(result)
    deadlineMs ??= performance.now() + PATIENCE_MS
    if (obstacle === undefined || performance.now() > deadlineMs) return result
    display.say('waiting', obstacle)
  }
}

/**
 * Returns the number of the attempt. A restarted master serves the copy before it has registered,
 * and until then the leader rejects the switch. Without a response the switch may have begun.
 */
async function copyAndSwitch(
  group: MigratingGroup,
  plan: MigrationPlan,
  options: MigrationRequests['switch']['argument'],
  display: Display,
): Promise<number> {
  const fact = await retry(
    async () => {
      const leader = await copy(group, plan, display)
      if (hasBegun(leader)) return answered({ attempt: leader.attempt })
      return await factOf(group.ask(leader.address, 'switch', options))
    },
    (one) => (one.kind === 'rejected' ? one.error.message : undefined),
    display,
  )
  if (fact.kind !== 'answered') throw fact.error
  return fact.value.attempt
}

/** Resolves with the leader once all replicas follow the master closely, or another run switches. */
async function copy(
  group: MigratingGroup,
  plan: MigrationPlan,
  display: Display,
): Promise<MigrationStatus> {
  const beganMs = performance.now()
  let fromPosition: number | undefined
  for (let soundMs = beganMs; ; await wait(POLL_MS)) {
    const { all, problem } = await group.poll()
    const lost = all.find(({ mustStartOver }) => mustStartOver)
    if (lost !== undefined) throw startOver(lost)
    const leader = all.find(isSealed) ?? all.find(({ leads }) => leads)
    if (leader !== undefined && hasBegun(leader)) return leader
    const isSettled = leader?.phase === 'copying' || leader?.phase === 'reverted'
    if (problem === '' && isSettled && all.every(({ isCaughtUp }) => isCaughtUp)) return leader
    const obstacle = problem || (leader === undefined ? 'the replicas have no leader yet' : '')
    if (obstacle === '') soundMs = performance.now()
    else if (performance.now() - soundMs > PATIENCE_MS) throw new AdminError(obstacle, RESUME)
    const position = Math.max(plan.firstPosition, minOf(all.map((one) => one.dispatchedPosition)))
    const end = Math.max(position, maxOf(all.map(({ sourcePosition }) => sourcePosition)))
    if (obstacle === '') fromPosition ??= position
    if (obstacle !== '' || fromPosition === undefined) display.say('waiting', obstacle)
    else if (!isSettled) display.say('waiting', `the last attempt is ${leader?.phase}`)
    else {
      const elapsedMs = performance.now() - beganMs
      display.say(
        'copying',
        progressLine('', position - fromPosition, end - fromPosition, elapsedMs).trim(),
      )
    }
  }
}

/** Reports the attempt until it is finished or reverted. */
async function follow(
  group: MigratingGroup,
  attempt: number,
  display: Display,
  isAborted: boolean,
): Promise<View> {
  for (let soundMs = performance.now(); ; await wait(POLL_MS)) {
    const { all, problem } = await group.poll()
    const status = all.length === 0 ? undefined : newest(all)
    if (all.length > 0 && all.every(({ phase }) => phase === 'finished')) return finishedView(all)
    const isBack = status?.leads && status.attempt >= attempt && status.phase.startsWith('revert')
    if (isBack && status.isRestored) return revertedView(status, isAborted)
    if (status?.leads && !isBack && (status.phase === 'copying' || status.phase === 'reverted')) {
      throw new AdminError('the leader changed before the switch began', RESUME)
    }
    const isLagging = status?.phase === 'finished'
    const isSound =
      status !== undefined && !isLagging && (isSealed(status) || (status.leads && !isBack))
    if (isSound) soundMs = performance.now()
    const otherwise = isLagging
      ? 'a replica has not applied the seal'
      : 'the replicas have no leader'
    const obstacle = (isBack && status.problem) || problem || otherwise
    if (performance.now() - soundMs > PATIENCE_MS) {
      const state = isBack
        ? `the switch failed, because ${status.reason}, and is not reverted yet`
        : `the migration is ${isLagging ? 'sealed' : 'undecided'}`
      throw new AdminError(
        `${state}: ${obstacle}`,
        'keep the replicas running: they complete or revert the migration; see "Failures" in docs/operate/migrate.md',
      )
    }
    if (isSound) display.say(status.phase, describe(status))
    else display.say(isBack ? 'reverting' : 'waiting', obstacle)
  }
}

function describe({ phase, remainingMs, relayedClients }: MigrationStatus): string {
  const left = `${relayedClients} connections at the relay, ${Math.ceil(remainingMs / 1_000)} s left`
  if (phase === 'verifying') return "comparing the copy's queues with the master's"
  if (phase === 'moving') return `clients move to the relay; ${left}`
  if (phase === 'sealed') return `the new broker group serves, and clients move to it; ${left}`
  return phase === 'switching' ? 'requests are held' : 'waiting for the leader'
}

function hasBegun(status: MigrationStatus): boolean {
  return isSwitching(status) || isSealed(status)
}

function isSwitching({ phase }: MigrationStatus): boolean {
  return phase === 'verifying' || phase === 'moving' || phase === 'switching'
}

function isSealed({ phase }: MigrationStatus): boolean {
  return phase === 'sealed' || phase === 'finished'
}

/** The status that knows most: that of the relay in use, or else the leader's. */
function newest(all: readonly MigrationStatus[]): MigrationStatus {
  const sealed = all.filter(isSealed)
  return (sealed.find(({ pauseMs }) => pauseMs !== undefined) ??
    sealed.find(({ relayedClients }) => relayedClients > 0) ??
    sealed[0] ??
    all.find(({ leads }) => leads) ??
    all[0]) as MigrationStatus
}

function startOver({ id, problem }: MigrationStatus): AdminError {
  return new AdminError(
    `the replica ${id} cannot continue its copy: ${problem}`,
    'stop all new replicas, empty their stores, start them and run the command again',
  )
}

function finishedView(all: readonly MigrationStatus[]): View {
  const status = newest(all)
  const warnings = [...new Set(all.flatMap((one) => one.warnings))]
  const pause = status.pauseMs === undefined ? '' : ` Requests were held for ${status.pauseMs} ms.`
  const lines = [
    `${status.brokerName} is migrated.${pause}`,
    ...warnings.map((warning) => `warning: ${warning}`),
    `Stop the old brokers now: ${status.oldBrokers.join(', ')}. Then remove migrationPort from the replicas' settings.`,
  ]
  return textView({ ...status, warnings }, lines.join('\n'))
}

function revertedView(status: MigrationStatus, isAborted: boolean): View {
  const lines = [
    `The switch was reverted, because ${status.reason}.`,
    ...status.warnings.map((warning) => `warning: ${warning}`),
    `The old broker group serves. Keep the replicas running for ${Math.ceil(status.remainingMs / 1_000)} s, until the clients have left the relay. Run the command again for another attempt.`,
  ]
  return {
    ...textView(status, lines.join('\n')),
    exitCode: isAborted ? ExitCode.OK : ExitCode.FAILURE,
  }
}

function textView(status: MigrationStatus, text: string): View {
  return { json: { ...status, text }, sections: [{ kind: 'text', text }] }
}

/** One line for each phase, which a terminal overwrites and other sinks repeat now and then. */
class Display {
  readonly #sink: TextSink | undefined
  #phase = ''
  #shownMs = 0

  constructor(sink: TextSink | undefined) {
    this.#sink = sink
  }

  show(view: View): void {
    this.end()
    if (this.#sink !== undefined) show(view, this.#sink, false)
  }

  say(phase: string, detail: string): void {
    const isNew = phase !== this.#phase
    if (isNew) this.end()
    this.#phase = phase
    const line = `${phase.padEnd(10)} ${detail}`
    if (this.#sink?.isTTY === true) this.#sink.write(`\r\u001b[K${line}`)
    else if (isNew || performance.now() - this.#shownMs >= PLAIN_INTERVAL_MS) {
      this.#shownMs = performance.now()
      this.#sink?.write(`${line}\n`)
    }
  }

  end(): void {
    if (this.#sink?.isTTY === true && this.#phase !== '') this.#sink.write('\n')
    this.#phase = ''
  }
}
