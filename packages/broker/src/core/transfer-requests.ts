/**
 * An operator's request to transfer leadership. A follower forwards it to the leader's core thread,
 * so that it needs neither the disk nor the broker thread there. Invariant: a forwarded request
 * applies only to the term in which it was made.
 */
import type { ForeignMessage } from '@ringledger/engine/internal'
import { followerBrokerId } from '@ringledger/settings'
import type { CoreLog, RaftLog } from './core-log.ts'

const REQUEST = 'memberTransfer'
const FAILURE = 'memberTransferFailed'

interface TransferMessage extends ForeignMessage {
  readonly brokerId?: unknown
  readonly reason?: unknown
}

export interface TransferRequestsDependencies {
  readonly selfId: string
  readonly log: Pick<CoreLog, 'transfer' | 'replica'>
  /** Undefined in plain mode. */
  readonly group: Pick<RaftLog, 'groupView' | 'sendForeign'> | undefined
  /** For this replica's broker thread. */
  onFailed(reason: string): void
}

export class TransferRequests {
  readonly #dependencies: TransferRequestsDependencies
  /** The follower that waits for the result of the transfer in progress. */
  #requesterId: string | undefined

  constructor(dependencies: TransferRequestsDependencies) {
    this.#dependencies = dependencies
  }

  /** To the replica with this broker id; -1: to any. */
  request(brokerId: number): void {
    const { selfId, log, group } = this.#dependencies
    const { members = [], leaderId = '' } = group?.groupView ?? {}
    const target = members.find(({ id }) => followerBrokerId(id) === brokerId)
    if (target === undefined && brokerId >= 0) {
      this.onEnded(false, `no replica of the broker group has the broker id ${brokerId}`)
    } else if (leaderId === '' || leaderId === selfId) log.transfer(target?.id)
    else if (!this.#send(leaderId, { type: REQUEST, brokerId })) {
      this.onEnded(false, `the leader ${leaderId} is not reachable`)
    }
  }

  onEnded(done: boolean, reason: string): void {
    const requesterId = this.#requesterId
    this.#requesterId = undefined
    if (done) return
    if (requesterId === undefined) this.#dependencies.onFailed(reason)
    else this.#send(requesterId, { type: FAILURE, reason })
  }

  /** Returns false if the message is about something else. */
  onMessage(from: string, { type, term, brokerId, reason }: TransferMessage): boolean {
    const { log, onFailed } = this.#dependencies
    if (type !== REQUEST && type !== FAILURE) return false
    if (term !== log.replica.term) return true
    if (type === FAILURE) onFailed(String(reason))
    else if (log.replica.handingOver) {
      this.#send(from, { type: FAILURE, reason: 'another transfer is in progress' })
    } else if (typeof brokerId === 'number') {
      this.#requesterId = from
      this.request(brokerId)
    }
    return true
  }

  #send(to: string, fields: Omit<TransferMessage, 'from' | 'to' | 'term'>): boolean {
    const { selfId: from, log, group } = this.#dependencies
    return group?.sendForeign(to, { ...fields, from, to, term: log.replica.term }, []) ?? false
  }
}
