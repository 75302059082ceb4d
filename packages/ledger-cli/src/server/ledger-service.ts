/**
 * Handles client requests: Apache DLedger's METADATA, APPEND, GET and LEADERSHIP_TRANSFER, and
 * RingLedger's CHANGE_MEMBERS. Unlike in DLedger, a GET is linearizable, and every error response
 * indicates whether the write may still commit.
 */
import { eventLogOf, Guard, LedgerError, type LogSink } from '@ringledger/base'
import {
  AppendError,
  type Appended,
  type Ledger,
  type MemberProgress,
  TrimmedError,
} from '@ringledger/engine'
import { addressText, CLIENT_PORT_DISTANCE } from '../peers.ts'
import { type Body, bytesOf, integerIn, listIn, textIn } from '../wire/body.ts'
import { codeOfError, DledgerCode, DledgerRequest } from '../wire/codes.ts'
import { entryBody } from '../wire/messages.ts'
import { CommitWaiters } from './commit-waiters.ts'
import { Slots } from './slots.ts'

export interface LedgerServiceOptions {
  readonly ledger: Ledger
  readonly group: string
  readonly selfId: string
  readonly log: LogSink
  /** The client address of each replica, `host:port` by id. */
  readonly clients: ReadonlyMap<string, string>
}

/** A response body, and a human-readable remark on failure. */
export interface ServiceResponse {
  readonly body: Body
  readonly remark?: string
}

/** Limit for all bodies in the response to a GET. A single entry may be longer. */
export const MAX_GET_BYTES: number = 1024 * 1024
/**
 * How many GETs are served concurrently. Each needs memory for its entries and their Base64 text.
 */
const MAX_READS = 8
/** The interval at which a client receives the progress of a new replica. */
const MEMBERS_WAIT_MS = 1_000
/** The longest time that a GET waits for the next entry. */
export const MAX_WAIT_MS = 30_000

/** A rejection with a DLedger code that has no LedgerError equivalent. */
class Rejected extends Error {
  readonly code: number

  constructor(code: number, message: string) {
    super(message)
    this.code = code
  }
}

export class LedgerService {
  readonly #options: LedgerServiceOptions
  readonly #ledger: Ledger
  readonly #guard: Guard
  readonly #waiters: CommitWaiters
  readonly #reads = new Slots(MAX_READS)

  constructor(options: LedgerServiceOptions) {
    this.#options = options
    this.#ledger = options.ledger
    this.#guard = new Guard(eventLogOf(options.log))
    this.#waiters = new CommitWaiters(options.ledger)
  }

  /** Handles one request. It rejects only for a broken invariant, whatever the client sent. */
  async respond(code: number, request: Body): Promise<ServiceResponse> {
    try {
      this.#checkReceiver(request)
      return await this.#handle(code, request)
    } catch (error) {
      return this.#rejection(error, request)
    }
  }

  /** Fails the long polls for new entries. */
  close(): void {
    this.#waiters.close()
  }

  async #handle(code: number, request: Body): Promise<ServiceResponse> {
    switch (code) {
      case DledgerRequest.METADATA:
        return this.#metadata()
      case DledgerRequest.APPEND:
        return await this.#append(request)
      case DledgerRequest.GET:
        return await this.#get(request)
      case DledgerRequest.LEADERSHIP_TRANSFER:
        return await this.#transfer(request)
      case DledgerRequest.CHANGE_MEMBERS:
        return await this.#changeMembers(request)
      default: {
        const why = `request ${code} is not a client request: replicas use RingLedger's peer protocol`
        throw new Rejected(DledgerCode.UNSUPPORTED, `${why} on their peer ports`)
      }
    }
  }

  #checkReceiver(request: Body): void {
    const { group, selfId } = this.#options
    const wantedId = textIn(request, 'remoteId')
    if (wantedId !== undefined && wantedId !== selfId) {
      throw new Rejected(DledgerCode.UNKNOWN_MEMBER, `this is replica ${selfId}, not ${wantedId}`)
    }
    const wantedGroup = textIn(request, 'group')
    if (wantedGroup !== undefined && wantedGroup !== group) {
      const why = `this replica belongs to Raft group ${group}, not ${wantedGroup}`
      throw new Rejected(DledgerCode.UNKNOWN_GROUP, why)
    }
  }

  #metadata(): ServiceResponse {
    const status = this.#ledger.status()
    const peers = Object.fromEntries(this.#clients())
    const body = { ...this.#success(status.term), leaderId: status.leaderId, peers, status }
    return { body }
  }

  /** Replicas that were added later are assumed to use the default client port. */
  #clients(): [string, string][] {
    const { clients } = this.#options
    const members = this.#ledger.members().filter(({ port }) => port > 0)
    if (members.length === 0) return [...clients]
    return members.map(({ id, host, port }) => {
      const usual = addressText({ host, port: port + CLIENT_PORT_DISTANCE })
      return [id, clients.get(id) ?? usual]
    })
  }

  /**
   * Responds when the membership change is complete, or after a short wait with the new replica's
   * progress. The client then repeats the request.
   */
  async #changeMembers(request: Body): Promise<ServiceResponse> {
    const ledger = this.#ledger
    const id = textIn(request, 'memberId') ?? ''
    const old = textIn(request, 'oldId')
    const [, host = '', port] = /^\[?(.+?)\]?:(\d+)$/.exec(textIn(request, 'address') ?? '') ?? []
    const member = { id, host, port: Number(port) }
    const enough = new AbortController()
    const sinceMs = performance.now()
    let copying: MemberProgress | undefined
    const onProgress = (progress: MemberProgress): void => {
      copying = progress
      if (performance.now() - sinceMs > MEMBERS_WAIT_MS) enough.abort()
    }
    const options = { signal: enough.signal, onProgress }
    try {
      if (request.change === 'remove') await ledger.removeMember(id, options)
      else if (old !== undefined) await ledger.replaceMember(old, member, options)
      else await ledger.addMember(member, { ...options, learner: request.learner === true })
    } catch (error) {
      if (!enough.signal.aborted) throw error
      return { body: { ...this.#success(ledger.status().term), done: false, copying } }
    }
    return { body: { ...this.#success(ledger.status().term), done: true } }
  }

  async #append(request: Body): Promise<ServiceResponse> {
    const batch = listIn(request, 'batchMsgs')
    if (batch === undefined) {
      if (request.body === undefined || request.body === null) {
        throw new Rejected(DledgerCode.UNEXPECTED_ARGUMENT, 'body is missing')
      }
      return this.#appended(await this.#ledger.append(bytesOf(request.body, 'body')), 1)
    }
    const bodies = batch.map((value, at) => bytesOf(value, `batchMsgs[${at}]`))
    if (bodies.length === 0) {
      throw new Rejected(DledgerCode.REQUEST_WITH_EMPTY_BODYS, 'batchMsgs is empty')
    }
    const appended = await this.#ledger.appendBatch(bodies)
    return this.#appended(appended.at(-1)!, bodies.length)
  }

  /**
   * As in DLedger, the response to a batch describes its last entry; the others directly precede
   * it.
   */
  #appended({ index, term, position }: Appended, count: number): ServiceResponse {
    const { selfId } = this.#options
    return { body: { ...this.#success(term), leaderId: selfId, index, pos: position, count } }
  }

  async #get(request: Body): Promise<ServiceResponse> {
    const begin = integerIn(request, 'beginIndex')
    if (begin === undefined || begin < 0) {
      throw new Rejected(DledgerCode.INDEX_OUT_OF_RANGE, 'beginIndex is missing or below 0')
    }
    const maxBytes = Math.min(Math.max(0, integerIn(request, 'maxSize') ?? 0), MAX_GET_BYTES)
    const waitMs = Math.min(Math.max(0, integerIn(request, 'waitMs') ?? 0), MAX_WAIT_MS)
    let endIndex = (await this.#ledger.readIndex()).index
    if (begin > endIndex && waitMs > 0) endIndex = await this.#waiters.reach(begin, waitMs)
    if (begin > endIndex) {
      const where = endIndex < 0 ? 'the log is empty' : `the log ends at index ${endIndex}`
      throw new Rejected(DledgerCode.INDEX_OUT_OF_RANGE, where)
    }
    const untilIndex = maxBytes === 0 ? begin : endIndex
    return await this.#reads.run(() => this.#entries(begin, untilIndex, maxBytes))
  }

  /**
   * `nextIndex`, which DLedger does not have, is where the client continues. It skips the no-op
   * entries that open a term.
   */
  async #entries(begin: number, endIndex: number, maxBytes: number): Promise<ServiceResponse> {
    const entries: Body[] = []
    let nextIndex = endIndex + 1
    let sizeBytes = 0
    for await (const entry of this.#ledger.read({ index: begin }, { untilIndex: endIndex })) {
      if (entries.length > 0 && sizeBytes + entry.body.length > maxBytes) {
        nextIndex = entry.index
        break
      }
      sizeBytes += entry.body.length
      entries.push(entryBody(entry))
    }
    const { term } = this.#ledger.status()
    const body = { ...this.#success(term), entries, nextIndex }
    if (entries.length > 0 || maxBytes > 0) return { body }
    return { body, remark: `index ${begin} is the no-op entry of a new leader and has no data` }
  }

  async #transfer(request: Body): Promise<ServiceResponse> {
    const { selfId } = this.#options
    const target = textIn(request, 'transfereeId')
    const from = textIn(request, 'transferId')
    const { term, role, leaderId } = this.#ledger.status()
    if (from !== undefined && from !== selfId) {
      throw new Rejected(
        DledgerCode.UNEXPECTED_ARGUMENT,
        `transferId is ${from}, but this replica is ${selfId}`,
      )
    }
    const members = new Map(this.#clients())
    if (target !== undefined && !members.has(target)) {
      const known = [...members.keys()].join(', ')
      throw new Rejected(
        DledgerCode.UNKNOWN_MEMBER,
        `${target} is not in the Raft group; its replicas are ${known}`,
      )
    }
    if (role !== 'leader')
      throw new AppendError('NOT_LEADER', `${selfId} is not the leader`, false, leaderId)
    const wantedTerm = integerIn(request, 'term') ?? -1
    if (wantedTerm >= 0 && wantedTerm !== term) {
      throw new Rejected(DledgerCode.INCONSISTENT_TERM, `the term is ${term}, not ${wantedTerm}`)
    }
    try {
      await this.#ledger.transferLeadership(target)
    } catch (error) {
      if (!(error instanceof LedgerError) || error.code !== 'TIMEOUT') throw error
      throw new Rejected(DledgerCode.TAKE_LEADERSHIP_FAILED, error.message)
    }
    return { body: this.#success(this.#ledger.status().term) }
  }

  #success(term: number): Body {
    const { group, selfId } = this.#options
    return { code: DledgerCode.SUCCESS, group, localId: selfId, term }
  }

  #rejection(error: unknown, request: Body): ServiceResponse {
    const { group, selfId } = this.#options
    const { term, leaderId } = this.#ledger.status()
    const known = error instanceof Rejected || error instanceof LedgerError
    const remark = known
      ? error.message
      : `internal error of the server: ${this.#guard.contain(error, 'a request')}`
    const code =
      error instanceof Rejected
        ? error.code
        : error instanceof LedgerError
          ? codeOfError(error.code)
          : DledgerCode.INTERNAL_ERROR
    const mayCommit = error instanceof LedgerError ? error.mayStillCommit : !known
    const leader = (error instanceof AppendError ? error.leaderId : undefined) ?? leaderId
    const firstIndex = error instanceof TrimmedError ? error.firstIndex : undefined
    const remoteId = typeof request.remoteId === 'string' ? request.remoteId : undefined
    const base = { group, localId: selfId, remoteId, term, leaderId: leader }
    return { body: { ...base, code, mayCommit, firstIndex }, remark }
  }
}
