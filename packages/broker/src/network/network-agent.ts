/**
 * A network worker's work in each turn of its event loop. Client frames arrive as events. At the
 * end of the turn, requests go to the core and broker threads, and their responses are written with
 * one write per socket.
 */
import type { Turn } from '@ringledger/network'
import type { BrokerPort } from '../shared/broker-port.ts'
import type { ClientGate } from '../sockets/client-gate.ts'
import type { SocketReads } from './socket-reads.ts'

export interface NetworkAgentDependencies {
  brokerPort: BrokerPort
  reads: SocketReads
  gate: ClientGate
  turn: Turn
  /** The broker thread is blocked on a full ring. */
  wakeBroker(): void
}

export class NetworkAgent {
  readonly #parts: NetworkAgentDependencies
  #inTurn = false

  constructor(parts: NetworkAgentDependencies) {
    this.#parts = parts
    parts.turn.onEnd(() => this.endTurn())
  }

  /** Call it for every event: what the event causes is finished at the end of this turn. */
  touch(): void {
    if (this.#inTurn) return
    this.#inTurn = true
    this.#parts.turn.schedule()
  }

  endTurn(): void {
    const { brokerPort, reads, gate } = this.#parts
    reads.flush()
    // Before the turn's requests are published to the broker thread: the core thread returns some.
    reads.drain()
    brokerPort.flush(false)
    if (brokerPort.drain({ clients: gate, log: undefined }) > 0 && brokerPort.brokerStarved()) {
      this.#parts.wakeBroker()
    }
    this.#inTurn = false
    gate.flush()
  }
}
