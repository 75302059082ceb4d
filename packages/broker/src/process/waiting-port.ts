/**
 * The client port of a replica that waits for the other replicas of a new broker group. Without it,
 * a script that starts each replica once the previous one's port is open would never start the
 * second. Invariant: no request is executed here; the response is always SERVICE_NOT_AVAILABLE.
 */

import { LedgerError, type LogSink, logEvent } from '@ringledger/base'
import { type Connection, RelayWatchers, RemotingListener } from '@ringledger/network'
import {
  awaitingReplicas,
  decodeCommand,
  encodeCommand,
  isOneway,
  isResponse,
  RESPONSE_FLAG,
} from '@ringledger/protocol'
import type { NodeSettings } from '@ringledger/settings'
import { ignoresFailure } from '../shared/leader-requests.ts'

export class WaitingPort {
  readonly #listener: RemotingListener
  readonly #log: LogSink
  readonly #port: number
  #opened: Promise<void> | undefined
  #awaitedIds: readonly string[] = []

  constructor(settings: NodeSettings, log: LogSink) {
    const { bindAddress, listenPort, tls, forwardingKey: key } = settings
    this.#log = log
    this.#port = listenPort
    this.#listener = new RemotingListener(
      {
        onFrame: (connection, buffer, start, end) => this.#onFrame(connection, buffer, start, end),
      },
      { host: bindAddress, port: listenPort, tls: tls?.server, log },
    )
    if (key === undefined) return
    // A relay would otherwise take this replica for one of Apache's brokers.
    this.#listener.acceptForwarded({
      key,
      isOpen: () => false,
      relays: new RelayWatchers(() => {}),
    })
  }

  /** Opens the port, and names the missing replicas in its responses. */
  waitFor(ids: readonly string[]): void {
    this.#awaitedIds = ids
    this.#opened ??= this.#open()
  }

  /** Resolves when the port is free again. */
  async close(): Promise<void> {
    await this.#opened
    await this.#listener.close()
  }

  async #open(): Promise<void> {
    try {
      await this.#listener.listen()
    } catch (error) {
      // If the port is still in use when all replicas are up, the start fails.
      logEvent(this.#log, (error as Error).message, 'network.listen_failed', { port: this.#port })
    }
  }

  #onFrame(connection: Connection, buffer: Buffer, start: number, end: number): boolean {
    try {
      const request = decodeCommand(buffer.subarray(start, end))
      if (isResponse(request) || isOneway(request) || ignoresFailure(request)) return true
      const { opaque } = request
      connection.outbox.write(
        encodeCommand({ ...awaitingReplicas(this.#awaitedIds), opaque, flag: RESPONSE_FLAG }),
      )
    } catch (error) {
      if (!(error instanceof LedgerError)) throw error
      connection.close('malformed frame')
    }
    return true
  }
}
