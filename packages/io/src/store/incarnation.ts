/**
 * Decides at each start whether the store is still the disk that is registered in the Raft group.
 * Invariant: a store that is empty, was copied or is opened at another address gets a new disk id
 * and loses its voting status before it participates. A copy may predate votes and acknowledgements
 * of the original.
 */
import {
  inferStanding,
  LedgerError,
  NO_IDENTITY,
  type ReplicaIdentity,
  Standing,
} from '@ringledger/base'
import type { Membership, Memberships } from '@ringledger/protocol'
import type { Disk } from '../disk/disk.ts'
import {
  type MemberAddress,
  type StoreConfig,
  type StoreLayout,
  storeLayout,
} from '../files/config.ts'
import type { HardStateFile } from '../files/hard-state.ts'
import type { IdentityFile, StoreOrigin } from '../files/identity-file.ts'
import type { LostLog } from '../files/recovered.ts'
import { SlotFileState } from '../files/slot-file.ts'

export interface IncarnationDependencies {
  readonly disk: Disk
  readonly layout: StoreLayout
  readonly file: IdentityFile
  readonly hardState: HardStateFile
  readonly lastTerm: number
  readonly lost: LostLog | undefined
  /** Lines for the operator are added here. */
  readonly report: string[]
}

export function originOf(disk: Disk, { hardStatePath, selfId, members }: StoreLayout): StoreOrigin {
  const address = members.find(({ id }) => id === selfId)?.address ?? ''
  return { fingerprint: disk.fingerprint(hardStatePath), selfId, address }
}

/** @throws LedgerError BAD_CONFIG if a witness has become a data replica, or the reverse */
export function rejectOtherRole(config: StoreConfig, disk: Disk): void {
  const other = storeLayout({ ...config, isWitness: !config.isWitness })
  if (!disk.exists(other.hardStatePath)) return
  const [was, is] = config.isWitness ? ['data replica', 'witness'] : ['witness', 'data replica']
  throw new LedgerError(
    'BAD_CONFIG',
    `${other.directory} is the store of a ${was}, not of a ${is}: a role never changes in place. ` +
      'Correct dLegerWitnesses, or replace the replica with one that has an empty directory',
  )
}

/** The identity with which the replica starts. It is durable on return. */
export function resolveIdentity(dependencies: IncarnationDependencies): ReplicaIdentity {
  const { disk, layout, file, hardState, lastTerm, lost, report } = dependencies
  const state = file.open()
  const before = file.record
  const origin = originOf(disk, layout)
  const { votedFor, lists } = hardState.current
  let identity = before?.identity ?? {
    ...NO_IDENTITY,
    diskId: disk.uniqueId(),
    standing: inferStanding(lastTerm, votedFor, lost),
  }
  let cause = ''
  if (state === SlotFileState.LOST) cause = `${layout.identityPath} is unreadable`
  if (before !== undefined && before.origin.fingerprint !== origin.fingerprint) {
    cause = `the store in ${layout.directory} is a copy`
  }
  const relocates = lists !== undefined && isRelocated(before?.origin, layout, lists)
  if (relocates) cause = `the store in ${layout.directory} was previously opened at another address`
  if (cause !== '') {
    identity = { ...identity, diskId: disk.uniqueId(), standing: Standing.new }
    report.push(`${cause}: it is treated as a new disk (docs/operate/disaster-recovery.md)`)
  }
  if (relocates) {
    // The stored addresses may be the only evidence, so the voting status is dropped first. The
    // previous origin stays until they are replaced, so that an interrupted start is repeated.
    file.replace({ identity, origin: before?.origin ?? { ...origin, address: '' } })
    hardState.save({ ...hardState.current, lists: withAddresses(lists, layout.members) })
  }
  // Tools open the store without an address.
  const address = origin.address || (before?.origin.address ?? '')
  const record = { identity, origin: { ...origin, address } }
  if (JSON.stringify(record) !== JSON.stringify(before)) file.replace(record)
  else if (file.repair()) report.push(`rewrote a corrupt copy in ${layout.identityPath}`)
  return identity
}

/**
 * Only stored addresses can connect a clone to the original Raft group: the others come from its
 * settings.
 */
function isRelocated(
  before: StoreOrigin | undefined,
  { selfId, members }: StoreLayout,
  { committed }: Memberships,
): boolean {
  const own = members.find(({ id }) => id === selfId)
  if (own === undefined) return false
  if (before?.selfId === selfId && before.address !== '') return before.address !== own.address
  // A replica configured with only itself may use another address than the Raft group has for it.
  const stored = new Set(committed.members.map(({ address }) => address))
  const named = members.filter(({ id }) => committed.members.some((one) => one.id === id))
  return named.length > 1 && !stored.has('') && !members.some(({ address }) => stored.has(address))
}

/** A replica that is missing from the settings has no address and is not dialled. */
function withAddresses(lists: Memberships, members: readonly MemberAddress[]): Memberships {
  const addresses = new Map(members.map(({ id, address }) => [id, address]))
  const moved = (list: Membership): Membership => ({
    ...list,
    members: list.members.map((one) => ({ ...one, address: addresses.get(one.id) ?? '' })),
  })
  return { committed: moved(lists.committed), latest: lists.latest && moved(lists.latest) }
}
