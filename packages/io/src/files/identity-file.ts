/**
 * The file `ringledger-identity`: the store's Raft group, the incarnation of the replica's disk,
 * and where it was last opened. Invariant: a saved identity survives a power loss, a torn
 * write and one corrupt copy.
 */
import { assert, isReplicaIdentity, type ReplicaIdentity } from '@ringledger/base'
import type { Disk } from '../disk/disk.ts'
import type { StoreLayout } from './config.ts'
import { peekPayload, SlotFile, SlotFileState } from './slot-file.ts'

const IDENTITY_MAGIC = 0x52_4c_49_44

/** The properties that change when the store is copied or started at another address. */
export interface StoreOrigin {
  /** See `Disk.fingerprint`. Of the file with term and vote, which changes with every start. */
  readonly fingerprint: string
  readonly selfId: string
  /** The replica's own address in its configuration; empty if it had none. */
  readonly address: string
}

export interface IdentityRecord {
  readonly identity: ReplicaIdentity
  readonly origin: StoreOrigin
}

export class IdentityFile {
  readonly #layout: StoreLayout
  readonly #slots: SlotFile
  #record: IdentityRecord | undefined

  constructor(disk: Disk, layout: StoreLayout) {
    this.#layout = layout
    this.#slots = new SlotFile(disk, layout.identityPath, IDENTITY_MAGIC)
  }

  open(): SlotFileState {
    const { state, payload } = this.#slots.read()
    if (state === SlotFileState.VALID) this.#record = decode(payload)
    return state
  }

  /** Undefined if `open` has found none, until `replace` is called. */
  get record(): IdentityRecord | undefined {
    return this.#record
  }

  /** Durable on return. */
  replace(record: IdentityRecord): void {
    if (this.#record === undefined) this.#slots.create(encode(record), this.#layout.directory)
    else this.#slots.writeBoth(encode(record))
    this.#record = record
  }

  /** Durable on return. */
  save(identity: ReplicaIdentity): void {
    assert(this.#record !== undefined, 'an open store has an identity')
    this.replace({ identity, origin: this.#record.origin })
  }

  /** Rewrites both copies if one is corrupt. Returns whether that was the case. */
  repair(): boolean {
    if (this.#record === undefined || this.#slots.corruptCopies() === 0) return false
    this.replace(this.#record)
    return true
  }

  close(): void {
    this.#slots.close()
  }
}

/** Reads without a lock and changes nothing. Undefined if there is no readable record. */
export function peekIdentity(disk: Disk, layout: StoreLayout): ReplicaIdentity | undefined {
  const payload = peekPayload(disk, layout.identityPath)
  return payload && decode(payload).identity
}

function encode(record: IdentityRecord): Buffer {
  return Buffer.from(JSON.stringify(record), 'utf8')
}

function decode(payload: Buffer): IdentityRecord {
  const record = JSON.parse(payload.toString('utf8')) as IdentityRecord
  assert(isReplicaIdentity(record.identity), 'a checked record of the identity is complete')
  return record
}
