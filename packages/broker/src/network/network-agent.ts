/**
 * A network worker's work in each turn of its event loop. Client frames arrive as events. At the
 * end of the turn, requests go to the core and broker threads, and their responses are written with
 * one write per socket.
 */
import type { Turn } from '@ringledger/network'
import type { BrokerPort } from '../shared/broker-port.ts'
import type { GrantedSends } from '../shared/granted-sends.ts'
import type { ClientGate } from '../sockets/client-gate.ts'
import type { SocketReads } from './socket-reads.ts'

export interface NetworkAgentDependencies {
  brokerPort: BrokerPort
  reads: SocketReads
  gate: ClientGate
  /** Absent where sends need no signature. */
  grants?: GrantedSends | undefined
  turn: Turn
  /** The broker thread is blocked on a full ring. */
  wakeBroker(): void
}

/** No thread rings when it has made capacity for a request that waits here. */
const RETRY_MS = 25

export class NetworkAgent {
  readonly #dependencies: NetworkAgentDependencies
  #inTurn = false
  #retry: NodeJS.Timeout | undefined

  constructor(dependencies: NetworkAgentDependencies) {
    this.#dependencies = dependencies
    dependencies.turn.onEnd(() => this.endTurn())
  }

  /** Call it for every event: what the event causes is finished at the end of this turn. */
  touch(): void {
    if (this.#inTurn) return
    this.#inTurn = true
    this.#dependencies.turn.schedule()
  }

  endTurn(): void {
    const { brokerPort, reads, gate, grants } = this.#dependencies
    reads.flush()
    // Before the turn's requests are published to the broker thread: the core thread returns some.
    reads.drain()
    brokerPort.flush(false)
    const drained = brokerPort.drain({ clients: gate, log: undefined, grants })
    if (drained > 0 && brokerPort.brokerStarved()) this.#dependencies.wakeBroker()
    grants?.dropWithdrawn()
    this.#inTurn = false
    gate.flush()
    if (gate.isWaiting || reads.isWaiting || brokerPort.isWaiting) this.#retrySoon()
  }

  #retrySoon(): void {
    this.#retry ??= setTimeout(() => {
      this.#retry = undefined
      this.touch()
    }, RETRY_MS).unref()
  }
}
