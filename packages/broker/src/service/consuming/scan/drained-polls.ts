/**
 * Ends the long polls of connections that are about to be reset. The error delays the consumer's
 * next poll, which then takes a new connection. Invariant: the socket's thread learns of the end
 * only after every response, also to a poll that was waiting for the disk, and after every lookup
 * for a send or a recall.
 */
import { ResponseCode } from '@ringledger/protocol'
import type { BrokerService } from '../../common/context/broker-service.ts'
import type { Response } from '../../common/context/request.ts'
import type { Needs } from '../context.ts'

export const POLL_AGAIN: Response = {
  code: ResponseCode.SYSTEM_BUSY,
  remark: 'this connection is about to be closed: poll again',
}

type Context = Needs<'connections' | 'longPolls' | 'port' | 'respond' | 'store'>

export class DrainedPolls implements BrokerService {
  readonly runsOn = 'every node'
  /** While it waits, the end of any read makes all services run. */
  readonly nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: Context
  readonly #connectionIds = new Set<number>()

  constructor(context: Context) {
    this.#context = context
  }

  get isWaiting(): boolean {
    return this.#connectionIds.size > 0
  }

  onEndLongPolls(connectionId: number): void {
    this.#connectionIds.add(connectionId)
  }

  onClosed(connectionId: number): void {
    this.#connectionIds.delete(connectionId)
  }

  duty(): boolean {
    const { connections, longPolls, port, respond, store } = this.#context
    for (const connectionId of this.#connectionIds) {
      for (const ticket of longPolls.takeOf(connectionId)) respond(ticket, POLL_AGAIN)
      // After its read, a poll that has found nothing is suspended.
      if (store.reads.waitingCountOf(connectionId) > 0) continue
      if (connections.awaitsLookup(connectionId)) continue
      this.#connectionIds.delete(connectionId)
      port.longPollsEnded(connectionId)
    }
    return false
  }
}
