/**
 * The persistent term and vote, plus the membership configurations once membership has changed.
 * Invariant: after `save` returns, they survive a power loss, a torn write and one corrupt copy.
 * RingLedger's file is authoritative. Apache's `currterm` is updated lazily, and is used only if it
 * is ahead because Apache's DLedger ran in the meantime.
 */
import { assert } from '@ringledger/base'
import { getInt64, type HardState, type Memberships, setInt64 } from '@ringledger/protocol'
import type { Disk } from '../disk/disk.ts'
import type { StoreLayout } from './config.ts'
import { readPropertyFile, wholeNumber, writePropertyFile } from './property-file.ts'
import { rejectLost, SlotFile, SlotFileState } from './slot-file.ts'

const HARD_STATE_MAGIC = 0x52_4c_48_53
const TERM_AT = 0
const VOTE_BYTES_AT = 8
const VOTE_AT = 10
const NO_VOTE = 0xffff
export const MAX_VOTE_BYTES = 256

export class HardStateFile {
  readonly #disk: Disk
  readonly #layout: StoreLayout
  readonly #slots: SlotFile
  #current: HardState = { term: 0, votedFor: null }
  #textBehind = false

  constructor(disk: Disk, layout: StoreLayout) {
    this.#disk = disk
    this.#layout = layout
    this.#slots = new SlotFile(disk, layout.hardStatePath, HARD_STATE_MAGIC)
  }

  get current(): HardState {
    return this.#current
  }

  /**
   * Reads the state, or imports Apache's if RingLedger's is missing or older. The state is durable
   * on return. Returns lines for the recovery report.
   * @throws LedgerError CORRUPT if both copies are unreadable
   */
  open(): string[] {
    const { state, payload } = this.#slots.read()
    if (state === SlotFileState.LOST) throw rejectLost(this.#layout.hardStatePath, 'term and vote')
    if (state === SlotFileState.VALID) this.#current = decode(payload)
    const corrupt = state === SlotFileState.VALID ? this.#slots.corruptCopies() : 0
    const text = readCurrentTerm(this.#disk, this.#layout.currentTermPath)
    const imported = text !== undefined && isAhead(text, this.#current)
    if (text === undefined || imported || !equal(text, this.#current)) this.#textBehind = true
    // Apache's file has no membership configurations.
    if (imported) this.#current = { ...this.#current, ...text }
    // Written again even if it has not changed: a killed process may have left it only in the page
    // cache.
    if (state === SlotFileState.VALID) this.#slots.writeBoth(encode(this.#current))
    else this.#slots.create(encode(this.#current), this.#layout.directory)
    const report: string[] = []
    if (corrupt > 0) {
      report.push(`rewrote a corrupt copy of term and vote in ${this.#layout.hardStatePath}`)
    }
    if (!imported) return report
    const vote = this.#current.votedFor ?? 'nobody'
    return [
      ...report,
      `imported term ${this.#current.term} and the vote for ${vote} from Apache's currterm`,
    ]
  }

  /** Durable on return. Terms never decrease, and a vote never changes within its term. */
  save(state: HardState): void {
    assert(state.term >= this.#current.term, 'a term never decreases')
    assert(
      state.term > this.#current.term ||
        this.#current.votedFor === null ||
        this.#current.votedFor === state.votedFor,
      'a node votes once per term',
    )
    this.#slots.writeBoth(encode(state))
    this.#current = state
    this.#textBehind = true
  }

  /** Rewrites both copies if one is corrupt. Returns whether it did. */
  repair(): boolean {
    if (this.#slots.corruptCopies() === 0) return false
    this.#slots.writeBoth(encode(this.#current))
    return true
  }

  get textBehind(): boolean {
    return this.#textBehind
  }

  /** Updates Apache's `currterm`. */
  writeText(): void {
    writePropertyFile(this.#disk, this.#layout.currentTermPath, [
      ['voteLeader', this.#current.votedFor ?? ''],
      ['currTerm', String(this.#current.term)],
    ])
    this.#textBehind = false
  }

  close(): void {
    this.#slots.close()
  }
}

function readCurrentTerm(disk: Disk, path: string): HardState | undefined {
  const values = readPropertyFile(disk, path)
  const term = wholeNumber(values?.get('currTerm'))
  if (values === undefined || term === undefined) return undefined
  const vote = values.get('voteLeader') ?? ''
  if (vote === '' || Buffer.byteLength(vote) > MAX_VOTE_BYTES) return { term, votedFor: null }
  return { term, votedFor: vote }
}

function isAhead(text: HardState, own: HardState): boolean {
  if (text.term !== own.term) return text.term > own.term
  return text.votedFor !== null && own.votedFor === null
}

function equal(a: HardState, b: HardState): boolean {
  return a.term === b.term && a.votedFor === b.votedFor
}

function encode(state: HardState): Buffer {
  const vote = state.votedFor === null ? Buffer.alloc(0) : Buffer.from(state.votedFor, 'utf8')
  assert(vote.length <= MAX_VOTE_BYTES, 'a replica id is within the length limit')
  assert(Number.isSafeInteger(state.term) && state.term >= 0, 'a term is a whole number')
  const lists = encodeLists(state.lists)
  const payload = Buffer.alloc(VOTE_AT + vote.length + lists.length)
  const view = new DataView(payload.buffer, payload.byteOffset, payload.length)
  setInt64(view, TERM_AT, state.term)
  view.setUint16(VOTE_BYTES_AT, state.votedFor === null ? NO_VOTE : vote.length)
  vote.copy(payload, VOTE_AT)
  lists.copy(payload, VOTE_AT + vote.length)
  return payload
}

/** Encodes as JSON. A stored record may end with spaces. */
function encodeLists(lists: Memberships | undefined): Buffer {
  return Buffer.from(lists === undefined ? '' : JSON.stringify(lists), 'utf8')
}

function decode(payload: Buffer): HardState {
  const view = new DataView(payload.buffer, payload.byteOffset, payload.length)
  assert(payload.length >= VOTE_AT, 'a checked record of term and vote is complete')
  const voteBytes = view.getUint16(VOTE_BYTES_AT)
  const voteEnd = VOTE_AT + (voteBytes === NO_VOTE ? 0 : voteBytes)
  const votedFor = voteBytes === NO_VOTE ? null : payload.toString('utf8', VOTE_AT, voteEnd)
  const term = getInt64(view, TERM_AT)
  if (payload.length === voteEnd) return { term, votedFor }
  return hardStateOf(term, votedFor, payload.toString('utf8', voteEnd))
}

/** `lists` contains the membership configurations as JSON; empty if there are none. */
export function hardStateOf(term: number, votedFor: string | null, lists: string): HardState {
  if (lists === '') return { term, votedFor }
  return { term, votedFor, lists: JSON.parse(lists) as Memberships }
}
