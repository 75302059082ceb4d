/**
 * Operator overrides of a stopped replica's Raft group identity: forcing a new Raft group, and
 * confirming that a store was moved.
 */
import { statSync } from 'node:fs'
import { LedgerError, Standing } from '@ringledger/base'
import type { Disk } from '../disk/disk.ts'
import {
  type MemberAddress,
  type StoreConfig,
  type StoreLayout,
  storeLayout,
} from '../files/config.ts'
import { HardStateFile } from '../files/hard-state.ts'
import { IdentityFile } from '../files/identity-file.ts'
import { SlotFileState } from '../files/slot-file.ts'
import { originOf } from '../store/incarnation.ts'
import {
  confirmMovedStore,
  forceNewGroup,
  rejectWitness,
  type Supersede,
} from '../store/new-group.ts'
import { withStoredSegmentBytes } from './backup.ts'
import { withDiskErrors } from './copy-file.ts'
import { rejectPartialRestore, withStoppedStore } from './offline.ts'
import { OpenSegments } from './open-segments.ts'
import { readGroupId } from './replica-state.ts'
import { isCatchingUp, readProgress, requireStore } from './store-reader.ts'

/** The state of a surviving replica, and the consequences of forcing a new Raft group from it. */
export interface SurvivorReport {
  readonly directory: string
  /** The Raft group that the replica leaves; empty if it had no id yet. */
  readonly groupId: string
  /** The last entry; -1 if there is none. The new Raft group keeps the log up to this index. */
  readonly lastIndex: number
  readonly lastTerm: number
  /** The last entry that the replica has recorded as committed; -1 if there is none. */
  readonly committedIndex: number
  /** When its log was last written, in ISO 8601; empty if it has no log. */
  readonly lastWriteAt: string
  /** The replica has recorded that it is missing entries. */
  readonly isCatchingUp: boolean
  /** The voters of the new Raft group, as `id-host:port`. */
  readonly voters: readonly string[]
  /** A description of the possible data loss, for the operator. */
  readonly warning: string
}

export interface ForceRequest {
  /** Undefined: the replica goes by its configuration. */
  readonly voters: readonly MemberAddress[] | undefined
  readonly supersede?: Supersede | undefined
  /** Called before anything is changed. Nothing is unless it returns true. */
  readonly confirm?: ((report: SurvivorReport) => boolean | Promise<boolean>) | undefined
}

export interface ForceResult extends SurvivorReport {
  /** False if `confirm` declined. */
  readonly isForced: boolean
}

/** @throws LedgerError BAD_REQUEST, BAD_CONFIG, IN_USE, CORRUPT, DISK_FULL, DISK_FAILED */
export function forceStore(config: StoreConfig, request: ForceRequest): Promise<ForceResult> {
  return withDiskErrors('forcing a new Raft group', () => {
    rejectWitness(config)
    const layout = existingStore(config)
    return withStoppedStore(layout, [layout.dataDirectory], async (disk) => {
      const voters = request.voters?.map(({ id, address }) => `${id}-${address}`)
      const report = inspect(layout, voters ?? [config.selfId], request.supersede !== undefined)
      const isForced = request.confirm === undefined || (await request.confirm(report)) === true
      if (isForced)
        forceNewGroup(withStoredSegmentBytes(config), request.voters, disk, request.supersede)
      return { ...report, isForced }
    })
  })
}

/** @throws LedgerError BAD_REQUEST, BAD_CONFIG, IN_USE, CORRUPT, DISK_FULL, DISK_FAILED */
export function confirmStoreMoved(config: StoreConfig): Promise<void> {
  return withDiskErrors('confirming the move', () => {
    const layout = existingStore(config)
    return withStoppedStore(layout, [layout.dataDirectory], async (disk) => {
      requireVote(layout, disk)
      confirmMovedStore(withStoredSegmentBytes(config), disk)
    })
  })
}

/** Rejects a move that cannot keep a vote, so that no operator relies on it. */
function requireVote(layout: StoreLayout, disk: Disk): void {
  const reject = (why: string): never => {
    const then = 'it votes once a leader has admitted it (docs/operate/disaster-recovery.md)'
    throw new LedgerError('BAD_REQUEST', `the store in ${layout.directory} ${why}: ${then}`)
  }
  const identity = new IdentityFile(disk, layout)
  const hardState = new HardStateFile(disk, layout)
  try {
    if (identity.open() === SlotFileState.LOST) reject('has an unreadable identity')
    const { record } = identity
    if (record === undefined) return
    if (record.identity.standing === Standing.new) {
      reject('is treated as a new disk, because it was restored or has already been started here')
    }
    hardState.open()
    const { address } = originOf(disk, layout)
    const before = record.origin.address
    if (hardState.current.lists !== undefined && address && before && address !== before) {
      reject(`is registered in its Raft group at ${before}, not at ${address}`)
    }
  } finally {
    identity.close()
    hardState.close()
  }
}

function existingStore(config: StoreConfig): StoreLayout {
  const layout = storeLayout(config)
  rejectPartialRestore(config)
  requireStore(layout)
  return layout
}

function inspect(
  layout: StoreLayout,
  voters: readonly string[],
  supersedes: boolean,
): SurvivorReport {
  const { lastIndex, lastTerm, committedIndex } = readProgress(layout)
  const facts = {
    directory: layout.directory,
    groupId: readGroupId(layout),
    lastIndex,
    lastTerm,
    committedIndex,
    lastWriteAt: lastWriteOf(layout),
    isCatchingUp: isCatchingUp(layout),
    voters,
  }
  return { ...facts, warning: warningOf(facts, supersedes) }
}

function lastWriteOf({ dataDirectory }: StoreLayout): string {
  const segments = new OpenSegments([dataDirectory])
  segments.close()
  const last = segments.files.at(-1)
  return last === undefined ? '' : statSync(last.path).mtime.toISOString()
}

function warningOf(facts: Omit<SurvivorReport, 'warning'>, supersedes: boolean): string {
  const { directory, lastIndex, lastTerm, committedIndex, lastWriteAt, voters } = facts
  const lines =
    lastIndex < 0
      ? [
          `The log in ${directory} is EMPTY.`,
          '- Everything that the old Raft group stored is lost.',
        ]
      : [
          `The log in ${directory} ends with entry ${lastIndex} of term ${lastTerm}, ` +
            `last written at ${lastWriteAt}.`,
          '- Entries that only other replicas have are lost, even if they were acknowledged.',
        ]
  if (facts.isCatchingUp) {
    lines.push('- This replica was still catching up, so it is likely to lack such entries.')
  }
  if (committedIndex < lastIndex) {
    lines.push(
      `- Entries ${committedIndex + 1} to ${lastIndex} are not recorded as committed. They are ` +
        'kept, even if their writers got an error.',
    )
  }
  lines.push(
    supersedes
      ? '- The old replicas are fenced permanently once they reach a new replica or a name server ' +
          'that knows one. Until then, a majority of them can still serve its own clients.'
      : '- The old replicas are rejected permanently. If a majority of them restarts, it continues ' +
          'as a separate Raft group: keep them stopped.',
    `Voters of the new Raft group: ${voters.join(', ')}.`,
  )
  return lines.join('\n')
}
