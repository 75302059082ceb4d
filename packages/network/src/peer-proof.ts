/**
 * The exchange before HELLO, in which two replicas prove that they have the same secret:
 *
 *   dialer: names and nonce    acceptor: nonce    dialer: proof    acceptor: proof
 *
 * Invariants:
 * - A proof covers both nonces, the Raft group, both ids and its author's side, so it is of no use
 *   on another connection, in the other direction or to another replica.
 * - The dialer proves first, so whoever merely connects gets nothing to guess the secret from.
 *
 * The first frame is also a valid HELLO, which a replica without a secret responds to as usual.
 */
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import { NO_IDENTITY } from '@ringledger/base'
import { asHello, type Hello, namesMismatch } from './peer-hello.ts'

export interface PeerSecrets {
  /** A dialer proves the first. The others are accepted too, while the secret is being changed. */
  readonly accepted: readonly [string, ...string[]]
  /** Peers without a secret are admitted, as for a downgrade. */
  readonly isOptional: boolean
}

export type ProofStep =
  | { readonly kind: 'continues'; readonly response: object }
  /** The HELLOs follow, after the response if there is one. */
  | { readonly kind: 'proven'; readonly peerId: string; readonly response?: object }
  /** The peer has sent its HELLO instead, and may do so. */
  | { readonly kind: 'skipped'; readonly hello: Hello }
  /** `hello` is what the peer has claimed, if anything. */
  | { readonly kind: 'rejected'; readonly reason: string; readonly hello: Hello | undefined }

const TOKEN_BYTES = 32
const TOKEN = /^[0-9a-f]{64}$/
/** Separates these HMACs from all others that are made with the same secret. */
const PURPOSE = 'RingLedger peer proof 1'
const MALFORMED = 'its handshake has missing or invalid fields'

type Side = 'dialer' | 'acceptor'

/** One connection's exchange. It is over after any step but `continues`. */
export class ProofExchange {
  readonly #secrets: PeerSecrets['accepted']
  readonly #own: Hello
  readonly #nonce: string = randomBytes(TOKEN_BYTES).toString('hex')
  /** The dialer's names. Both sides prove those, so that a wrong id is not called a wrong secret. */
  #opening: Hello | undefined
  #peerNonce: string | undefined

  /** `own.targetId` is empty on the accepting side. */
  constructor(secrets: PeerSecrets['accepted'], own: Hello) {
    this.#secrets = secrets
    this.#own = own
  }

  /** The dialer's first frame. A peer that may skip the proof needs the whole HELLO. */
  open(isRequired: boolean): object {
    const own = this.#own
    this.#opening = own
    // A successor tells its claim only to a replica that names the superseded group id.
    const identity = { ...NO_IDENTITY, groupId: own.identity.groupId }
    const hello = isRequired ? { ...rejectionOf(own, missingProof(own.targetId)), identity } : own
    return { ...hello, nonce: this.#nonce }
  }

  receive(frame: unknown, isRequired: boolean): ProofStep {
    if (this.#peerNonce === undefined) return this.#onNonce(frame, isRequired)
    const proof = tokenIn(frame, 'proof')
    return this.#dials ? this.#onAcceptorProof(proof, asHello(frame)) : this.#onDialerProof(proof)
  }

  get #dials(): boolean {
    return this.#own.targetId !== ''
  }

  #onNonce(frame: unknown, isRequired: boolean): ProofStep {
    const hello = asHello(frame)
    const nonce = tokenIn(frame, 'nonce')
    if (nonce === undefined && hello !== undefined) {
      if (!isRequired) return { kind: 'skipped', hello }
      return { kind: 'rejected', reason: missingProof(hello.selfId), hello }
    }
    this.#opening ??= hello
    if (nonce === undefined || this.#opening === undefined) {
      return { kind: 'rejected', reason: MALFORMED, hello: undefined }
    }
    this.#peerNonce = nonce
    const response = this.#dials
      ? { proof: this.#proofOf('dialer', this.#secrets[0]) }
      : { nonce: this.#nonce }
    return { kind: 'continues', response }
  }

  #onDialerProof(proof: string | undefined): ProofStep {
    const hello = this.#opening!
    if (proof === undefined) return { kind: 'rejected', reason: MALFORMED, hello }
    const secret = this.#secrets.find((one) => this.#isProof(proof, 'dialer', one))
    if (secret === undefined) return { kind: 'rejected', reason: wrongProof(hello.selfId), hello }
    const reason = namesMismatch(this.#own, hello)
    if (reason !== undefined) return { kind: 'rejected', reason, hello }
    const response = { proof: this.#proofOf('acceptor', secret) }
    return { kind: 'proven', peerId: hello.selfId, response }
  }

  #onAcceptorProof(proof: string | undefined, hello: Hello | undefined): ProofStep {
    const peerId = this.#own.targetId
    if (proof === undefined) {
      const reason = hello?.refusal ? `it rejects this replica: ${hello.refusal}` : MALFORMED
      return { kind: 'rejected', reason, hello }
    }
    if (this.#isProof(proof, 'acceptor', this.#secrets[0])) return { kind: 'proven', peerId }
    return { kind: 'rejected', reason: wrongProof(peerId), hello: undefined }
  }

  #isProof(proof: string, side: Side, secret: string): boolean {
    return timingSafeEqual(Buffer.from(proof), Buffer.from(this.#proofOf(side, secret)))
  }

  #proofOf(side: Side, secret: string): string {
    const { group, selfId, targetId } = this.#opening!
    const nonces = this.#dials ? [this.#nonce, this.#peerNonce] : [this.#peerNonce, this.#nonce]
    const text = JSON.stringify([PURPOSE, side, group, selfId, targetId, ...nonces])
    return createHmac('sha256', secret).update(text).digest('hex')
  }
}

/** The least of a HELLO with which every release gets as far as logging `refusal`. */
export function rejectionOf(hello: Hello, refusal: string): Hello {
  const { version, group, selfId, targetId, segmentBytes, maxEntryBytes } = hello
  const sizes = { segmentBytes, maxEntryBytes, entryCapacityBytes: hello.entryCapacityBytes }
  const names = { version, group, selfId, targetId }
  return { ...names, ...sizes, sqsQueues: true, witnesses: [], identity: NO_IDENTITY, refusal }
}

function tokenIn(frame: unknown, name: 'nonce' | 'proof'): string | undefined {
  const value = (frame as Record<string, unknown> | null | undefined)?.[name]
  return typeof value === 'string' && TOKEN.test(value) ? value : undefined
}

function missingProof(id: string): string {
  return `${id} does not prove the replicas' secret: upgrade it to 0.8.0 and give it the same innerClientAuthenticationCredentials, or set allowReplicasWithoutSecret=true on the others for a downgrade`
}

function wrongProof(id: string): string {
  return `${id} has another secret: set the same innerClientAuthenticationCredentials on all replicas, and use innerClientAlternateCredentials for a change`
}
