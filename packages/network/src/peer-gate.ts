/**
 * Decides whether peers must prove the secret. A Raft group that has run without proofs admits
 * peers without one until all have given it. Invariant: once required, it stays required.
 */
import { logEvent } from '@ringledger/base'
import type { NetworkLog } from './log.ts'
import type { Hello } from './peer-hello.ts'
import { type PeerSecrets, ProofExchange } from './peer-proof.ts'

export class PeerGate {
  /** The peers with which the last attempt to connect failed at the proof. Replaced at a change. */
  rejectedIds: readonly string[] = []

  readonly #secrets: PeerSecrets
  readonly #log: NetworkLog
  readonly #provenIds = new Set<string>()
  #isRequired: boolean

  constructor(secrets: PeerSecrets, awaitsProofs: boolean, log: NetworkLog) {
    this.#secrets = secrets
    this.#isRequired = !secrets.isOptional && !awaitsProofs
    this.#log = log
  }

  get isRequired(): boolean {
    return this.#isRequired
  }

  newExchange(own: Hello): ProofExchange {
    return new ProofExchange(this.#secrets.accepted, own)
  }

  /** A peer may lose its secret again, as when its upgrade is undone. */
  setProven(id: string, isProven: boolean): void {
    if (isProven) this.#provenIds.add(id)
    else this.#provenIds.delete(id)
  }

  setRejected(id: string, isRejected: boolean): void {
    if (this.rejectedIds.includes(id) === isRejected) return
    const others = this.rejectedIds.filter((one) => one !== id)
    this.rejectedIds = isRejected ? [...others, id].sort() : others
  }

  /** True if this call has made the secret required. */
  requireIfAllProven(peerIds: Iterable<string>): boolean {
    if (this.#isRequired || this.#secrets.isOptional) return false
    if (![...peerIds].every((id) => this.#provenIds.has(id))) return false
    this.#isRequired = true
    this.#log('info', 'all replicas have proven their secret: it is required from now on')
    return true
  }

  warnIfOpen(): void {
    if (this.#isRequired) return
    const end = this.#secrets.isOptional
      ? 'you remove allowReplicasWithoutSecret'
      : 'all replicas have proven it: upgrade them, and give each innerClientAuthenticationCredentials'
    const line = `the replication port admits replicas without the secret until ${end}`
    logEvent(this.#log, line, 'raft.secret_not_required')
  }
}
