/**
 * Makes and verifies claims of succession (docs/design/standby.md). Invariant: a replica with
 * any authentication is fenced only by a claim that was made with the brokers' credentials, whoever
 * has passed it on.
 */
import { scryptSync, timingSafeEqual } from 'node:crypto'
import type { Succession } from '@ringledger/base'
import { type LogSink, logEvent } from '@ringledger/base'
import {
  type Disk,
  DiskError,
  peekIdentity,
  readFence,
  type StoreLayout,
  type Supersede,
  saveFence,
  storeLayout,
} from '@ringledger/io'
import type { Credentials } from '@ringledger/protocol'
import { acceptedCredentials, hasAuthentication, type NodeSettings } from '@ringledger/settings'
import { ledgerSettingsOf } from '../settings/ledger-settings.ts'

const PROOF_BYTES = 16

/** Whoever knows the group id can read its proof, so that comes from a hash that is slow to invert. */
function proofOf(groupId: string, { secretKey }: Credentials): string {
  return scryptSync(secretKey, `supersedes ${groupId}`, PROOF_BYTES).toString('hex')
}

export function supersedeWith({ access }: Pick<NodeSettings, 'access'>): Supersede {
  const credentials = access?.innerCredentials
  return { prove: (groupId) => (credentials ? proofOf(groupId, credentials) : '') }
}

export interface FenceDependencies {
  readonly settings: NodeSettings
  readonly disk: Disk
  readonly log: LogSink
  /** Called once, but not for a store that was fenced before this start. */
  onFenced(): void
}

export class Fence {
  /** Set once the replica is fenced. */
  succession: Succession | undefined
  readonly #dependencies: FenceDependencies
  readonly #layout: StoreLayout
  #expected = { groupId: '', proofs: [] as readonly string[] }

  constructor(dependencies: FenceDependencies) {
    this.#dependencies = dependencies
    this.#layout = storeLayout(ledgerSettingsOf(dependencies.settings).store)
    this.succession = ifReadable(() => readFence(dependencies.disk, this.#layout))
  }

  /** Of the store; empty if it has none. */
  get groupId(): string {
    return ifReadable(() => peekIdentity(this.#dependencies.disk, this.#layout))?.groupId ?? ''
  }

  onClaim(claim: Succession): void {
    if (this.succession !== undefined || claim.groupId !== this.groupId) return
    if (!this.#isProven(claim)) return
    const { disk, log, onFenced } = this.#dependencies
    this.succession = claim
    try {
      saveFence(disk, this.#layout, claim)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      const line = `saving the fence failed, so the next start must learn of it again: ${error.message}`
      logEvent(log, line, 'raft.replica_fenced', { replica: this.#layout.selfId })
    }
    onFenced()
  }

  #isProven({ groupId, proof }: Succession): boolean {
    const { settings, log } = this.#dependencies
    if (!hasAuthentication(settings)) return true
    const accepted = acceptedCredentials(settings.access)
    const isFirst = this.#expected.groupId !== groupId
    if (isFirst) this.#expected = { groupId, proofs: accepted.map((one) => proofOf(groupId, one)) }
    const isGiven = (expected: string): boolean =>
      expected.length === proof.length && timingSafeEqual(Buffer.from(expected), Buffer.from(proof))
    if (this.#expected.proofs.some(isGiven)) return true
    const cause =
      accepted.length > 0
        ? 'it was made with other credentials'
        : 'it cannot be verified without innerClientAuthenticationCredentials'
    const line = `ignoring a claim to supersede the group id ${groupId}: ${cause}`
    if (isFirst) logEvent(log, line, 'raft.succession_rejected', { replica: settings.dLegerSelfId })
    return false
  }
}

/** The I/O thread reports an unreadable store, with its remedy. */
function ifReadable<Value>(read: () => Value): Value | undefined {
  try {
    return read()
  } catch (error) {
    if (error instanceof DiskError) return undefined
    throw error
  }
}
