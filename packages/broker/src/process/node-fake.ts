/**
 * Complete brokers for tests: real threads, sockets and files in this process, and clients for
 * them. The replicas of a broker group differ only in their ports and directory.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { assert, LedgerError } from '@ringledger/base'
import { probePort, RemotingClient } from '@ringledger/network'
import {
  decodeMessage,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  type StoredMessage,
} from '@ringledger/protocol'
import type { NodeSettings, PeerAddress } from '@ringledger/settings'
import { testSettings } from '../settings/settings-fake.ts'
import { vipPortOf } from '../shared/addresses/vip-port.ts'
import { type RunningBroker, startBroker } from './start-broker.ts'

const HOST = '127.0.0.1'
/** Below the ports that Linux uses for outgoing connections. */
const LOWEST_PORT = 20_000
/** Test files that run at the same time have ports of their own. */
const PORTS = 3_000
const FIRST_PORT: number = LOWEST_PORT + (Number(process.env.NODE_TEST_WORKER_ID ?? 0) % 4) * PORTS
/** Keeps each VIP channel port, 2 below the client port, free. */
const PORT_STEP = 3
const MIB = 1024 * 1024
/** Only a test that has failed waits so long. */
export const REQUEST_TIMEOUT_MS = 120_000
const NO_MESSAGE_CODES: readonly number[] = [
  ResponseCode.PULL_NOT_FOUND,
  ResponseCode.PULL_OFFSET_MOVED,
  ResponseCode.PULL_RETRY_IMMEDIATELY,
]

export interface TestNode {
  readonly settings: NodeSettings
  readonly broker: RunningBroker
}

export class TestNodes {
  readonly nodes: TestNode[] = []
  /** What the replicas have logged. */
  readonly lines: string[] = []
  readonly #directory = mkdtempSync(join(tmpdir(), 'broker-nodes-'))
  readonly #clients: RemotingClient[] = []
  /** Called at each line that a replica logs. */
  readonly #watchers: (() => void)[] = []

  /**
   * Starts a broker group of `count` replicas and waits until it accepts writes. With `beforeNext`
   * they start sequentially: it receives the settings of the last one started.
   */
  async start(
    count: number,
    override: Partial<NodeSettings>,
    beforeNext?: (settings: NodeSettings) => Promise<void>,
  ): Promise<void> {
    const peers: PeerAddress[] = []
    for (let at = 0; at < count; at++) {
      peers.push({ id: `n${at}`, host: HOST, port: await freePort() })
    }
    // None is ready before all run, because a replica's first start waits for the others.
    const starts: Promise<TestNode>[] = []
    for (const { id } of peers) {
      const settings = {
        ...nodeSettings(this.#directory, id, peers, await freeClientPort()),
        ...override,
      }
      starts.push(this.#startOne(id, settings))
      if (id !== peers.at(-1)?.id) await beforeNext?.(settings)
    }
    this.nodes.push(...(await Promise.all(starts)))
    await Promise.all(this.nodes.map(({ broker }) => broker.whenServing))
    // A new leader creates its system topics first, so they exist once this one does.
    const client = await this.client(await this.leader())
    await client.createTopic('started')
  }

  /** Starts one more replica, which waits to be added to the broker group. */
  async startJoining(override: Partial<NodeSettings> = {}): Promise<TestNode> {
    const peers = this.nodes.map(({ settings }) => {
      return settings.peers.find((peer) => peer.id === settings.dLegerSelfId)!
    })
    const id = `n${peers.length}`
    const own = { id, host: HOST, port: await freePort() }
    const known = nodeSettings(this.#directory, id, [...peers, own], await freeClientPort())
    const node = await this.#startOne(id, { ...known, joinsGroup: true, ...override })
    this.nodes.push(node)
    return node
  }

  /** Starts a stopped replica again, on whatever its store directory holds now. */
  async restart({ settings }: TestNode): Promise<TestNode> {
    const node = await this.#startOne(settings.dLegerSelfId, settings)
    this.nodes.push(node)
    return node
  }

  /** Resolves at the next line that a replica logs. */
  nextLine(): Promise<void> {
    return new Promise((resolve) => this.#watchers.push(resolve))
  }

  async #startOne(id: string, settings: NodeSettings): Promise<TestNode> {
    const log = (level: string, line: string): void => {
      this.lines.push(`${id} ${level} ${line}`)
      for (const look of this.#watchers.splice(0)) look()
    }
    const broker = await startBroker(settings, log, undefined, undefined, undefined, log)
    return { settings, broker }
  }

  /** Waits until a replica accepts writes; with `id`, until that replica does. */
  async leader(id?: string): Promise<TestNode> {
    for (;;) {
      const leader = this.nodes.find(({ broker }) => broker.status().serving)
      const isRight = id === undefined || leader?.settings.dLegerSelfId === id
      if (leader !== undefined && isRight) return leader
      await this.nextLine()
    }
  }

  async client(node: TestNode, port: number = node.settings.listenPort): Promise<TestClient> {
    const client = new RemotingClient({})
    await client.connect(`${HOST}:${port}`)
    this.#clients.push(client)
    return new TestClient(client)
  }

  async stop(node: TestNode): Promise<void> {
    this.nodes.splice(this.nodes.indexOf(node), 1)
    await node.broker.close()
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()))
    await Promise.all(this.nodes.map(({ broker }) => broker.close()))
    rmSync(this.#directory, { recursive: true, force: true })
  }
}

export interface Stored {
  readonly queueId: number
  readonly queueOffset: number
}

export class TestClient {
  readonly remoting: RemotingClient

  constructor(remoting: RemotingClient) {
    this.remoting = remoting
  }

  async createTopic(topic: string): Promise<void> {
    const ext = {
      topic,
      defaultTopic: 'TBW102',
      readQueueNums: '4',
      writeQueueNums: '4',
      perm: '6',
      topicFilterType: 'SINGLE_TAG',
      topicSysFlag: '0',
      order: 'false',
    }
    const code = RequestCode.UPDATE_AND_CREATE_TOPIC
    const response = await this.remoting.request({ code, ext }, REQUEST_TIMEOUT_MS)
    assert(response.code === ResponseCode.SUCCESS, `topic: ${response.code} ${response.remark}`)
  }

  send(topic: string, queueId: number, body: string | Buffer): Promise<RemotingCommand> {
    const ext = {
      a: 'producers',
      b: topic,
      c: 'TBW102',
      d: '4',
      e: String(queueId),
      f: '0',
      g: String(Date.now()),
      h: '0',
      i: '',
      j: '0',
      k: 'false',
      m: 'false',
    }
    const code = RequestCode.SEND_MESSAGE_V2
    return this.remoting.request({ code, ext, body: Buffer.from(body) }, REQUEST_TIMEOUT_MS)
  }

  /** @throws LedgerError BUSY with the remark when the message was not stored. */
  async store(topic: string, queueId: number, body: string | Buffer): Promise<Stored> {
    const response = await this.send(topic, queueId, body)
    if (response.code !== ResponseCode.SUCCESS) {
      throw new LedgerError('BUSY', `${response.code} ${response.remark}`)
    }
    return { queueId: Number(response.ext.queueId), queueOffset: Number(response.ext.queueOffset) }
  }

  /** The message at that offset, once it is there. */
  async message(topic: string, queueId: number, offset: number): Promise<StoredMessage> {
    for (;;) {
      const [message] = await this.pull(topic, queueId, offset, 5_000)
      if (message !== undefined) return message
    }
  }

  /** One pull; waits up to `suspendMs` for a first message. */
  async pull(
    topic: string,
    queueId: number,
    offset: number,
    suspendMs = 0,
  ): Promise<StoredMessage[]> {
    const suspend = suspendMs > 0 ? 2 : 0
    const ext = {
      consumerGroup: 'readers',
      topic,
      queueId: String(queueId),
      queueOffset: String(offset),
      maxMsgNums: '32',
      sysFlag: String(4 | suspend),
      commitOffset: '0',
      suspendTimeoutMillis: String(suspendMs),
      subscription: '*',
      subVersion: '0',
      expressionType: 'TAG',
    }
    const code = RequestCode.PULL_MESSAGE
    const response = await this.remoting.request({ code, ext }, REQUEST_TIMEOUT_MS)
    if (NO_MESSAGE_CODES.includes(response.code)) return []
    assert(response.code === ResponseCode.SUCCESS, `pull: ${response.code} ${response.remark}`)
    const messages: StoredMessage[] = []
    for (let at = 0; at < response.body.length; at += response.body.readInt32BE(at)) {
      messages.push(decodeMessage(response.body, at))
    }
    return messages
  }

  /** The bodies of a queue from its start on: an entry's index is its queue offset. */
  async readQueue(topic: string, queueId: number, count: number): Promise<string[]> {
    const bodies: string[] = []
    while (bodies.length < count) {
      for (const message of await this.pull(topic, queueId, bodies.length, 5_000)) {
        assert(message.queueOffset === bodies.length, 'a queue has no gap')
        bodies.push(message.body.toString())
      }
    }
    return bodies
  }
}

let portsTaken = Math.floor((Math.random() * PORTS) / PORT_STEP)

/** Never the same port twice in a process: one that is not used yet looks free. */
async function freePort(): Promise<number> {
  for (let attempt = 0; attempt < 100; attempt++) {
    const port = FIRST_PORT + ((++portsTaken * PORT_STEP) % PORTS)
    try {
      return await probePort({ host: HOST, port })
    } catch {
      // The port is in use.
    }
  }
  throw new Error('no free port found')
}

/** Also checks the VIP channel port. */
async function freeClientPort(): Promise<number> {
  for (;;) {
    const port = await freePort()
    try {
      await probePort({ host: HOST, port: vipPortOf({ listenPort: port }) })
      return port
    } catch {
      // The second one is in use.
    }
  }
}

function nodeSettings(
  directory: string,
  id: string,
  peers: readonly PeerAddress[],
  listenPort: number,
): NodeSettings {
  const storePathRootDir = join(directory, id)
  return {
    ...testSettings({ brokerName: 'Tested', listenPort, storePathRootDir }),
    storePathDLedgerCommitLog: join(storePathRootDir, `dledger-${id}`, 'data'),
    storePathCommitLog: join(storePathRootDir, 'commitlog'),
    bindAddress: HOST,
    dLegerGroup: 'Tested',
    dLegerSelfId: id,
    peers,
    // A single test replica cannot be left over from a larger broker group. Several wait for all,
    // because one that misses the bootstrap has no vote until it is admitted.
    foundingWaitMs: peers.length === 1 ? 0 : -1,
    // On a busy host a thread may stall for long, and no test expects a failover from that.
    electionTimeoutMs: 4_000,
    heartbeatIntervalMs: 100,
    mappedFileSizeCommitLog: 64 * MIB,
    mappedFileSizeConsumeQueue: 20 * 30_000,
    maxHashSlotNum: 10_000,
    maxIndexNum: 40_000,
    scrubBytesPerSecond: 0,
  }
}
