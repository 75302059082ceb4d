/** Checks the invariants of docs/design/witness.md that concern single events. */
import type { PeerMessage } from '@ringledger/consensus'
import type { Membership } from '@ringledger/protocol'
import type { Counts } from './counts.ts'
import { hasSynced } from './disk-record.ts'
import { ensure } from './failure.ts'
import type { History, Observed } from './history.ts'

interface Node extends Observed {
  readonly isWitness: boolean
  readonly memberList: Membership
  readonly firstIndex: number
  readonly process: { readonly raft: { readonly commitPosition: number } } | undefined
}

export class WitnessChecks {
  /** An operator has removed a data replica by force. */
  isForced = false
  readonly #nodes: readonly Node[]
  readonly #history: History
  readonly #counts: Counts
  /** The highest floor that each witness was sent. */
  readonly #floors = new Map<string, number>()

  constructor(nodes: readonly Node[], history: History, counts: Counts) {
    this.#nodes = nodes
    this.#history = history
    this.#counts = counts
  }

  onSend(sender: Node, message: PeerMessage): void {
    if (message.type === 'append' || message.type === 'appendReply') return
    const { from, to } = message
    const isToWitness = this.#nodes.some(({ name, isWitness }) => name === to && isWitness)
    if (message.type === 'floor') this.#onFloor(sender, to, message.position)
    else if (message.type === 'timeoutNow') {
      ensure(!isToWitness, `${from} transfers leadership to the witness ${to}`)
    } else if (message.type === 'install') {
      ensure(isToWitness || !sender.isWitness, `the witness ${from} resets the log of ${to}`)
    }
  }

  #onFloor(leader: Node, to: string, position: number): void {
    this.#floors.set(to, Math.max(position, this.#floors.get(to) ?? 0))
    const { log } = leader
    let index = log.last
    while (index >= 0 && log.endOf(index) > position) index--
    if (index < 0) return
    const chain = log.chainOf(index)
    const holds = (node: Node): boolean =>
      [node, ...node.formerDisks].some((disk) => hasSynced(disk, index, chain))
    const voters = this.#nodes.filter(({ name }) => leader.voters.includes(name))
    // Readers learn of a commit only at the end of its turn, in which the floor may be sent too.
    // docs/design/witness.md: "the position below which entries are committed and synced"
    const isJustCommitted = (): boolean =>
      position <= (leader.process?.raft.commitPosition ?? 0) &&
      2 * voters.filter(holds).length > leader.voters.length
    // What the log of a restored Raft group starts with counts as committed.
    const isCommitted =
      index <= Math.max(this.#history.last, leader.committedIndex) || isJustCommitted()
    ensure(isCommitted, `${leader.name} puts the floor above the uncommitted entry ${index}`)
    for (const node of voters) {
      ensure(
        node.isWitness || holds(node),
        `${leader.name} puts the floor above entry ${index}, which ${node.name} lacks`,
      )
    }
  }

  onTrimmed({ name, log, firstIndex }: Node): void {
    this.#counts.witnessTrims++
    ensure(firstIndex <= log.last, `the witness ${name} deleted its last entry`)
    const isBelow = firstIndex === 0 || log.endOf(firstIndex - 1) <= (this.#floors.get(name) ?? 0)
    ensure(isBelow, `the witness ${name} deleted entry ${firstIndex - 1}, which is above the floor`)
  }

  onLed({ name, memberList }: Node): void {
    const voters = memberList.members.filter(({ votes }) => votes)
    const count = voters.filter(({ witness }) => witness).length
    const isSafe = count === 0 || 2 * count < voters.length || this.isForced
    ensure(isSafe, `${name} leads ${voters.length} voters, of which ${count} are witnesses`)
  }
}
