/** `mqadmin tier verify` and `tier lost`: what the leader can read of its bucket, and what is lost. */
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { shellWord } from '@ringledger/base'
import { RequestCode } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import type { AdminCommand, OptionSpec } from '../../client/command.ts'
import { AdminError, ExitCode } from '../../client/errors.ts'
import { amount, sizeText } from '../../client/text.ts'
import { columns, type Section, type TextSink } from '../../client/view.ts'
import { ask, BROKER, type TierOptions, YES } from './tier-request.ts'

const POLL_MS = 200
const PROGRESS_MS = 2_000
/** The leader looks up each queue of the lost packs. */
const LIST_TIMEOUT_MS = 1_800_000

interface Options extends TierOptions {
  readonly deep?: boolean
}

interface LostPacks {
  readonly firstPack: number
  readonly endPack: number
  readonly cause: string
  readonly afterMs?: number
  readonly beforeMs?: number
}

interface Verified {
  readonly isDone: boolean
  readonly problem: string
  readonly uploadProblem: string
  readonly packCount: number
  readonly checkedPacks: number
  readonly logBytes: number
  readonly checkedLogBytes: number
  readonly restoreEnd?: { readonly position: number; readonly storedMs: number }
  readonly lost: readonly LostPacks[]
}

interface Accepted {
  readonly changed: boolean
  readonly lost: readonly LostPacks[]
  readonly queueCount: number
  readonly queues: readonly {
    topic: string
    queueId: number
    fromOffset: number
    toOffset: number
  }[]
}

const DEEP: OptionSpec = {
  flags: '--deep',
  description: 'download and verify all contents, which also finds corruption',
}

export const verify: AdminCommand<Options> = {
  name: 'verify',
  summary: 'Check that the backup can be restored and that every pack exists. Changes nothing.',
  options: [BROKER, DEEP],
  example: 'tier verify -b broker-a --deep',
  async run(admin, options, progress) {
    const fields = { id: randomUUID(), deep: `${options.deep === true}`, withRestore: 'true' }
    const json = await verified(admin, options, fields, progress)
    const { problem, uploadProblem, restoreEnd, packCount, checkedPacks, logBytes, lost } = json
    const lines = lost.map(lostText)
    if (lost.length > 0) {
      const command = `mqadmin tier lost -b ${shellWord(options.brokerName)}`
      lines.push(
        `put these packs back, or list and accept the loss with: ${command}${options.deep ? ' --deep' : ''}`,
      )
    } else if (checkedPacks === packCount) {
      lines.push(
        `history: ${amount(packCount, 'pack', 'packs')} ${options.deep ? 'verified' : 'found'}`,
      )
    }
    if (problem !== '')
      lines.push(`failed: ${problem}`, 'see docs/operate/continuous-backup.md#verification')
    else if (restoreEnd !== undefined) {
      const end = `ends at position ${restoreEnd.position}, stored at ${timeText(restoreEnd.storedMs)}`
      lines.push(
        `backup: ${sizeText(logBytes)} ${options.deep ? 'verified' : 'found'}; a restore ${end}`,
      )
    }
    if (uploadProblem !== '') lines.push(`uploads fail: ${uploadProblem}`)
    const isGood = lost.length === 0 && problem === '' && uploadProblem === ''
    const exitCode = isGood ? ExitCode.OK : ExitCode.FAILURE
    return { json, sections: [{ kind: 'text', text: lines.join('\n') }], exitCode }
  },
}

export const lost: AdminCommand<Options> = {
  name: 'lost',
  summary: 'List the messages of missing and corrupt packs, and let their readers pass them.',
  options: [BROKER, DEEP, YES],
  example: 'tier lost -b broker-a --yes',
  async run(admin, options, progress) {
    const fields = { id: randomUUID(), deep: `${options.deep === true}` }
    const { problem } = await verified(admin, options, fields, progress)
    if (problem !== '') throw new AdminError(`the packs cannot be checked: ${problem}`)
    const code = RequestCode.ACCEPT_LOST_PACKS
    const json = await ask<Accepted>(admin, options, code, fields, LIST_TIMEOUT_MS)
    if (json.lost.length === 0)
      return { json, sections: [{ kind: 'text', text: 'no pack is lost' }] }
    const more = json.queueCount - json.queues.length
    const outcome = json.changed
      ? 'readers now pass these messages'
      : "first check the leader's bucket and prefix; then give up these messages with --yes"
    const sections: Section[] = [
      { kind: 'text', text: json.lost.map(lostText).join('\n') },
      {
        kind: 'table',
        columns: columns('Topic', '>Queue', '>First offset', '>Last offset', '>Messages'),
        rows: json.queues.map(({ topic, queueId, fromOffset, toOffset }) => {
          return [topic, queueId, fromOffset, toOffset - 1, toOffset - fromOffset]
        }),
        empty: 'they have no message that a topic still keeps',
      },
      { kind: 'text', text: more > 0 ? `and ${more} more; ${outcome}` : outcome },
    ]
    return { json, sections, exitCode: json.changed ? ExitCode.OK : ExitCode.FAILURE }
  },
}

/** After a failover, the new leader begins again. */
async function verified(
  admin: Admin,
  options: Options,
  fields: Readonly<Record<string, string>>,
  progress: TextSink | undefined,
): Promise<Verified> {
  for (let shownMs = performance.now(); ; await sleep(POLL_MS)) {
    const state = await ask<Verified>(admin, options, RequestCode.VERIFY_BUCKET, fields)
    if (state.isDone) return state
    if (performance.now() - shownMs < PROGRESS_MS) continue
    shownMs = performance.now()
    const { checkedPacks, packCount, checkedLogBytes, logBytes } = state
    const log =
      logBytes > 0 ? `, ${sizeText(checkedLogBytes)} of ${sizeText(logBytes)} of the log` : ''
    progress?.write(`checked ${checkedPacks} of ${packCount} packs${log}\n`)
  }
}

function lostText({ firstPack, endPack, cause, afterMs, beforeMs }: LostPacks): string {
  const from = afterMs === undefined ? 'the start of the history' : timeText(afterMs)
  const to = beforeMs === undefined ? 'its last upload' : timeText(beforeMs)
  return `lost: ${amount(endPack - firstPack, 'pack', 'packs')} between ${from} and ${to}: ${cause}`
}

function timeText(wallMs: number): string {
  return new Date(wallMs).toISOString()
}
