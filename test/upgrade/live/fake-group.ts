/**
 * `ApacheFake` on sockets, as the old broker group of a run without Java, and a producer that
 * follows the routes as the Java client does.
 */
import { once } from 'node:events'
import { createServer, type Server, type Socket } from 'node:net'
import { RemotingClient, RemotingListener } from '@ringledger/network'
import {
  decodeCommand,
  encodeCommand,
  encodeHost,
  jsonBody,
  RESPONSE_FLAG,
  RequestCode,
} from '@ringledger/protocol'
import { ApacheFake } from '../../../packages/migration/src/live/apache-fake.ts'
import { BROKER_NAME, CLUSTER_NAME } from '../../harness/cluster.ts'
import { eventually } from '../../harness/eventually.ts'
import { routeOf } from '../../harness/name-server.ts'
import { freeBasePort } from '../../support/ports.ts'
import type { Settings } from '../apache-broker.ts'
import type { OldGroup } from './old-group.ts'
import { EXPIRED, TOPICS } from './provision.ts'

const HOST = '127.0.0.1'
const PIECE_BYTES = 32 * 1024
const KEYS = 8
const QUEUES = 4

export class FakeGroup implements OldGroup {
  readonly master: ApacheFake
  /** Makes the response to the fence wait, so that a test can act while requests are held. */
  onFence: () => Promise<void> = async () => {}
  readonly #nameServer: string
  readonly #readers = new Map<Socket, () => void>()
  #listener: RemotingListener | undefined
  #ha: Server | undefined
  #registrar = new RemotingClient()

  private constructor(master: ApacheFake, nameServer: string) {
    this.master = master
    this.#nameServer = nameServer
    master.onRegister = () => void this.#register().catch(() => {})
    master.onAppend = () => {
      for (const push of this.#readers.values()) push()
    }
  }

  static async start(isFive: boolean, nameServer: string, settings: Settings): Promise<FakeGroup> {
    const port = await freeBasePort([0, 1])
    const master = new ApacheFake(isFive, {
      ...{ brokerName: BROKER_NAME, brokerClusterName: CLUSTER_NAME, brokerIP1: HOST },
      ...{ listenPort: String(port), haListenPort: String(port + 1), ...settings },
    })
    const group = new FakeGroup(master, nameServer)
    await group.#listen()
    return group
  }

  async prepare(logBytes: number): Promise<void> {
    const { master } = this
    const host = encodeHost(HOST, 1)
    const body = Buffer.alloc(9_000, 'filler')
    for (const topic of [...TOPICS, EXPIRED.topic]) master.createTopic(topic)
    for (let count = 0; count < EXPIRED.messages; count++)
      master.append(EXPIRED.topic, 0, body, host)
    master.offsets[`${EXPIRED.topic}@${EXPIRED.group}`] = { 0: EXPIRED.consumed }
    const fileBytes = Number(master.settings.mappedFileSizeCommitLog)
    while (master.maxPosition < fileBytes + logBytes) master.append('Filler', 0, body, host)
    master.deleteOldestFile()
    await this.#register()
  }

  async crashMaster(): Promise<void> {
    await this.restartUnregistered()
    await this.#register()
  }

  /** Apache 5 skips its first registration if it is not yet connected to the name server. */
  async restartUnregistered(): Promise<void> {
    await this.stop()
    this.master.restart()
    await this.#listen()
  }

  logs(): string {
    return `--- the fake master\n${JSON.stringify(this.master.settings)}\n`
  }

  async stop(): Promise<void> {
    for (const socket of this.#readers.keys()) socket.destroy()
    for (const connection of this.#listener?.connections ?? []) connection.reset('killed')
    const haClosed = new Promise((resolve) => this.#ha?.close(resolve))
    await Promise.all([haClosed, this.#listener?.close(), this.#registrar.close()])
  }

  async #listen(): Promise<void> {
    const { listenPort, haListenPort } = this.master.settings
    this.#listener = new RemotingListener(
      {
        onFrame: (connection, buffer, start, end) => {
          const request = decodeCommand(Buffer.from(buffer.subarray(start, end)))
          const response = this.master.handle(request, Buffer.from(connection.remoteHost))
          const respond = (): void => {
            if (!this.#listener?.connections.has(connection)) return
            connection.outbox.write(
              encodeCommand({ ...response, opaque: request.opaque, flag: RESPONSE_FLAG }),
            )
          }
          const isFence = String(request.body).includes('startAcceptSendRequestTimeStamp=9')
          if (isFence) void this.onFence().then(respond)
          else respond()
          return true
        },
      },
      { host: HOST, port: Number(listenPort) },
    )
    await this.#listener.listen()
    this.#ha = createServer({ noDelay: true }, (socket) => this.#replicate(socket))
    await once(this.#ha.listen(Number(haListenPort), HOST), 'listening')
    this.#registrar = new RemotingClient()
    await this.#registrar.connect(this.#nameServer)
  }

  #replicate(socket: Socket): void {
    let position = -1
    const push = (): void => {
      while (position >= 0 && !socket.writableNeedDrain && !socket.destroyed) {
        const bytes = this.master.read(position, PIECE_BYTES)
        if (bytes.length === 0) return
        const header = Buffer.alloc(12)
        header.writeBigInt64BE(BigInt(position))
        header.writeInt32BE(bytes.length, 8)
        socket.write(Buffer.concat([header, bytes]))
        position += bytes.length
      }
    }
    this.#readers.set(socket, push)
    socket
      .on('error', () => {})
      .on('drain', push)
      .on('close', () => this.#readers.delete(socket))
    socket.on('data', (report: Buffer) => {
      if (position < 0) position = Number(report.readBigInt64BE(0))
      push()
    })
  }

  async #register(): Promise<void> {
    const { settings, address, topics } = this.master
    const ext = {
      ...{ brokerName: BROKER_NAME, clusterName: CLUSTER_NAME, brokerId: settings.brokerId },
      ...{ brokerAddr: address, haServerAddr: address, compressed: false, bodyCrc32: 0 },
    }
    const dataVersion = { counter: 1, timestamp: Date.now(), stateVersion: 0 }
    const topicConfigSerializeWrapper = {
      dataVersion,
      topicConfigTable: Object.fromEntries(topics),
    }
    const body = jsonBody({ filterServerList: [], topicConfigSerializeWrapper })
    await this.#registrar.request({ code: RequestCode.REGISTER_BROKER, ext, body }, 60_000)
  }
}

/** Sends messages of the kind `keyed`, one after the other. Call the result to stop it. */
export function produceKeyed(
  nameServer: string,
  refreshMs: number,
  onLine: (line: string) => void,
): () => Promise<void> {
  const clients = new Map<string, RemotingClient>()
  let route = { address: '', atMs: Number.NEGATIVE_INFINITY }
  let number = 0
  let isStopped = false
  const send = async (): Promise<void> => {
    if (performance.now() - route.atMs > refreshMs) {
      const { 0: address = '' } = await routeOf(nameServer, 'Keyed', BROKER_NAME)
      route = { address, atMs: performance.now() }
    }
    const client = clients.get(route.address) ?? new RemotingClient()
    clients.set(route.address, client)
    if (!client.connected) await client.connect(route.address)
    const ext = {
      a: 'P',
      b: 'Keyed',
      c: 'TBW102',
      d: QUEUES,
      e: (number % KEYS) % QUEUES,
      f: 0,
      g: 0,
      h: 0,
      i: '',
    }
    const body = Buffer.from(`keyed ${number}`)
    const beganMs = performance.now()
    const { code } = await client.request({ code: RequestCode.SEND_MESSAGE_V2, ext, body }, 60_000)
    if (code !== 0) throw new Error(`code ${code}`)
    onLine(`ack keyed ${number} ${Date.now()} ${Math.round(performance.now() - beganMs)}`)
  }
  const step = async (): Promise<true | undefined> => {
    await send().catch((error: Error) =>
      onLine(`fail keyed ${number} ${Date.now()} ${error.message}`),
    )
    number += 1
    return isStopped || undefined
  }
  const done = eventually(step, {
    what: 'the end of the load',
    limitMs: Number.POSITIVE_INFINITY,
    pauseMs: 10,
  })
  return async () => {
    isStopped = true
    await done
    await Promise.all([...clients.values()].map((client) => client.close()))
  }
}
