/**
 * The work of a network worker, one turn of its event loop after the other. Clients' frames come in
 * as events. At the end of the turn, what they ask goes to the core thread and the broker thread,
 * and what those have answered goes out with one write per socket.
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
  /** The broker thread met a full ring and waits for room. */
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
    // Before the broker thread hears of the turn's requests: some come back from the core thread.
    reads.drain()
    brokerPort.flush(false)
    if (brokerPort.drain({ clients: gate, log: undefined }) > 0 && brokerPort.brokerStarved()) {
      this.#parts.wakeBroker()
    }
    this.#inTurn = false
    gate.flush()
  }
}
