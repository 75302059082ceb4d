/**
 * Manages the network workers from the main thread. They start together on one port, close their
 * client connections before the core and broker threads stop, and exit after them.
 */

import type { Worker } from 'node:worker_threads'
import { type LogSink, whenEnded, workerUrl, writeNote } from '@ringledger/base'
import { probePort } from '@ringledger/network'
import type { NodeSettings } from '@ringledger/settings'
import { groupListenPortOf } from '@ringledger/settings'
import { logVipPortFailure, vipPortOf } from '../shared/addresses/vip-port.ts'
import {
  type BrokerShared,
  type ClientPortCommand,
  type NetworkCommand,
  type NetworkNote,
  type NetworkWorkerData,
  portCommandOf,
} from '../shared/wiring.ts'
import type { BrokerThreads } from './broker-threads.ts'
import { youngGenerationMibOf } from './heap-sizes.ts'

interface NetworkWorker {
  readonly thread: Worker
  readonly drained: Promise<void>
  readonly leftGroupAddress: Promise<void>
}

export class NetworkWorkers {
  readonly #threads: BrokerThreads
  readonly #log: LogSink
  #workers: NetworkWorker[] = []

  constructor(threads: BrokerThreads, log: LogSink) {
    this.#threads = threads
    this.#log = log
  }

  /** Resolves with the clients' port. @throws LedgerError PORT_BUSY, BAD_CONFIG */
  async start(settings: NodeSettings, shared: BrokerShared): Promise<number> {
    const port = await probePort({ host: settings.bindAddress, port: settings.listenPort })
    const group = groupListenPortOf(settings)
    if (group?.isShared === false) await probePort({ host: settings.bindAddress, port: group.port })
    const vipPort = await this.#freeVipPort(settings)
    this.#workers = await Promise.all(
      shared.networkWorkers.map((_, number) =>
        this.#start({ settings, shared, number, port, vipPort }),
      ),
    )
    return port
  }

  async #freeVipPort(settings: NodeSettings): Promise<number> {
    const port = vipPortOf(settings)
    if (port === 0) return 0
    try {
      return await probePort({ host: settings.bindAddress, port })
    } catch (error) {
      logVipPortFailure(this.#log, port, error)
      return 0
    }
  }

  tell(command: ClientPortCommand): void {
    for (const { thread } of this.#workers) tell(thread, command)
  }

  async leaveGroupAddress(): Promise<void> {
    await Promise.all(
      this.#workers.map(({ thread, leftGroupAddress }) => {
        tell(thread, { kind: 'leaveGroupAddress' })
        return Promise.race([leftGroupAddress, whenEnded(thread)])
      }),
    )
  }

  /** Closes the port and the client connections. The workers continue to read their rings. */
  async drain(): Promise<void> {
    await Promise.all(
      this.#workers.map(({ thread, drained }) => {
        tell(thread, { kind: 'close' })
        return Promise.race([drained, whenEnded(thread)])
      }),
    )
  }

  /** To be called when no thread writes to the rings any more. */
  async end(): Promise<void> {
    await Promise.all(
      this.#workers.map(({ thread }) => {
        const ended = whenEnded(thread)
        tell(thread, { kind: 'end' })
        return ended
      }),
    )
  }

  async #start(data: NetworkWorkerData): Promise<NetworkWorker> {
    const drained = Promise.withResolvers<void>()
    const left = Promise.withResolvers<void>()
    const thread = await this.#threads.start<NetworkNote>({
      name: `network-${data.number}`,
      entry: workerUrl('../network/network.worker.ts', import.meta.url),
      data,
      youngGenerationMib: youngGenerationMibOf(
        data.settings.clientMemorySizeBytes,
        data.shared.networkWorkers.length,
      ),
      until: 'listening',
      onNote: (note) => {
        if (note.kind === 'log') writeNote(note, this.#log)
        if (note.kind === 'followerStops' || note.kind === 'forwarderLost')
          this.tell(portCommandOf(note))
        if (note.kind === 'drained') drained.resolve()
        if (note.kind === 'leftGroupAddress') left.resolve()
      },
    })
    return { thread, drained: drained.promise, leftGroupAddress: left.promise }
  }
}

function tell(worker: Worker, command: NetworkCommand): void {
  worker.postMessage(command)
}
