/**
 * The tier thread's access to packs. Invariants: a lookup settles within its deadline, and the
 * lookups in progress are bounded, however long the bucket hangs.
 */

import { assert } from '@ringledger/base'
import { type ObjectStore, ObjectStoreError } from '../objects/object-store.ts'
import type { OnFailure } from '../objects/retries.ts'
import type {
  Expiry,
  LookupRequest,
  LookupResult,
  OpenPack,
  PackLookupKind,
  PackRun,
  Packs,
  SpanRun,
} from './contract.ts'
import { findByPosition, KeyLookup } from './message-lookups.ts'
import { Slots } from './pack-cache.ts'
import { findExpiry, firstPackStoredMs } from './pack-expiry.ts'
import { readIndexInput } from './pack-index.ts'
import { PACK_LIMITS, type PackLimits } from './pack-limits.ts'
import { PackReader } from './pack-reader.ts'
import { orFailure, Search } from './pack-search.ts'
import type { PackWorkers } from './pack-workers.ts'
import { MessageCollector } from './pack-writer.ts'
import { findEdges } from './queue-edges.ts'
import { QueueLookups } from './queue-lookups.ts'

export interface PackDependencies {
  readonly store: ObjectStore
  readonly workers: PackWorkers
  /** Called for every failed request. */
  readonly onFailure?: OnFailure
  readonly limits?: Partial<PackLimits>
}

export class BucketPacks implements Packs {
  readonly #limits: PackLimits
  readonly #location: string
  readonly #workers: PackWorkers
  readonly #reader: PackReader
  readonly #queues: QueueLookups
  readonly #lookups: Slots

  constructor({ store, workers, onFailure, limits }: PackDependencies) {
    this.#limits = { ...PACK_LIMITS, ...limits }
    this.#location = store.location
    this.#workers = workers
    this.#reader = new PackReader(store, this.#limits, onFailure)
    this.#queues = new QueueLookups(this.#reader)
    this.#lookups = new Slots(this.#limits.maxRunningLookups)
  }

  get cachedBytes(): number {
    return this.#reader.cachedBytes
  }

  open(): OpenPack {
    return new MessageCollector(this.#limits)
  }

  async seal(open: OpenPack, earlier: PackRun, spanIds: readonly number[]): Promise<Buffer> {
    assert(open instanceof MessageCollector, 'an open pack comes from open()')
    const limits = this.#limits
    const { classId, endPack: pack } = earlier
    const { messageCount, keyCount } = open
    const hasIndex = (pack + 1) % limits.packsPerIndex === 0
    const index = hasIndex
      ? await readIndexInput(this.#reader, earlier, spanIds, keyCount)
      : undefined
    assert(open.messageCount === messageCount, 'a pack gets no messages while it is sealed')
    return await this.#workers.build({ classId, pack, limits, ...open.take(), index })
  }

  firstPackStoredMs(spans: readonly SpanRun[]): Promise<number | undefined> {
    return firstPackStoredMs(new Search(this.#reader), spans)
  }

  expiry(spans: readonly SpanRun[], beforeMs: number): Promise<Expiry> {
    return findExpiry(new Search(this.#reader), spans, beforeMs)
  }

  async lookup<Kind extends PackLookupKind>(
    request: LookupRequest<Kind>,
  ): Promise<LookupResult<Kind>> {
    const { maxWaitingLookups, lookupTimeoutMs } = this.#limits
    const operation = `reading the history in ${this.#location}`
    if (this.#lookups.waitingCount >= maxWaitingLookups) {
      const message = `${operation} failed: ${maxWaitingLookups} lookups are waiting already`
      return { kind: 'failed', reason: 'busy', message }
    }
    const search = new Search(this.#reader)
    const deadline = Promise.withResolvers<ObjectStoreError>()
    const timer = setTimeout(() => {
      const cause = `no result within ${lookupTimeoutMs} ms`
      search.timeout = new ObjectStoreError('timeout', operation, cause)
      deadline.resolve(search.timeout)
    }, lookupTimeoutMs)
    try {
      const work = this.#lookups.run(() =>
        this.#run(search, request as LookupRequest<PackLookupKind>),
      )
      const result = await Promise.race([orFailure(work), deadline.promise])
      if (!(result instanceof ObjectStoreError)) return result as LookupResult<Kind>
      return { kind: 'failed', reason: result.code, message: result.message }
    } finally {
      clearTimeout(timer)
    }
  }

  async #run(search: Search, request: LookupRequest<PackLookupKind>): Promise<LookupResult> {
    search.checkDeadline()
    switch (request.kind) {
      case 'messages':
        return { kind: 'messages', ...(await this.#queues.messages(search, request)) }
      case 'time':
        return { kind: 'time', ...(await this.#queues.time(search, request)) }
      case 'edges':
        return { kind: 'edges', ...(await findEdges(search, request)) }
      case 'position':
        return { kind: 'position', ...(await findByPosition(search, request)) }
      case 'key':
        return { kind: 'key', ...(await new KeyLookup(search, request).run(this.#workers.hashKey)) }
    }
  }
}
