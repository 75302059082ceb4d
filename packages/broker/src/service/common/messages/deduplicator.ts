/**
 * Deduplication for topics with `store.once=true`, and by the ids of SQS clients. Invariant: a
 * message is written only by the holder of its key's claim, so no other message with that key is in
 * flight, and the log does not already contain the same message.
 */
import { assert } from '@ringledger/base'
import { keyIndexHash, keyIndexKey, type StoredMessage } from '@ringledger/protocol'
import type { BrokerService } from '../context/broker-service.ts'
import type { RoleView } from '../context/role.ts'
import type { StoreView } from '../context/store-view.ts'

const MAX_CLAIMS = 100_000
const MAX_SAME = 100

export interface MessageKey {
  readonly topic: string
  readonly key: string
  /** Delayed: it may be in a system topic. */
  readonly isDelayed?: boolean
  /** Set for a deduplication id, which only the key index knows: the wall time to search from. */
  readonly sinceMs?: number | undefined
  /** Whether the send repeats this stored message, which has its key. */
  repeats(stored: StoredMessage): boolean
}

/** Exactly one of these is called. */
export interface Claimant {
  /** The claim is granted: write the message, then release the key. */
  write(): void
  onStored(message: StoredMessage): void
  /** There are too many claims, the lookup failed, or `write` threw this error. */
  onFailure(error: unknown): void
}

/** See `StoredKeys`. */
interface EarlierKeys {
  readonly nextMs: number
  readSome(nowMs: number): boolean
}

export interface DeduplicatorDependencies {
  readonly store: StoreView
  readonly role: RoleView
  /** Forgets all keys, and begins to read those of the stored messages. */
  readEarlier(): EarlierKeys
  /** Searches the log as far as this replica has dispatched it. */
  find(wanted: MessageKey): StoredMessage | undefined
  /** `knowsEarlier` has changed. */
  onEarlierKnown(): void
  /** The error for too many claimed keys. */
  rejection(): Error
}

interface Waiting {
  readonly position: number
  readonly lookup: () => void
}

export class Deduplicator implements BrokerService {
  readonly runsOn = 'every node'
  readonly #dependencies: DeduplicatorDependencies
  /** Per claimed key, the callbacks to run when it is released. */
  readonly #claims = new Map<string, (() => void)[]>()
  /** Lookups that wait for dispatch to reach their position. */
  #waiting: Waiting[] = []
  /** Lookups whose keys the core thread may still be adding. */
  #unsettled: (() => void)[] = []
  #earlier: EarlierKeys | undefined

  constructor(dependencies: DeduplicatorDependencies) {
    this.#dependencies = dependencies
    this.#earlier = dependencies.readEarlier()
  }

  /** Whether the keys stored before this replica's start have been loaded. */
  get knowsEarlier(): boolean {
    return this.#earlier === undefined
  }

  /** The number of claims that wait for dispatch. */
  get waitingCount(): number {
    return this.#waiting.length + this.#unsettled.length
  }

  get nextMs(): number {
    return this.#unsettled.length > 0 ? 0 : (this.#earlier?.nextMs ?? Number.POSITIVE_INFINITY)
  }

  /** Calls back immediately, or once dispatch has reached the current end of the log. */
  claim(wanted: MessageKey, claimant: Claimant): void {
    const others = this.#claims.get(idOf(wanted))
    const isFull =
      others === undefined ? this.#claims.size >= MAX_CLAIMS : others.length >= MAX_SAME
    if (isFull) claimant.onFailure(this.#dependencies.rejection())
    else this.#claim(wanted, claimant)
  }

  #claim(wanted: MessageKey, claimant: Claimant): void {
    const id = idOf(wanted)
    const others = this.#claims.get(id)
    if (others !== undefined) {
      others.push(() => this.#claim(wanted, claimant))
      return
    }
    this.#claims.set(id, [])
    const { seenKeys } = this.#dependencies.store
    const isSeen =
      wanted.sinceMs !== undefined ||
      seenKeys.meet(keyIndexHash(keyIndexKey(wanted.topic, wanted.key)))
    const isNew = !isSeen && !wanted.isDelayed && this.#earlier === undefined
    const lookup = (): void => this.#proceed(wanted, claimant, isNew)
    if (isNew) lookup()
    else if (seenKeys.isSettled) this.#lookupAfterDispatch(lookup)
    else this.#unsettled.push(lookup)
  }

  /** Runs the lookup once dispatch has reached the current end of the log. */
  #lookupAfterDispatch(lookup: () => void): void {
    const { appendedPosition: position, dispatchedPosition } = this.#dependencies.store
    if (position <= dispatchedPosition) lookup()
    else this.#waiting.push({ position, lookup })
  }

  #proceed(claimed: MessageKey, claimant: Claimant, isNew: boolean): void {
    const { scope } = this.#dependencies.role
    const fail = (error: unknown): void => {
      claimant.onFailure(error)
      this.release(claimed)
    }
    const read = (): StoredMessage | undefined => {
      // Another leader may have stored the message while the lookup waited for the disk.
      if (scope.isOver) throw this.#dependencies.rejection()
      return this.#dependencies.find(claimed)
    }
    const use = (stored: StoredMessage | undefined): void => {
      if (stored === undefined) {
        claimant.write()
        return
      }
      claimant.onStored(stored)
      this.release(claimed)
    }
    try {
      if (isNew) claimant.write()
      else this.#dependencies.store.reads.load({ read, use, fail })
    } catch (error) {
      fail(error)
    }
  }

  /** Call when the message has been written, or will not be. */
  release(claimed: MessageKey): void {
    const id = idOf(claimed)
    const others = this.#claims.get(id) ?? []
    this.#claims.delete(id)
    for (const again of others) again()
  }

  duty(nowMs: number): boolean {
    if (this.#earlier !== undefined && !this.#earlier.readSome(nowMs)) {
      this.#earlier = undefined
      this.#dependencies.onEarlierKnown()
    }
    const { seenKeys, dispatchedPosition } = this.#dependencies.store
    if (this.#unsettled.length > 0 && seenKeys.isSettled) {
      for (const lookup of this.#unsettled.splice(0)) this.#lookupAfterDispatch(lookup)
    }
    return (
      this.#runLookupsUpTo(dispatchedPosition) ||
      (this.#earlier !== undefined && nowMs >= this.#earlier.nextMs)
    )
  }

  /** Leadership was lost. Waiting claimants get the error when they write. */
  stop(): void {
    for (const lookup of this.#unsettled.splice(0)) lookup()
    this.#runLookupsUpTo(Number.POSITIVE_INFINITY)
  }

  /** Reloads the keys after the tables or queues were replaced. */
  onReplaced(): void {
    this.#earlier = this.#dependencies.readEarlier()
    this.#dependencies.onEarlierKnown()
  }

  checkInvariants(): void {
    assert(this.#claims.size <= MAX_CLAIMS, 'claims are bounded')
    assert(this.waitingCount <= this.#claims.size, 'only the holder of a claim looks for its key')
  }

  #runLookupsUpTo(position: number): boolean {
    const later = this.#waiting.findIndex((waiting) => waiting.position > position)
    const ready = this.#waiting.splice(0, later < 0 ? this.#waiting.length : later)
    for (const { lookup } of ready) lookup()
    return ready.length > 0
  }
}

function idOf({ topic, key }: MessageKey): string {
  return `${topic}#${key}`
}
