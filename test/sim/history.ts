/**
 * What must hold over a whole run, whatever happens to the nodes. Keeps the committed log as it was
 * first seen committed anywhere, and compares every node with it. Checked: what is committed is in
 * the files of a majority; every node that commits, leads or starts agrees with it; what a node
 * showed to readers from its files is there after its restart; a term has one leader, and a term
 * and index one entry; a read misses nothing that was acknowledged before it began.
 */
import { type DiskRecord, hasSynced } from './disk-record.ts'
import { ensure } from './failure.ts'
import { type Elector, MemberHistory } from './member-history.ts'
import { MAX_ENTRIES, NodeLog } from './node-log.ts'

/** What the history needs to know of a node. */
export interface Observed {
  readonly name: string
  readonly log: NodeLog
  /** The end of what is synced in its files. */
  readonly syncedEnd: number
  /** Its disks that were replaced, and its logs that were reset. */
  readonly formerDisks: readonly DiskRecord[]
  /** The members that have a vote, as the node knows them. */
  readonly voters: readonly string[]
  /** Whether a vote for `name` in `term` is synced, as far as later votes let one tell. */
  mayHaveVotedFor(name: string, term: number): boolean
  /** The last index that the present process calls committed; -1 for none. */
  committedIndex: number
  /** The last index that any process of the node showed to readers, and had synced. */
  shownIndex: number
}

/** Larger than every index of a run. */
const TERM_STRIDE = 2 ** 20

export class History {
  /** The committed log. */
  readonly committed: NodeLog = new NodeLog()
  readonly #chains = this.committed.chains
  readonly #ends = this.committed.ends
  /** The term in which an entry was committed, which may be later than its own. */
  readonly #commitTerms = new Int32Array(MAX_ENTRIES)
  acknowledgedIndex = -1
  /** Reads may not return less than this. */
  readFloor = 0
  members: MemberHistory = new MemberHistory()
  readonly #leaders = new Map<number, string>()
  /** Chain checksum by term and index. */
  readonly #laid = new Map<number, number>()
  readonly #nodes: readonly Observed[]

  constructor(nodes: readonly Observed[]) {
    this.#nodes = nodes
  }

  get last(): number {
    return this.committed.last
  }

  /** A new group continues the log of `node`. What only the former group had is given up. */
  restartHistory(node: Observed): void {
    const { log } = node
    let last = Math.min(this.last, log.last)
    while (!this.#agreesAt(node, last)) last--
    this.committed.cut(last)
    this.#commitTerms.fill(-1)
    this.acknowledgedIndex = Math.min(this.acknowledgedIndex, last)
    this.readFloor = 0
    this.members = new MemberHistory()
    this.#leaders.clear()
    this.#laid.clear()
    for (let index = 0; index <= log.last; index++) {
      this.#laid.set(log.termOf(index) * TERM_STRIDE + index, log.chainOf(index))
    }
  }

  /** `node` votes again after it had lost entries. It must have the committed ones back. */
  onVotesAgain(node: Observed): void {
    for (const former of node.formerDisks) {
      let index = Math.min(this.last, former.log.last)
      while (index >= 0 && !hasSynced(former, index, this.chainOf(index))) index--
      ensure(
        this.#agreesAt(node, index),
        `${node.name} votes again without entry ${index}, which it had acknowledged`,
      )
    }
  }

  get endPosition(): number {
    return this.last < 0 ? 0 : (this.#ends[this.last] as number)
  }

  /** Log matching: the leader of a term writes an entry once, and every node has the same one. */
  onEntry(node: Observed, index: number): void {
    const key = node.log.termOf(index) * TERM_STRIDE + index
    const chain = node.log.chainOf(index)
    const known = this.#laid.get(key)
    if (known !== undefined) {
      ensure(known === chain, `log matching: ${node.name} has another entry ${index}`)
      return
    }
    const leader = this.#leaders.get(node.log.termOf(index))
    ensure(
      leader === node.name,
      `${node.name} holds entry ${index}, which no leader of its term laid`,
    )
    this.#laid.set(key, chain)
  }

  /** Called before the entries of the new leader are checked. */
  onElected(node: Observed, term: number): void {
    const known = this.#leaders.get(term) ?? node.name
    ensure(known === node.name, `election safety: ${known} and ${node.name} lead term ${term}`)
    this.#leaders.set(term, node.name)
    const { name, voters } = node
    const granted = this.#nodes.filter(
      (other) => voters.includes(other.name) && other.mayHaveVotedFor(name, term),
    )
    ensure(
      granted.length * 2 > voters.length,
      `${name} leads term ${term} with the votes of ${granted.length} of ${voters.length} members`,
    )
  }

  /** The node campaigns or leads. */
  onElector(node: Elector): void {
    this.members.check(node, (index, chain) => index <= this.last && this.#chains[index] === chain)
  }

  onLeader(node: Observed, term: number): void {
    let index = this.last
    // Because of a slow disk, a node may become leader of a term that is already over.
    while (index >= 0 && (this.#commitTerms[index] as number) >= term) index--
    ensure(
      this.#agreesAt(node, index),
      `leader completeness: ${node.name} leads term ${term} and lacks committed entry ${index}`,
    )
  }

  get terms(): number {
    return this.#leaders.size
  }

  /** `node`, in `term`, calls everything up to `position` committed. */
  onCommitted(node: Observed, term: number, position: number, leads: boolean): void {
    const { log } = node
    let index = node.committedIndex
    ensure(position >= log.endOf(index), `${node.name}: the commit position went back`)
    while (index < log.last && log.endOf(index + 1) <= position) {
      index++
      if (index > this.last) this.#commit(node, term, index)
      else {
        const same = this.#chains[index] === log.chainOf(index)
        ensure(same, `state machine safety: ${node.name} commits another entry ${index}`)
      }
    }
    ensure(log.endOf(index) === position, `${node.name} committed up to no entry's end`)
    ensure(
      !leads || log.termOf(index) === term,
      `${node.name} commits entries of an older term by counting them`,
    )
    node.committedIndex = index
  }

  #commit(node: Observed, term: number, index: number): void {
    const chain = node.log.chainOf(index)
    const end = node.log.endOf(index)
    const { voters } = node
    let holders = 0
    for (const other of this.#nodes) {
      if (!voters.includes(other.name)) continue
      const holds = hasSynced(other, index, chain)
      if (holds || other.formerDisks.some((former) => hasSynced(former, index, chain))) holders++
    }
    ensure(
      holders * 2 > voters.length,
      `${node.name} commits entry ${index}, which ${holders} of ${voters.length} have synced`,
    )
    this.committed.add(end, node.log.termOf(index), chain)
    this.#commitTerms[index] = term
  }

  /** Readers at `node` see the log up to `position`. */
  onShown(node: Observed, position: number): void {
    const { log } = node
    while (node.shownIndex < log.last && log.endOf(node.shownIndex + 1) <= position) {
      node.shownIndex++
    }
  }

  /** An entry was acknowledged to a client. */
  onAcknowledged(node: Observed, index: number, chain: number): void {
    ensure(
      index <= this.last && this.#chains[index] === chain,
      `${node.name} acknowledged entry ${index}, which is not committed with its content`,
    )
    this.acknowledgedIndex = Math.max(this.acknowledgedIndex, index)
    this.readFloor = Math.max(this.readFloor, this.#ends[index] as number)
  }

  onRead(node: Observed, floor: number, position: number): void {
    ensure(position >= floor, `stale read: ${node.name} answered ${position}, below ${floor}`)
    ensure(position <= this.endPosition, `${node.name} read what is not committed`)
    this.readFloor = Math.max(this.readFloor, position)
  }

  /** `node` has recovered its log; `log` ends where recovery says. */
  onRecovered(node: Observed, committedPosition: number, firstPosition: number): void {
    const { log } = node
    const both = Math.min(log.last, this.last)
    ensure(log.last >= node.shownIndex, `${node.name} lost entries that it had shown to readers`)
    ensure(
      this.#agreesAt(node, Math.min(node.shownIndex, both)),
      `${node.name} changed entries that it had shown to readers`,
    )
    let committed = -1
    while (committed < both && log.endOf(committed + 1) <= committedPosition) committed++
    ensure(
      committedPosition <= firstPosition || log.endOf(committed) === committedPosition,
      `${node.name} calls committed what never was`,
    )
    ensure(this.#agreesAt(node, committed), `${node.name} has other committed entries`)
    node.committedIndex = committed
  }

  /** True if everything committed is in the log of `node`. */
  holdsAll(node: Observed): boolean {
    return this.#agreesAt(node, this.last)
  }

  chainOf(index: number): number {
    return this.#chains[index] as number
  }

  #agreesAt(node: Observed, index: number): boolean {
    if (index < 0) return true
    return node.log.last >= index && node.log.chainOf(index) === this.#chains[index]
  }
}
