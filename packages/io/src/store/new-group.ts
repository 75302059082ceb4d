/**
 * Operator actions on the identity of a stopped store. Invariant: a crash in any step never
 * increases the store's voting status in its former Raft group.
 */
import {
  LedgerError,
  MAX_SUCCESSIONS,
  NO_IDENTITY,
  type ReplicaIdentity,
  type Succession,
  withEarlierFork,
} from '@ringledger/base'
import type { Disk } from '../disk/disk.ts'
import { NodeDisk } from '../disk/disk-node.ts'
import { type MemberAddress, type StoreConfig, storeLayout } from '../files/config.ts'
import { IdentityFile, peekIdentity } from '../files/identity-file.ts'
import type { Recovered } from '../files/recovered.ts'
import { originOf } from './incarnation.ts'
import { openStore } from './recovery.ts'

/** Makes a new Raft group the successor of the one whose log it continues. */
export interface Supersede {
  /** The predecessor, by default the store's own Raft group. */
  readonly groupId?: string
  /** See `Succession.proof`. */
  prove(groupId: string): string
}

/** As it was saved; undefined if the store has none. It may be in use. */
export function readIdentity(
  config: StoreConfig,
  disk: Disk = new NodeDisk(),
): ReplicaIdentity | undefined {
  return peekIdentity(disk, storeLayout(config))
}

/**
 * Permanently detaches the store from its Raft group. Its log becomes that of a new Raft group,
 * whose voters are `members`, or by default the replicas in its settings. The new group starts when
 * all of them run, each either empty or detached likewise. Returns the store's prior state.
 * @throws LedgerError IN_USE; CORRUPT if entries are unreadable; BAD_REQUEST
 */
export function forceNewGroup(
  config: StoreConfig,
  members?: readonly MemberAddress[],
  disk: Disk = new NodeDisk(),
  supersede?: Supersede,
): Recovered {
  rejectWitness(config, disk)
  requireStore(config, disk)
  if (members !== undefined && !members.some(({ id }) => id === config.selfId)) {
    throw new LedgerError('BAD_REQUEST', `the new Raft group must include ${config.selfId} itself`)
  }
  const { store, recovered } = openStore(config, disk)
  try {
    const [hole] = recovered.holes
    if (hole !== undefined) {
      const what = `entry ${hole.index} in ${store.layout.directory} is corrupt (${hole.reason})`
      throw new LedgerError('CORRUPT', `${what}: use another replica's store or a backup`)
    }
    if (recovered.lastChainCrc < 0) {
      const what = `the log in ${store.layout.directory} was reset and has no entry yet`
      throw new LedgerError('BAD_REQUEST', `${what}: use another replica's store or a backup`)
    }
    const claims = supersede && { supersedes: successionsOf(recovered, supersede) }
    store.saveIdentity({ ...NO_IDENTITY, diskId: disk.uniqueId(), restored: true, ...claims })
    const { term, votedFor } = recovered.hardState
    // Position 0 precedes every membership change of the new Raft group.
    const voters = members?.map(({ id, address, witness }) => ({
      id,
      address,
      votes: true,
      ...(witness && { witness }),
    }))
    const lists = voters && {
      committed: { firstPosition: 0, term: 0, members: voters },
      latest: null,
    }
    store.hardState.save({ term, votedFor, ...(lists === undefined ? {} : { lists }) })
    store.healed()
    store.forgetAddress()
    store.closeClean()
  } catch (error) {
    store.abandon()
    throw error
  }
  return recovered
}

/** Includes the predecessor's own claims, so that forcing a store twice loses none. */
function successionsOf(
  { identity = NO_IDENTITY, tail }: Recovered,
  supersede: Supersede,
): Succession[] {
  const { groupId = identity.groupId, prove } = supersede
  const fork = { endPosition: tail.endPosition, lastTerm: tail.lastTerm }
  const all = (identity.supersedes ?? []).map((earlier) => withEarlierFork(earlier, fork))
  const isNew = groupId !== '' && all.every((earlier) => earlier.groupId !== groupId)
  if (isNew) all.unshift({ groupId, ...fork, proof: prove(groupId) })
  if (all.length === 0) throw nothingToSupersede('the store')
  return all.slice(0, MAX_SUCCESSIONS)
}

export function nothingToSupersede(source: string): LedgerError {
  const remedy = 'omit "supersede", and keep the former replicas stopped'
  return new LedgerError('BAD_REQUEST', `${source} has no group id to supersede: ${remedy}`)
}

/**
 * Records that the store was moved here, and that the original has not run since. It then keeps its
 * vote. Without effect once it was opened here.
 * @throws LedgerError IN_USE; BAD_REQUEST
 */
export function confirmMovedStore(config: StoreConfig, disk: Disk = new NodeDisk()): void {
  requireStore(config, disk)
  const layout = storeLayout(config)
  const lock = disk.lock(layout.lockPath)
  const file = new IdentityFile(disk, layout)
  try {
    file.open()
    const { record } = file
    if (record === undefined) return
    if (record.origin.selfId !== config.selfId) {
      const owner = `this is the store of ${record.origin.selfId}, not of ${config.selfId}`
      throw new LedgerError('BAD_REQUEST', `${owner}: it cannot have been moved`)
    }
    const { fingerprint } = originOf(disk, layout)
    file.replace({ ...record, origin: { ...record.origin, fingerprint } })
  } finally {
    file.close()
    lock.release()
  }
}

/** @throws LedgerError BAD_REQUEST */
export function rejectWitness(config: StoreConfig, disk: Disk = new NodeDisk()): void {
  const { directory, hardStatePath } = storeLayout({ ...config, isWitness: true })
  if (!config.isWitness && !disk.exists(hardStatePath)) return
  const why = "has only the newest entries: use a data replica's store or a backup"
  throw new LedgerError('BAD_REQUEST', `${directory} belongs to a witness, which ${why}`)
}

function requireStore(config: StoreConfig, disk: Disk): void {
  const { directory, hardStatePath } = storeLayout(config)
  if (disk.exists(hardStatePath)) return
  throw new LedgerError('BAD_REQUEST', `there is no store in ${directory}`)
}
