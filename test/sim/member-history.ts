/**
 * The lists of members that leaders have written, each with the entry with which it begins.
 * Checked: a node that campaigns or leads goes by the newest list in its log, or by a newer one
 * that is committed.
 */
import type { Membership } from '@ringledger/protocol'
import { ensure } from './failure.ts'
import type { NodeLog } from './node-log.ts'

interface Written {
  readonly list: Membership
  readonly index: number
  readonly chain: number
}

export interface Elector {
  readonly name: string
  readonly log: NodeLog
  readonly memberList: Membership
}

export class MemberHistory {
  readonly #written: Written[] = []

  /** Called at the end of a turn in which `leader` may have changed the members. */
  onLed({ log, memberList: list }: Elector): void {
    // The list of a forced group, at position 0, has no entry of its own either.
    if (list.firstPosition <= 0 || this.#find(list) !== undefined) return
    let index = log.last
    while (index > 0 && log.endOf(index - 1) > list.firstPosition) index--
    this.#written.push({ list, index, chain: log.chainOf(index) })
  }

  /** `isCommitted` tells whether the entry with this index and checksum is. */
  check(node: Elector, isCommitted: (index: number, chain: number) => boolean): void {
    const { name, log, memberList } = node
    let newest: Written | undefined
    for (const written of this.#written) {
      const { index, chain } = written
      if (log.last < index || log.chainOf(index) !== chain) continue
      if (newest === undefined || index > newest.index) newest = written
    }
    const used = this.#find(memberList)
    const isNewer = used !== undefined && used.index > (newest?.index ?? -1)
    ensure(
      used === newest || (isNewer && isCommitted(used.index, used.chain)),
      `${name} goes by members from ${describe(used)}, and its log has those from ${describe(newest)}`,
    )
  }

  #find({ firstPosition, term }: Membership): Written | undefined {
    return this.#written.find(
      ({ list }) => list.firstPosition === firstPosition && list.term === term,
    )
  }
}

function describe(written: Written | undefined): string {
  return written === undefined ? 'the beginning' : `entry ${written.index}`
}
