/**
 * Gets another replica's snapshot, for a state that cannot continue with the log. Invariant: it
 * tries every source in turn, and leaves none that is sending.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { LedgerError, logEvent } from '@ringledger/base'
import { SNAPSHOT_FILE, type SnapshotDraft } from '@ringledger/io'
import type { StateLink } from '../importer/state-owner.ts'
import type { Ledger, LedgerLog } from '../shared/ledger.ts'
import { messageOf } from './applied-state.ts'
import type { Snapshots } from './snapshots.ts'
import { STATE_ID_FILE } from './state-id.ts'

export interface FetchDependencies {
  readonly ledger: Ledger
  readonly link: StateLink
  readonly snapshots: Snapshots
  readonly log: LedgerLog
  readonly directory: string
}

const FIRST_RETRY_MS = 250
const MAX_RETRY_MS = 10_000
const FIRST_SILENCE_MS = 2_000
const MAX_SILENCE_MS = 600_000

/** The other replicas with a state, the leader first. */
export function sourcesOf(ledger: Ledger): string[] {
  const { selfId, leaderId } = ledger.status()
  const ids = ledger.members().flatMap(({ id, witness }) => (witness ? [] : [id]))
  return [...new Set([leaderId ?? selfId, ...ids])].filter((id) => id !== selfId)
}

/** Replaces the state. @throws LedgerError CORRUPT if there is no other replica */
export async function fetchState(dependencies: FetchDependencies): Promise<void> {
  const { ledger, snapshots, log, directory } = dependencies
  for (let round = 0; ; round++) {
    const sources = sourcesOf(ledger)
    const { role, first } = ledger.status()
    if (sources.length === 0 && role === 'leader') {
      const text =
        first.index > 0
          ? `the log is trimmed, and ${directory} has no ${SNAPSHOT_FILE} that reaches it; restore a backup`
          : `the state on disk is not that of the log in ${directory}; delete the state and ${STATE_ID_FILE}, or restore its log`
      throw new LedgerError('CORRUPT', text)
    }
    const silenceMs = Math.min(FIRST_SILENCE_MS * 2 ** round, MAX_SILENCE_MS)
    for (const from of sources) {
      try {
        const fill = (draft: SnapshotDraft) => download(dependencies, from, draft, silenceMs)
        const { index } = await snapshots.install(fill)
        return log('info', `restored the snapshot of ${from} at index ${index}`)
      } catch (error) {
        snapshots.sealed.throwIfAborted()
        const line = `no snapshot from ${from}, so reads here wait: ${messageOf(error)}`
        logEvent(log, line, 'raft.snapshot_unavailable', { replica: from })
      }
    }
    const retryMs = Math.min(FIRST_RETRY_MS * 2 ** round, MAX_RETRY_MS)
    await pause(retryMs, undefined, { signal: snapshots.sealed })
  }
}

/** The leader is known to be alive, so it may be silent for any time. */
async function download(
  { ledger, link, snapshots }: FetchDependencies,
  from: string,
  draft: SnapshotDraft,
  silenceMs: number,
): Promise<void> {
  const silent = new AbortController()
  const timer = setInterval(() => ledger.status().leaderId === from || silent.abort(), silenceMs)
  const write = async (bytes: Uint8Array, offset: number): Promise<void> => {
    if (offset === 0) await draft.truncate(0)
    await draft.write(bytes, offset)
    timer.refresh()
  }
  try {
    const minIndex = ledger.status().first.index - 1
    await link.download(
      from,
      { minIndex, write },
      AbortSignal.any([silent.signal, snapshots.sealed]),
    )
  } catch (error) {
    throw silent.signal.aborted ? new Error(`nothing arrived for ${silenceMs} ms`) : error
  } finally {
    clearInterval(timer)
  }
}
