/**
 * Repairs the corrupt entries that no peer has, from their own body or from the bucket, and serves
 * GIVE_UP_ENTRY (docs/design/damage.md). Invariants: one repair runs at a time; an entry is given
 * up only on request, after a last attempt, and while a copy may exist only with `force`.
 */

import { LedgerError } from '@ringledger/base'
import type { StatusValues } from '@ringledger/protocol'
import { extBool, extLong, jsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import { hasBackup } from '@ringledger/settings'
import type { FoundEntry } from '@ringledger/tier'
import type { MetricSamples } from '../../../metrics/samples.ts'
import type { RepairReport, Replacement, UnrepairedEntry } from '../../../shared/entry-repairs.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import type { BrokerReport } from '../../common/context/report.ts'
import {
  type BrokerRequest,
  invalid,
  RequestError,
  type Response,
} from '../../common/context/request.ts'
import { callback, type SlicedRequests, type Steps } from '../../common/context/sliced-requests.ts'
import type { AnyHandler } from '../context.ts'
import { dropUnits, type EntryLoss, lossAt, recordGaps } from './entry-loss.ts'
import { type UnrecordedContext as Context, UnrecordedLosses } from './unrecorded-losses.ts'

/** Each attempt lists the backup, which rarely gets an entry that it has lacked. */
const RETRY_MS = { afterFailure: 5_000, afterAbsence: 600_000 }
const SNAPSHOT_WAIT_MS = 30_000

type Report = Pick<BrokerReport, 'ask' | 'replaceEntry'>

export class EntryRepair implements BrokerService {
  readonly runsOn = 'every node'
  readonly handlers: ReadonlyMap<number, AnyHandler>
  readonly #context: Context
  readonly #report: Report
  readonly #sliced: SlicedRequests
  #entries: readonly UnrepairedEntry[] = []
  /** By position: the last attempt that has failed. */
  readonly #attempts = new Map<number, { retryAtMs: number; bucketProblem: string }>()
  readonly #unrecorded: UnrecordedLosses
  #isBusy = false
  readonly #waiting: (() => void)[] = []
  #snapshotWait: { position: number; untilMs: number; done(isWritten: boolean): void } | undefined
  #onReplaced = (_rejection: string): void => {}
  #givenUpCount = 0

  constructor(context: Context, report: Report, sliced: SlicedRequests) {
    this.#context = context
    this.#report = report
    this.#sliced = sliced
    this.#unrecorded = new UnrecordedLosses(context)
    const giveUp = (request: BrokerRequest) => this.#alone(this.#handle(request))
    function* handler(request: BrokerRequest): Steps<Response> {
      return yield* giveUp(request)
    }
    this.handlers = new Map([[RequestCode.GIVE_UP_ENTRY, handler]])
  }

  get nextMs(): number {
    if (this.#isBusy) return this.#snapshotWait?.untilMs ?? Number.POSITIVE_INFINITY
    let nextMs = this.#unrecorded.nextMs
    for (const entry of this.#entries) nextMs = Math.min(nextMs, this.#retryAtMs(entry))
    return nextMs
  }

  get status(): StatusValues {
    const [entry] = this.#entries
    const attempt = entry && this.#attempts.get(entry.position)
    if (entry === undefined || attempt === undefined) return {}
    return {
      unrepairedPosition: entry.position,
      unrepairedSilentPeers: entry.silentIds,
      unrepairedBucketProblem: attempt.bucketProblem,
    }
  }

  onReport(report: RepairReport): void {
    if (report.kind === 'entryReplaced') this.#onReplaced(report.rejection)
    else if (report.kind === 'tombstone')
      this.#sliced.run(this.#alone(this.#forget(report.position)))
    else {
      this.#entries = report.entries
      for (const position of this.#attempts.keys())
        if (this.#entryAt(position) === undefined) this.#attempts.delete(position)
    }
  }

  duty(nowMs: number): boolean {
    const wait = this.#snapshotWait
    if (wait !== undefined) {
      const isWritten = this.#context.store.state.snapshotPosition >= wait.position
      if (!isWritten && nowMs < wait.untilMs) return false
      this.#snapshotWait = undefined
      wait.done(isWritten)
      return true
    }
    if (nowMs < this.nextMs) return false
    this.#isBusy = true
    this.#sliced.run(this.#releasing(this.#work(nowMs)))
    return true
  }

  measure(samples: MetricSamples): void {
    samples.add('ringledger_damage_given_up_total', this.#givenUpCount)
  }

  #retryAtMs({ position }: UnrepairedEntry): number {
    return this.#attempts.get(position)?.retryAtMs ?? 0
  }

  #entryAt(position: number): UnrepairedEntry | undefined {
    return this.#entries.find((entry) => entry.position === position)
  }

  *#alone<Result>(steps: Steps<Result>): Steps<Result> {
    if (this.#isBusy) yield* callback<void>((done) => this.#waiting.push(done))
    this.#isBusy = true
    return yield* this.#releasing(steps)
  }

  *#releasing<Result>(steps: Steps<Result>): Steps<Result> {
    try {
      return yield* steps
    } finally {
      const next = this.#waiting.shift()
      this.#isBusy = next !== undefined
      next?.()
    }
  }

  *#work(nowMs: number): Steps<undefined> {
    yield* this.#unrecorded.record()
    const [entry] = this.#entries.toSorted(
      (left, right) => this.#retryAtMs(left) - this.#retryAtMs(right),
    )
    if (entry !== undefined && this.#retryAtMs(entry) <= nowMs) yield* this.#repair(entry)
  }

  /** A follower reads no timer message, so the unit of a lost one would stop its retention. */
  *#forget(position: number): Steps<undefined> {
    try {
      yield* dropUnits(this.#context, yield* lossAt(this.#context, position))
    } catch (error) {
      // A reader or the queue scrub drops them later.
      if (!(error instanceof LedgerError)) throw error
    }
  }

  /** True: the entry is intact again. */
  *#repair({ position, endPosition, index }: UnrepairedEntry): Steps<boolean> {
    const { clock, log } = this.#context
    let source = 'its intact body'
    if ((yield* this.#replace(position, { kind: 'header' })) !== '') {
      const { bytes, problem } = yield* this.#findInBucket(position, endPosition)
      const rejection = bytes && (yield* this.#replace(position, { kind: 'copy', bytes }))
      if (rejection !== '') {
        const bucketProblem = rejection ? `its copy was rejected: ${rejection}` : problem
        const pauseMs = bucketProblem === '' ? RETRY_MS.afterAbsence : RETRY_MS.afterFailure
        this.#attempts.set(position, { retryAtMs: clock.monotonicMs() + pauseMs, bucketProblem })
        return false
      }
      source = 'the bucket'
    }
    log(`repaired entry ${index} at position ${position} from ${source}`)
    return true
  }

  *#findInBucket(position: number, endPosition: number): Steps<FoundEntry> {
    const groupId = this.#context.role.standing?.groupId ?? ''
    if (!hasBackup(this.#context.settings)) return { problem: '' }
    if (groupId === '') return { problem: 'this replica does not know the id of its broker group' }
    return yield* callback<FoundEntry>((done) => {
      this.#report.ask('findEntry', { groupId, position, endPosition }, done)
    })
  }

  #replace(position: number, replacement: Replacement): Steps<string> {
    return callback<string>((done) => {
      this.#onReplaced = done
      this.#report.replaceEntry?.(position, replacement)
    })
  }

  *#handle({ ext }: BrokerRequest): Steps<Response> {
    const position = extLong(ext, 'position')
    const respond = (result: object) => ({ code: ResponseCode.SUCCESS, body: jsonBody(result) })
    if (yield* this.#repair(this.#require(position)))
      return respond({ outcome: 'repaired', position })
    const loss = yield* lossAt(this.#context, position)
    const { silentIds, endPosition } = this.#require(position)
    const { bucketProblem = '' } = this.#attempts.get(position) ?? {}
    const found = { ...loss, silentIds, bucketProblem }
    const mayHaveCopy = silentIds.length > 0 || bucketProblem !== ''
    if (!extBool(ext, 'confirm', false) || (mayHaveCopy && !extBool(ext, 'force', false)))
      return respond({ outcome: 'unchanged', ...found })
    yield* this.#giveUp(loss, endPosition)
    return respond({ outcome: 'givenUp', ...found, isRecorded: this.#unrecorded.isEmpty })
  }

  #require(position: number): UnrepairedEntry {
    const { role, leaderId } = this.#context.role
    const entry = this.#entryAt(position)
    if (entry !== undefined && (role === 'leader' || leaderId === '')) return entry
    const known = this.#entries.map((one) => one.position).join(', ') || 'none'
    const reason = entry
      ? `give up the entry on the leader, ${leaderId}, from which this replica then copies the result`
      : `no unrepaired entry begins at position ${position}; this replica has ${known}`
    throw invalid(reason)
  }

  *#giveUp(loss: EntryLoss, endPosition: number): Steps {
    const { log, role, store } = this.#context
    const { position } = loss
    // A replica that never sees the entry gets its effect on tables and queue ends from a snapshot.
    store.snapshotWantedFrom = Math.max(store.snapshotWantedFrom, endPosition)
    if (role.serving && loss.isDispatched) {
      yield* this.#awaitSnapshot(endPosition)
      yield* recordGaps(this.#context, loss)
    }
    // No snapshot deletes the queues of a topic.
    const deletedTopic = store.state.deletions.topicDeletedAt(position)
    const rejection = yield* this.#replace(position, { kind: 'tombstone', deletedTopic })
    if (rejection !== '')
      throw new RequestError(ResponseCode.SYSTEM_ERROR, `the entry was not given up: ${rejection}`)
    this.#givenUpCount += 1
    const places = loss.queues.map(
      ({ topic, queueId, fromOffset }) => `, with offset ${fromOffset} of ${topic}/${queueId}`,
    )
    log(
      `gave up the corrupt entry at position ${position}${places.join('')}`,
      'disk.entry_given_up',
      { position },
    )
    this.#unrecorded.add(loss)
    yield* dropUnits(this.#context, loss)
    yield* this.#unrecorded.record()
  }

  *#awaitSnapshot(position: number): Steps {
    const untilMs = this.#context.clock.monotonicMs() + SNAPSHOT_WAIT_MS
    const isWritten = yield* callback<boolean>((done) => {
      this.#snapshotWait = { position, untilMs, done }
    })
    const reason =
      'the entry was not given up: a snapshot of the tables has not committed; try again'
    if (!isWritten) throw new RequestError(ResponseCode.SERVICE_NOT_AVAILABLE, reason)
  }
}
