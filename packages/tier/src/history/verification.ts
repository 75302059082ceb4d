/**
 * Proves on demand that a backup can be restored and that every pack can be read. Invariants: it
 * reads past every cache, and writes only a probe; a pack counts as lost only if it is missing or
 * wrong both before and after a successful probe; a verification that nobody asks for any more
 * ends.
 */
import { LedgerError } from '@ringledger/base'
import { readBackup } from '../backup/backup-reader.ts'
import { planRestore } from '../backup/restore-plan.ts'
import { type ObjectStore, ObjectStoreError } from '../objects/object-store.ts'
import type { LookupRequest, LookupResult, LostPacks, PackRun, Verified } from './contract.ts'
import { ENDS, INDEX_KEYS, KEYS, POSITIONS, rowsOf, SLICES } from './pack-format.ts'
import { PACK_LIMITS, type PackLimits } from './pack-limits.ts'
import { type Pack, PackReader } from './pack-reader.ts'
import { numbersIn, orFailure } from './pack-search.ts'

const MAX_VERIFICATIONS = 4
const ABANDONED_MS = 60_000
const PACKS_AT_ONCE = 16
const BLOCKS_AT_ONCE = 256

type Request = LookupRequest<'verify'>
/** Resolves with the reason why the bucket does not work now, or with ''. */
type Probe = () => Promise<string>

export class Verifications {
  readonly #store: ObjectStore
  readonly #limits: PackLimits
  readonly #probe: Probe
  readonly #running = new Map<string, { one: Verification; timer: ReturnType<typeof setTimeout> }>()

  constructor(store: ObjectStore, probe: Probe, limits: Partial<PackLimits> = {}) {
    this.#probe = probe
    this.#store = store
    this.#limits = { ...PACK_LIMITS, ...limits, cacheBytes: 0 }
  }

  /** Starts the verification with this id, unless it is known, and tells how far it is. */
  poll(request: Request): LookupResult<'verify'> {
    const { id } = request
    const known = this.#running.get(id)
    const ended = this.#running.entries().find(([, { one }]) => one.verified.isDone)
    if (known === undefined && this.#running.size >= MAX_VERIFICATIONS) {
      const message = `${MAX_VERIFICATIONS} verifications are running already`
      if (ended === undefined) return { kind: 'failed', reason: 'tooMany', message }
      this.#end(ended[0])
    }
    clearTimeout(known?.timer)
    const one = known?.one ?? new Verification(this.#store, this.#probe, this.#limits, request)
    this.#running.set(id, { one, timer: setTimeout(() => this.#end(id), ABANDONED_MS) })
    return { kind: 'verify', ...structuredClone(one.verified) }
  }

  #end(id: string): void {
    const { one, timer } = this.#running.get(id) ?? {}
    clearTimeout(timer)
    one?.abandon()
    this.#running.delete(id)
  }
}

class Verification {
  readonly verified: Verified
  readonly #store: ObjectStore
  readonly #reader: PackReader
  readonly #probe: Probe
  readonly #isDeep: boolean
  #isAbandoned = false

  constructor(store: ObjectStore, probe: Probe, limits: PackLimits, request: Request) {
    const packCount = request.runs.reduce((sum, run) => sum + run.endPack - run.firstPack, 0)
    this.verified = {
      isDone: false,
      problem: '',
      packCount,
      checkedPacks: 0,
      logBytes: 0,
      checkedLogBytes: 0,
      lost: [],
    }
    this.#store = store
    this.#reader = new PackReader(store, limits)
    this.#probe = probe
    this.#isDeep = request.isDeep
    void this.#run(request)
  }

  abandon(): void {
    this.#isAbandoned = true
  }

  async #run({ runs, backup }: Request): Promise<void> {
    try {
      for (const run of runs) await this.#checkPacks(run)
      if (backup !== undefined) await this.#checkRestore(backup)
    } catch (error) {
      if (!(error instanceof ObjectStoreError || error instanceof LedgerError)) throw error
      this.verified.problem = error.message
    }
    this.verified.isDone = true
  }

  async #checkRestore({ groupId, position }: NonNullable<Request['backup']>): Promise<void> {
    const plan = await planRestore(this.#store, `${groupId}/`)
    const { start, end } = plan
    this.verified.restoreEnd = end
    this.verified.logBytes = end.position - start.position
    if (plan.unusableToMs > 0 || end.position < position) {
      const found = `the backup in ${this.#store.location}/${groupId} has a gap at position ${end.position}`
      throw new LedgerError('CORRUPT', `${found}, where a restore ends`)
    }
    if (!this.#isDeep) return
    for await (const piece of readBackup(this.#store, plan)) {
      if (this.#isAbandoned) return
      this.verified.checkedLogBytes = piece.position + piece.bytes.length - start.position
    }
  }

  async #checkPacks(run: PackRun): Promise<void> {
    const { verified } = this
    const width = this.#isDeep ? 1 : PACKS_AT_ONCE
    let afterMs: number | undefined
    let open: LostPacks | undefined
    for (let from = run.firstPack; from < run.endPack && !this.#isAbandoned; from += width) {
      const numbers = numbersIn(from, Math.min(from + width, run.endPack))
      const results = await this.#readAll(run, numbers)
      for (const [at, result] of results.entries()) {
        if (!(result instanceof ObjectStoreError)) {
          if (open !== undefined) open.beforeMs = result.summary.minStoredMs
          afterMs = result.summary.maxStoredMs
          open = undefined
        } else if (!result.isLoss) throw result
        else if (open !== undefined) open.endPack += 1
        else {
          const packs = { classId: run.classId, firstPack: from + at, endPack: from + at + 1 }
          open = { ...packs, cause: result.message, afterMs }
          verified.lost.push(open)
        }
        verified.checkedPacks += 1
      }
    }
  }

  /** Behind a proxy that responds in place of the service, every pack would look lost. */
  async #readAll(run: PackRun, numbers: readonly number[]): Promise<(Pack | ObjectStoreError)[]> {
    const read = (number: number) => orFailure(this.#read(run, number))
    const isLost = (result: unknown): boolean => result instanceof ObjectStoreError && result.isLoss
    const results = await Promise.all(numbers.map(read))
    if (!results.some(isLost)) return results
    const problem = await this.#probe()
    if (problem !== '') throw new ObjectStoreError('other', 'the test of the bucket', problem)
    return await Promise.all(results.map((one, at) => (isLost(one) ? read(numbers[at]!) : one)))
  }

  /** Unless it is deep, only the head and the last block, which a truncated pack lacks. */
  async #read(run: PackRun, number: number): Promise<Pack> {
    const reader = this.#reader
    const pack = await reader.open(run, number)
    const slices = this.#isDeep
      ? rowsOf(SLICES, await reader.wholeTable(pack, SLICES))
      : [await reader.row(pack, SLICES, pack.summary.rowCounts.slices - 1)]
    for (const table of this.#isDeep ? [ENDS, POSITIONS, KEYS, INDEX_KEYS] : []) {
      await reader.wholeTable<string>(pack, table)
    }
    const blocks = [...new Map(slices.map((row) => [row.blockAt, { ...row, pack }])).values()]
    while (blocks.length > 0) await Promise.all(reader.blocks(blocks.splice(0, BLOCKS_AT_ONCE)))
    return pack
  }
}
