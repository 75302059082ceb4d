/**
 * Follows the deletion of log segments. A replica deletes in the background, and forgets the
 * request if it stops, or after 20 rounds of retention.
 */
import type { RemotingCommand } from '@ringledger/protocol'
import type { Admin, AdminRequest } from '../../client/admin.ts'
import { AdminError } from '../../client/errors.ts'
import { amount } from '../../client/text.ts'
import type { TextSink } from '../../client/view.ts'
import { retryCheck } from '../../scaling/patience.ts'

/** Rounds of retention are 10 s apart by default, and segments with a history take three. */
const DELETION_LIMIT_MS = 35_000
const POLL_MS = 500

class SegmentsLeftError extends AdminError {}

export class SegmentDeletions {
  readonly #admin: Admin
  readonly #kind: string
  readonly #progress: TextSink | undefined
  /** By the address of each replica that has segments left. */
  readonly #requests = new Map<string, AdminRequest>()
  #deadlineMs = 0

  constructor(admin: Admin, kind: 'expired' | 'consumed', progress: TextSink | undefined) {
    this.#admin = admin
    this.#kind = kind
    this.#progress = progress
  }

  /** @throws AdminError */
  async start(address: string, request: AdminRequest): Promise<RemotingCommand> {
    const response = await this.#admin.invokeBroker(address, request)
    if (segmentsLeft(response) !== 0) this.#requests.set(address, request)
    this.#deadlineMs = performance.now() + DELETION_LIMIT_MS
    return response
  }

  /**
   * Warns of segments that are left at the deadline, which all replicas share.
   * @throws AdminError if the replica no longer responds
   */
  async wait(address: string): Promise<void> {
    const request = this.#requests.get(address)
    if (request === undefined) return
    const dryRun = { ...request, ext: { ...request.ext, dryRun: 'true' } }
    const mayPass = (error: unknown): error is AdminError => error instanceof SegmentsLeftError
    const patience = { limitMs: this.#deadlineMs - performance.now(), pauseMs: POLL_MS, mayPass }
    try {
      await retryCheck(() => this.#check(address, dryRun), this.#progress, patience)
    } catch (error) {
      if (!mayPass(error)) throw error
      this.#progress?.write(
        `warning: ${error.message}; run this command again. Deletion is paced, ends at a restart, ` +
          'and waits for timer messages, open transactions and uploads to a bucket\n',
      )
    }
  }

  async #check(address: string, dryRun: AdminRequest): Promise<void> {
    const count = segmentsLeft(await this.#admin.invokeBroker(address, dryRun))
    if (count === 0) return
    const kind = this.#kind
    if (count < 0) throw new SegmentsLeftError(`${address} has not counted its ${kind} segments`)
    const segments = amount(count, `${kind} segment`, `${kind} segments`)
    throw new SegmentsLeftError(`${address} still has ${segments}`)
  }
}

/** -1: not counted yet. Apache's brokers report none, so nothing waits. */
function segmentsLeft({ ext }: RemotingCommand): number {
  return Number(ext.segmentCount ?? 0)
}
