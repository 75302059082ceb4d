/** Joins the replicas' inspections of the old broker group into the plan of `mqadmin migrate`. */

import { minOf } from '@ringledger/base'
import type {
  KeptSettings,
  MigrationPlan,
  MigrationStatus,
  SourceFacts,
} from '@ringledger/migration'
import { ExitCode } from '../client/errors.ts'
import type { Section, View } from '../client/view.ts'
import type { MigratingGroup } from './migrate-replicas.ts'

export const MEBIBYTE: number = 1024 * 1024
/** The default headroom lasts for the copy and this long, at the master's present write rate. */
const HEADROOM_S = 6 * 3_600
const MIN_HEADROOM_FILES = 16
/** What is left of the headroom becomes sparse files, which retention deletes a few at a time. */
const MAX_HEADROOM_FILES = 256
/** Each failover of the old broker group raises its state version. */
const EPOCH_MARGIN = 1_000

export interface PlanOptions {
  readonly bytesPerSecond: number
  readonly waitMs: number
  readonly holdLimitMs: number
  readonly headroom: number | undefined
  readonly kept: KeptSettings
}

export interface CheckedPlan {
  readonly brokerName: string
  /** Undefined if there are problems. */
  readonly plan: MigrationPlan | undefined
  readonly source: SourceFacts | undefined
  /** A replica could not inspect the master. */
  readonly lacksMaster: boolean
  readonly problems: readonly string[]
  readonly notes: readonly string[]
  readonly copyBytes: number
  readonly copyMs: number
  readonly waitMs: number
}

export async function makePlan(group: MigratingGroup, options: PlanOptions): Promise<CheckedPlan> {
  const { bytesPerSecond, waitMs } = options
  const replicas = await group.complete()
  const found = await Promise.all(
    replicas.map(({ address }) => group.ask(address, 'inspect', options.kept)),
  )
  const problems = merged(
    replicas,
    found.map((one) => one.problems),
  )
  const notes = merged(
    replicas,
    found.map((one) => one.notes),
  )
  for (const { id, mustStartOver, problem } of replicas) {
    if (mustStartOver) problems.push(`${id}: ${problem}; start over with empty stores`)
  }
  const tablesMs = minOf(found.map((one) => one.source?.tablesMs ?? 0))
  checkHoldLimit(tablesMs, options.holdLimitMs, problems, notes)
  const source = found[0]?.source
  const lacksMaster = found.some((one) => one.source === undefined)
  const brokerName = replicas[0]?.brokerName ?? ''
  const common = { brokerName, source, lacksMaster, problems, notes, waitMs }
  if (source === undefined) return { ...common, plan: undefined, copyBytes: 0, copyMs: 0 }
  const { minPosition, maxPosition, writeBytesPerSecond, fileBytes } = source
  const copied = minOf(replicas.map(({ copiedPosition }) => copiedPosition))
  const copyBytes = Math.max(0, maxPosition - Math.max(minPosition, copied))
  const gainBytesPerSecond = bytesPerSecond - writeBytesPerSecond
  if (gainBytesPerSecond <= 0) {
    problems.push(
      `the master writes ${mebibytes(writeBytesPerSecond)} MiB/s: raise --rate above that`,
    )
  }
  const copyMs = gainBytesPerSecond > 0 ? Math.ceil((1_000 * copyBytes) / gainBytesPerSecond) : 0
  const needed = Math.ceil((writeBytesPerSecond * (HEADROOM_S + copyMs / 500)) / fileBytes)
  const files =
    options.headroom ?? Math.min(MAX_HEADROOM_FILES, Math.max(MIN_HEADROOM_FILES, needed))
  const plan = replicas.find((one) => one.plan !== undefined)?.plan ?? {
    master: source.master,
    firstPosition: minPosition,
    raftFirstPosition: (Math.floor(maxPosition / fileBytes) + 1 + files) * fileBytes,
    baseTerm: source.stateVersion + (source.mode === 'Master/Slave' ? 0 : EPOCH_MARGIN),
    replicas: Object.fromEntries(replicas.map(({ id, address }) => [id, address])),
  }
  if (plan.raftFirstPosition - maxPosition <= (writeBytesPerSecond * (copyMs + waitMs)) / 1_000) {
    problems.push(
      'the master would use up the headroom before the switch: raise --headroom or --rate',
    )
  }
  return { ...common, plan: problems.length === 0 ? plan : undefined, copyBytes, copyMs }
}

/** The tables are read while requests are held, and are then written to the Raft log. */
function checkHoldLimit(
  tablesMs: number,
  limitMs: number,
  problems: string[],
  notes: string[],
): void {
  const read = `reading the tables takes ${tablesMs} ms`
  const remedy = "raise --hold-limit and the clients' send timeout, or delete unused topics"
  if (tablesMs >= limitMs) problems.push(`${read}, but the hold limit is ${limitMs} ms: ${remedy}`)
  else if (2 * tablesMs >= limitMs) {
    notes.push(`${read}, so the switch may pass the hold limit of ${limitMs} ms: ${remedy}`)
  }
}

/** Each text once, with the replicas that report it. */
function merged(
  replicas: readonly MigrationStatus[],
  texts: readonly (readonly string[])[],
): string[] {
  return [...new Set(texts.flat())].map((text) => {
    const ids = replicas.filter((_, at) => texts[at]?.includes(text)).map(({ id }) => id)
    return `${ids.join(', ')}: ${text}`
  })
}

export function planView(checked: CheckedPlan): View {
  const { plan, source, problems, notes } = checked
  const sections: Section[] = source === undefined ? [] : [sourceSection(checked, source)]
  const lines = [
    ...problems.map((text) => `STOP  ${text}`),
    ...notes.map((text) => `note  ${text}`),
  ]
  if (plan === undefined) lines.push('Nothing was changed.')
  if (lines.length > 0) sections.push({ kind: 'text', text: lines.join('\n') })
  if (plan !== undefined && source !== undefined) sections.push(stepsSection(checked, plan, source))
  return { json: checked, sections, exitCode: plan === undefined ? ExitCode.FAILURE : ExitCode.OK }
}

function sourceSection({ brokerName }: CheckedPlan, source: SourceFacts): Section {
  const { minPosition, maxPosition, topics, consumerGroups, users } = source
  const clients = Object.entries(source.clients).map(([language, count]) => `${count} ${language}`)
  const growth = `growing by ${mebibytes(source.writeBytesPerSecond)} MiB/s`
  return {
    kind: 'fields',
    fields: [
      ['Broker group', `${brokerName}, ${source.version}, ${source.mode}`],
      ['Master', source.master],
      ['Slaves', source.others.join(', ') || 'none'],
      ['Commit log', `${mebibytes(maxPosition - minPosition)} MiB, ${growth}`],
      [
        'Tables',
        `${topics} topics, ${consumerGroups} consumer groups, ${users} users; read in ${source.tablesMs} ms`,
      ],
      ['Clients', clients.join(', ') || 'none'],
    ],
  }
}

function stepsSection(checked: CheckedPlan, plan: MigrationPlan, source: SourceFacts): Section {
  const { copyBytes, copyMs, waitMs } = checked
  const headroomBytes = plan.raftFirstPosition - source.maxPosition
  return {
    kind: 'fields',
    title: 'Plan',
    fields: [
      ['1. Copy', `${mebibytes(copyBytes)} MiB to each replica, in ${duration(copyMs)} or more`],
      ['2. Move', `clients to a relay in front of the master, in ${duration(waitMs)}`],
      ['3. Switch', 'hold requests, fence the master, seal the copy, release the requests'],
      [
        '4. Retire',
        `the old brokers, while clients move to the new leader, in ${duration(waitMs)}`,
      ],
      ['Duration', `about ${duration(copyMs + 2 * waitMs)}`],
      ['Headroom', `the master may write ${mebibytes(headroomBytes)} MiB more before the switch`],
      // Apache reports neither about its connections.
      [
        'Not checked',
        'clients with TLS or a fixed address: they revert the switch, or stay behind',
      ],
    ],
  }
}

function mebibytes(sizeBytes: number): string {
  return (sizeBytes / MEBIBYTE).toFixed(sizeBytes < 100 * MEBIBYTE ? 1 : 0)
}

function duration(ms: number): string {
  const seconds = Math.ceil(ms / 1_000)
  if (seconds < 180) return `${seconds} s`
  return seconds < 3 * 3_600
    ? `${Math.round(seconds / 60)} min`
    : `${(seconds / 3_600).toFixed(1)} h`
}
