/**
 * addMember, removeMember and replaceMember: change the membership of a running broker group. Each
 * can be interrupted at any time, and resumes when it is run again.
 */

import { LedgerError, parseReportedAddress, shellWord } from '@ringledger/base'
import {
  type MembershipChange,
  type MembershipGoal,
  type MembershipStep,
  type RaftGroupView,
  type ReplicaView,
  reachGoal,
} from '@ringledger/engine/membership-steps'
import type { Admin } from '../../client/admin.ts'
import { IncompleteChangeError } from '../../client/change.ts'
import type { AdminCommand, OptionSpec } from '../../client/command.ts'
import { AdminError, UsageError } from '../../client/errors.ts'
import { sizeText } from '../../client/text.ts'
import { columns, type TextSink, type View } from '../../client/view.ts'
import { findUnfitMajority } from '../../doctor/servers/replica-findings.ts'
import { BrokerGroupControl, type KnownBrokerGroup } from '../../queries/broker-group-control.ts'
import { type Broker, onlyBrokerGroup } from '../../queries/queries.ts'
import { PROGRESS_COLUMNS, progressRow } from '../../queries/replica-health.ts'
import { ProgressPrinter } from '../../upgrade/progress.ts'
import { ReplicaChecks } from './preconditions.ts'

interface GroupOptions {
  readonly brokerAddr?: string
  readonly brokerName?: string
  readonly clusterName?: string
  readonly skipChecks?: boolean
}

interface MemberOptions extends GroupOptions {
  readonly memberId: string
  readonly memberAddress: string
  readonly witness?: true
}

const COMMON: readonly OptionSpec[] = [
  {
    flags: '--skipChecks',
    description: 'even in a split brain, or if the majority would need a full or slow disk',
  },
  {
    flags: '-b, --brokerAddr <address>',
    description: 'any replica of the broker group, host:port (default: from the name server)',
  },
  { flags: '--brokerName <name>', description: 'the broker group, if there are several' },
  { flags: '-c, --clusterName <cluster>', description: 'the cluster of the broker group' },
]

const ADDRESS: OptionSpec = {
  flags: '-m, --memberAddress <address>',
  description: 'replication address of the new replica, host:port as in dLegerPeers',
  required: true,
  parse: (text) => {
    // The membership configuration has IPv6 addresses without brackets, and so do its messages.
    if (typeof parseReportedAddress(text) !== 'string') return text.replace(/[[\]]/g, '')
    throw new UsageError(`'${text}' is not host:port`)
  },
}

const WITNESS: OptionSpec = {
  flags: '--witness',
  description: 'the new replica is a witness; it must be in its own dLegerWitnesses',
}

export const addMember: AdminCommand<MemberOptions & { readonly learner?: boolean }> = {
  name: 'addMember',
  summary: 'Add a replica to a running broker group. Start it with joinsGroup=true.',
  options: [
    memberId('-i, --memberId <id>', 'its dLegerSelfId, such as n3'),
    ADDRESS,
    WITNESS,
    { flags: '--learner', description: 'keep it as a learner, without a vote' },
    ...COMMON,
  ],
  example: 'addMember -i n3 -m 10.0.0.4:40911',
  run: (admin, options, progress) => {
    const learns = options.learner === true
    return change(admin, options, { kind: 'add', ...placeOf(options), learns }, progress)
  },
}

export const removeMember: AdminCommand<
  GroupOptions & { readonly memberId: string; readonly force?: true }
> = {
  name: 'removeMember',
  summary: 'Remove a replica from a running broker group. A leader transfers leadership first.',
  options: [
    memberId('-i, --memberId <id>', 'its dLegerSelfId, such as n2'),
    {
      flags: '--force',
      description: 'even if only one data replica remains beside the witness; implies --skipChecks',
    },
    ...COMMON,
  ],
  example: 'removeMember -i n2',
  run: (admin, options, progress) => {
    const { memberId: id, force } = options
    return change(admin, options, { kind: 'remove', id, ...(force && { force }) }, progress)
  },
}

export const replaceMember: AdminCommand<MemberOptions & { readonly oldId: string }> = {
  name: 'replaceMember',
  summary: 'Replace one replica of a running broker group with another.',
  options: [
    memberId('-o, --oldId <id>', 'id of the replica to remove'),
    memberId(
      '-i, --memberId <id>',
      'dLegerSelfId of the new replica; start it with joinsGroup=true',
    ),
    ADDRESS,
    WITNESS,
    ...COMMON,
  ],
  example: 'replaceMember -o n2 -i n3 -m 10.0.0.4:40911',
  run: (admin, options, progress) => {
    const goal = { kind: 'replace', id: options.oldId, by: placeOf(options) } as const
    return change(admin, options, goal, progress)
  },
}

function placeOf({ memberId: id, memberAddress: address, witness }: MemberOptions) {
  return { id, address, ...(witness && { witness }) }
}

function memberId(flags: string, description: string): OptionSpec {
  return {
    flags,
    description,
    required: true,
    parse: (text) => {
      if (/^[A-Za-z](0|[1-9]\d{0,4})$/.test(text)) return text
      throw new UsageError(`'${text}' is not a letter and a number, such as n3`)
    },
  }
}

async function change(
  admin: Admin,
  options: GroupOptions,
  goal: MembershipGoal,
  progress: TextSink | undefined,
): Promise<View> {
  const checks = new ReplicaChecks(admin, options.skipChecks || 'force' in goal, progress)
  const control = new CheckedControl(admin, await groupOf(admin, options, checks), checks)
  const steps = new StepReporter(progress)
  try {
    await reachGoal(goal, control, (step) => steps.report(step))
  } catch (error) {
    if (!(error instanceof LedgerError || error instanceof AdminError)) throw error
    const cause =
      error instanceof AdminError
        ? error
        : new AdminError(
            `the membership change did not complete: ${error.message}${control.troubles}`,
          )
    throw control.failure(cause, options)
  } finally {
    steps.end()
  }
  return viewOf(await control.view())
}

/** Checks each step before it is sent, and remembers what the steps have changed. */
class CheckedControl extends BrokerGroupControl {
  readonly #checks: ReplicaChecks
  #first: readonly ReplicaView[] | undefined
  #last: readonly ReplicaView[] = []
  #leaderId: string | undefined

  constructor(admin: Admin, group: Pick<Broker, 'addresses'>, checks: ReplicaChecks) {
    super(admin, group)
    this.#checks = checks
  }

  override async view(): Promise<KnownBrokerGroup | undefined> {
    const view = await super.view()
    this.#first ??= view?.members
    this.#last = view?.members ?? this.#last
    this.#leaderId = view?.leaderId
    return view
  }

  override async change(change: MembershipChange): Promise<string> {
    if (change.kind !== 'add') await this.#requireMajority(change.id, change.kind === 'promote')
    return await super.change(change)
  }

  /** The leader is about to be removed. */
  override async transferLeadership(): Promise<string> {
    await this.#requireMajority(this.#leaderId ?? '', false)
    return await super.transferLeadership()
  }

  #requireMajority(id: string, gainsVote: boolean): Promise<void> {
    const [leader = ''] = this.addresses
    return this.#checks.requireAt(leader, findUnfitMajority(id, gainsVote))
  }

  /** The leader's rejections count replicas, but do not name them. */
  get troubles(): string {
    const texts = this.#last.flatMap(({ id, connected, degraded, behindBytes }) => {
      if (!connected) return `the leader cannot reach ${id}`
      if (degraded) return `${id} is degraded (${degraded})`
      return behindBytes > 0 ? `${id} is ${sizeText(behindBytes)} behind` : []
    })
    return [
      ...texts,
      ...(this.#leaderId === undefined ? [`asked: ${this.addresses.join(', ')}`] : []),
    ]
      .map((text) => `; ${text}`)
      .join('')
  }

  /** `cause` itself, if the leader has confirmed that nothing has changed. */
  failure(cause: AdminError, { brokerAddr, brokerName }: GroupOptions): AdminError {
    if (this.#first === undefined) return cause
    const [added, removed] = [without(this.#last, this.#first), without(this.#first, this.#last)]
    if (added.length + removed.length === 0 && this.#leaderId !== undefined) return cause
    const where = brokerAddr
      ? ` -b ${shellWord(brokerAddr)}`
      : brokerName
        ? ` --brokerName ${shellWord(brokerName)}`
        : ''
    const undo = [
      ...added.map(({ id }) => `mqadmin removeMember -i ${shellWord(id)}`),
      ...removed.map(({ id, address, witness }) => {
        const roleWords = witness ? ' --witness' : ''
        return `mqadmin addMember -i ${shellWord(id)} -m ${shellWord(address)}${roleWords}`
      }),
    ]
    return new IncompleteChangeError({
      done: [
        ...added.map(({ id, votes }) => `${id} is a ${votes ? 'voter' : 'learner'}`),
        ...removed.map(({ id }) => `${id} is removed`),
      ],
      left: [],
      causes: [cause],
      undo:
        undo.map((command) => command + where).join(', then ') ||
        'no step was confirmed; check the replicas with: mqadmin clusterList',
    })
  }
}

function without(replicas: readonly ReplicaView[], others: readonly ReplicaView[]): ReplicaView[] {
  return replicas.filter(
    (one) => !others.some(({ id, address }) => id === one.id && address === one.address),
  )
}

/** An address selects one side of a split brain, and needs no name server. */
async function groupOf(
  admin: Admin,
  options: GroupOptions,
  checks: ReplicaChecks,
): Promise<Pick<Broker, 'addresses'>> {
  if (options.brokerAddr !== undefined) return { addresses: new Map([[0, options.brokerAddr]]) }
  const group = await onlyBrokerGroup(admin, options)
  await checks.requireOneLeader(group)
  return group
}

function viewOf(view: RaftGroupView | undefined): View {
  const members = view?.members ?? []
  return {
    json: members,
    sections: [
      {
        kind: 'table',
        columns: columns(...PROGRESS_COLUMNS),
        rows: members.map((member) => progressRow(member, view?.leaderId)),
        empty: 'done; the broker group is electing a leader',
      },
    ],
  }
}

/** Prints each step once, and the catch-up progress of a new replica. */
class StepReporter {
  readonly #sink: TextSink | undefined
  #printed = ''
  #copying: ProgressPrinter | undefined
  #totalBytes = 0

  constructor(sink: TextSink | undefined) {
    this.#sink = sink
  }

  report(step: MembershipStep): void {
    if (step.kind === 'copies' && step.member.connected) {
      const { id, behindBytes } = step.member
      this.#totalBytes = Math.max(this.#totalBytes, behindBytes)
      if (this.#sink !== undefined) {
        this.#print(`${id} is catching up`)
        this.#copying ??= new ProgressPrinter(id, this.#sink)
        this.#copying.report(this.#totalBytes - behindBytes, this.#totalBytes)
      }
      return
    }
    this.end()
    this.#print(textOf(step))
  }

  end(): void {
    this.#copying?.end()
  }

  #print(text: string): void {
    if (text === '' || text === this.#printed) return
    this.#printed = text
    this.#sink?.write(`${text}\n`)
  }
}

function textOf(step: MembershipStep): string {
  if (step.kind === 'handOver')
    return 'transferring leadership, because the leader is being removed'
  if (step.kind === 'copies') {
    const { id, address } = step.member
    return `waiting for ${id}: the leader cannot reach it at ${address}; start it with joinsGroup=true`
  }
  if (step.kind !== 'change') return ''
  const { kind, id } = step.change
  if (kind === 'add') return `adding ${id}`
  return kind === 'promote' ? `${id} has caught up; promoting it to voter` : `removing ${id}`
}
