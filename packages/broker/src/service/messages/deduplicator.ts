/**
 * Messages of topics with `store.once=true`. Owns the rule that a message is written only by who
 * has claimed its key: then no other one with that key is in flight, and the log does not have the
 * same message.
 */
import { keyIndexHash, keyIndexKey, type StoredMessage } from '@ringledger/protocol'
import type { BrokerService } from '../context/broker-service.ts'
import { StoredKeys, type StoredKeysDependencies } from './stored-keys.ts'

const MAX_CLAIMS = 100_000
const MAX_SAME = 100

export interface MessageKey {
  readonly topic: string
  readonly key: string
  /** Delayed: it may be in a system topic. */
  readonly isDelayed?: boolean
  /** Whether the send repeats this stored message, which has its key. */
  repeats(stored: StoredMessage): boolean
}

/** Exactly one of these is called. */
export interface Claimant {
  /** The key is theirs: they write the message, and then release the key. */
  write(): void
  onStored(message: StoredMessage): void
  /** Neither is known, or `write` has thrown this. */
  onFailure(error: unknown): void
}

export interface DeduplicatorDependencies extends StoredKeysDependencies {
  /** In the log as far as this node has read it. */
  find(wanted: MessageKey): StoredMessage | undefined
  /** `knowsEarlier` has changed. */
  onEarlierKnown(): void
  /** Too many keys are claimed. */
  refusal(): Error
}

interface Waiting {
  readonly position: number
  readonly look: () => void
}

export class Deduplicator implements BrokerService {
  readonly runsOn = 'every node'
  readonly #parts: DeduplicatorDependencies
  /** What is to be done once the key is free. */
  readonly #claims = new Map<string, (() => void)[]>()
  /** Until this node has read the log up to there. */
  #waiting: Waiting[] = []
  /** The core thread may still be adding what they look for. */
  #unsettled: (() => void)[] = []
  #earlier: StoredKeys | undefined

  constructor(parts: DeduplicatorDependencies) {
    this.#parts = parts
    this.#earlier = new StoredKeys(parts)
  }

  /** This node knows the keys from before its start. */
  get knowsEarlier(): boolean {
    return this.#earlier === undefined
  }

  /** Claims that wait until this node has read the log. */
  get waitingCount(): number {
    return this.#waiting.length + this.#unsettled.length
  }

  get nextMs(): number {
    return this.#unsettled.length > 0 ? 0 : (this.#earlier?.nextMs ?? Number.POSITIVE_INFINITY)
  }

  /**
   * May call back at once, or when this node has read the log up to here. @throws RequestError when
   * there are too many; then it does not call back.
   */
  claim(wanted: MessageKey, claimant: Claimant): void {
    const others = this.#claims.get(idOf(wanted))
    const isFull =
      others === undefined ? this.#claims.size >= MAX_CLAIMS : others.length >= MAX_SAME
    if (isFull) throw this.#parts.refusal()
    this.#claim(wanted, claimant)
  }

  #claim(wanted: MessageKey, claimant: Claimant): void {
    const id = idOf(wanted)
    const others = this.#claims.get(id)
    if (others !== undefined) {
      others.push(() => this.#claim(wanted, claimant))
      return
    }
    this.#claims.set(id, [])
    const { seenKeys } = this.#parts.store
    const isSeen = seenKeys.meet(keyIndexHash(keyIndexKey(wanted.topic, wanted.key)))
    const isNew = !isSeen && !wanted.isDelayed && this.#earlier === undefined
    const look = (): void => this.#proceed(wanted, claimant, isNew)
    if (isNew) look()
    else if (seenKeys.isSettled) this.#lookLater(look)
    else this.#unsettled.push(look)
  }

  /** Once this node has read what the log has now. */
  #lookLater(look: () => void): void {
    const { appendedPosition: position, dispatchedPosition } = this.#parts.store
    if (position <= dispatchedPosition) look()
    else this.#waiting.push({ position, look })
  }

  #proceed(claimed: MessageKey, claimant: Claimant, isNew: boolean): void {
    try {
      const stored = isNew ? undefined : this.#parts.find(claimed)
      if (stored === undefined) {
        claimant.write()
        return
      }
      claimant.onStored(stored)
    } catch (error) {
      claimant.onFailure(error)
    }
    this.release(claimed)
  }

  /** The message is written, or will not be. */
  release(claimed: MessageKey): void {
    const id = idOf(claimed)
    const others = this.#claims.get(id) ?? []
    this.#claims.delete(id)
    for (const again of others) again()
  }

  duty(nowMs: number): boolean {
    if (this.#earlier !== undefined && !this.#earlier.readSome(nowMs)) {
      this.#earlier = undefined
      this.#parts.onEarlierKnown()
    }
    const { seenKeys, dispatchedPosition } = this.#parts.store
    if (this.#unsettled.length > 0 && seenKeys.isSettled) {
      for (const look of this.#unsettled.splice(0)) this.#lookLater(look)
    }
    return (
      this.#lookUpTo(dispatchedPosition) ||
      (this.#earlier !== undefined && nowMs >= this.#earlier.nextMs)
    )
  }

  /** This node leads no more. Whoever waits hears so when it writes. */
  stop(): void {
    for (const look of this.#unsettled.splice(0)) look()
    this.#lookUpTo(Number.POSITIVE_INFINITY)
  }

  /** Tables or queues are others than before. */
  onReplaced(): void {
    this.#earlier = new StoredKeys(this.#parts)
    this.#parts.onEarlierKnown()
  }

  #lookUpTo(position: number): boolean {
    const later = this.#waiting.findIndex((waiting) => waiting.position > position)
    const ready = this.#waiting.splice(0, later < 0 ? this.#waiting.length : later)
    for (const { look } of ready) look()
    return ready.length > 0
  }
}

function idOf({ topic, key }: MessageKey): string {
  return `${topic}#${key}`
}
