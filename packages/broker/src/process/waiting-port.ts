/**
 * The clients' port of a node that waits for the other members of a new group. Without it, whoever
 * starts the members one after another, each when the port of the last one is open, would never
 * start the second. Owns the rule that no request is carried out here: each is answered that the
 * node is not available yet.
 */
import { type LogSink, logEvent } from '@ringledger/base'
import { type Connection, RemotingListener } from '@ringledger/network'
import {
  decodeCommand,
  encodeCommand,
  isOneway,
  isResponse,
  RESPONSE_FLAG,
  ResponseCode,
} from '@ringledger/protocol'
import type { NodeSettings } from '../settings/node-settings.ts'
import { ignoresFailure } from '../shared/leader-requests.ts'

export class WaitingPort {
  readonly #listener: RemotingListener
  readonly #log: LogSink
  readonly #port: number
  #opened: Promise<void> | undefined
  #remark = ''

  constructor({ bindAddress, listenPort, tls }: NodeSettings, log: LogSink) {
    this.#log = log
    this.#port = listenPort
    this.#listener = new RemotingListener(
      {
        onFrame: (connection, buffer, start, end) => this.#onFrame(connection, buffer, start, end),
      },
      { host: bindAddress, port: listenPort, tls: tls?.server, log },
    )
  }

  /** Opens the port, and answers with the members that are missing now. */
  waitFor(ids: readonly string[]): void {
    this.#remark = `this node has not started yet: its new group waits for ${ids.join(', ')}`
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
      // If the port is still taken when the members have met, the start fails.
      logEvent(this.#log, (error as Error).message, 'network.listen_failed', { port: this.#port })
    }
  }

  #onFrame(connection: Connection, buffer: Buffer, start: number, end: number): boolean {
    try {
      const request = decodeCommand(buffer.subarray(start, end))
      if (isResponse(request) || isOneway(request) || ignoresFailure(request)) return true
      const code = ResponseCode.SERVICE_NOT_AVAILABLE
      const { opaque } = request
      connection.outbox.write(
        encodeCommand({ code, remark: this.#remark, opaque, flag: RESPONSE_FLAG }),
      )
    } catch {
      connection.close('malformed frame')
    }
    return true
  }
}
