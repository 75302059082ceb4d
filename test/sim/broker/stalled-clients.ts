/**
 * Clients that stop reading, or stop within a large request, on brokers with a tiny memory budget.
 * Owns the bounds of docs/operate/memory.md. The other clients of the run must get all their
 * messages while these stay connected.
 */

import { encodeCommand, RequestCode, signed } from '@ringledger/protocol'
import { framed } from '../../../packages/grpc/src/rocketmq/schema.ts'
import { Share } from '../../../packages/network/src/index.ts'
import { pullRequest } from '../../harness/pull-request.ts'
import { SimClient } from '../clients/client.ts'
import { GrpcChannel } from '../clients/grpc-channel.ts'
import { headersOf } from '../clients/grpc-client.ts'
import { ensure } from '../failure.ts'
import { awaitNoProblem, type Environment } from './environment.ts'
import { PASSING } from './history.ts'
import { RING_RESERVE } from './limits.ts'
import type { SimNode } from './node.ts'
import { createGroup, createTopic, plainSend } from './operator.ts'
import { ADMIN, pick, type Scenario } from './settings.ts'
import { connect, type Socket } from './sockets.ts'

const KIB = 1024
const BUDGET_BYTES = 256 * KIB
const SHARE_BYTES = (BUDGET_BYTES * 3) / 8
const BATCH_BYTES = 32 * KIB
const GUARANTEED_BYTES = 16 * KIB
const HEADER_BYTES = KIB
const LARGE_REQUEST_BYTES = 70 * KIB
const TOPIC = `${PASSING}Unread`
const GROUPS = [0, 1, 2].map((at) => `${TOPIC}Group${at}`)
const MESSAGES = 32
const PULLS = 24
const RECEIVES = 3
const CLIENTS = 9
const CHECK_MS = 50

export function withTinyBudget(scenario: Scenario): Scenario {
  const { broker, limits } = scenario
  const tiny = {
    clientMemorySizeBytes: BUDGET_BYTES,
    maxTransferBytesOnMessageInMemory: BATCH_BYTES,
  }
  // The large requests must fit into the ring.
  const ring = { [RING_RESERVE]: 512 * KIB }
  return { ...scenario, broker: { ...broker, ...tiny }, limits: { ...limits, ...ring } }
}

interface Stalled {
  readonly socket: Socket
  /** "16 KiB of messages for each connection, and for each forwarded receive that is waiting." */
  readonly extraBytes: number
}

export class StalledClients {
  readonly #world: Environment
  readonly #nodes: readonly SimNode[]
  readonly #client: SimClient
  readonly #stalled = new Set<Stalled>()
  #isStopped = false

  constructor(world: Environment, nodes: readonly SimNode[]) {
    this.#world = world
    this.#nodes = nodes
    this.#client = new SimClient(world, 'stalled')
    if (world.scenario.hasUsers) this.#client.credentials = ADMIN
  }

  /** Before the faults begin. */
  async start(): Promise<void> {
    const client = this.#client
    await client.insist(createTopic(TOPIC))
    for (const group of GROUPS) await client.insist(createGroup(group))
    const body = 'x'.repeat(3_500)
    for (let count = 0; count < MESSAGES; count++) {
      await client.insist(plainSend(TOPIC, body))
    }
    for (let count = 0; count < CLIENTS; count++) client.run(() => this.#stallRepeatedly())
    client.run(async () => {
      for (; !this.#isStopped; await this.#world.loop.pass(CHECK_MS)) this.#check()
    })
  }

  /** Some read at last, and the others disconnect. Every budget must then return to zero. */
  async stop(): Promise<void> {
    const { loop, random } = this.#world
    this.#isStopped = true
    for (const { socket } of this.#stalled) {
      if (socket.backlog.unreadBytes > 0 && random() < 0.5) socket.readAgain()
      else socket.destroy()
    }
    await awaitNoProblem(loop, () => this.#leak())
    for (const { socket } of this.#stalled) socket.destroy()
    // Their open pops would keep the log from expiring.
    for (const groupName of GROUPS) {
      const ext = { groupName, cleanOffset: true, force: true }
      await this.#client.insist({ code: RequestCode.DELETE_SUBSCRIPTIONGROUP, ext })
    }
    await this.#client.insist({ code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic: TOPIC } })
  }

  /** The last connection is opened after the faults, and stays. */
  async #stallRepeatedly(): Promise<void> {
    const { random } = this.#world
    await this.#client.pause(500)
    while (!this.#isStopped) {
      const open = pick(random, [this.#pull, this.#pull, this.#receive, this.#sendPart])
      const stalled = open.call(this, pick(random, this.#nodes))
      this.#stalled.add(stalled)
      if (this.#world.phase !== 'trouble') return
      await this.#client.pause(2_000)
      if (random() < 0.5) stalled.socket.readAgain()
      await this.#client.pause(200)
      stalled.socket.destroy()
      this.#stalled.delete(stalled)
    }
  }

  #pull(node: SimNode): Stalled {
    const socket = dial(node).stopReading()
    const queueOffset = node.store?.queues.find(TOPIC, 0)?.maxOffset ?? MESSAGES
    const place = { group: GROUPS[0], topic: TOPIC, queueId: 0, maxMessages: 32 }
    const pull = pullRequest({ ...place, queueOffset: Math.max(0, queueOffset - 10) })
    const frame = encodeCommand({ ...signed(pull, this.#client.credentials), opaque: 1 })
    socket.write(Buffer.concat(Array.from({ length: PULLS }, () => frame)))
    return { socket, extraBytes: GUARANTEED_BYTES + PULLS * HEADER_BYTES }
  }

  /** The responses wait in the socket, or behind HTTP/2's flow control. */
  #receive(node: SimNode): Stalled {
    const { random } = this.#world
    const hasWindow = random() < 0.5
    const channel = new GrpcChannel(`${node.host.address}:10911`, hasWindow ? undefined : 100)
    if (hasWindow) channel.socket.stopReading()
    const request = framed('ReceiveMessageRequest', {
      group: { name: pick(random, GROUPS) },
      messageQueue: { topic: { name: TOPIC } },
      ...{ batchSize: 32, invisibleDuration: 600_000, longPollingTimeout: 3_000 },
    })
    const listener = { onMessage: () => {}, onEnd: () => {} }
    for (let count = 0; count < RECEIVES; count++) {
      channel.open(headersOf('ReceiveMessage', this.#client), request, false, listener)
    }
    const extraBytes = RECEIVES * (GUARANTEED_BYTES + HEADER_BYTES)
    return { socket: channel.socket, extraBytes }
  }

  #sendPart(node: SimNode): Stalled {
    const { loop, random } = this.#world
    const socket = dial(node)
    const body = Buffer.alloc(LARGE_REQUEST_BYTES - HEADER_BYTES)
    const frame = encodeCommand({ code: RequestCode.GET_BROKER_CONFIG, opaque: 1, body })
    socket.write(frame.subarray(0, -KIB))
    if (random() < 0.5) loop.plan(loop.current, 1_000, () => socket.write(frame.subarray(-KIB)))
    return { socket, extraBytes: 0 }
  }

  #check(): void {
    for (const node of this.#nodes) {
      // Measured at the sockets, so it does not depend on the broker's own count.
      let unreadBytes = 0
      let mostBytes = SHARE_BYTES + BATCH_BYTES
      for (const { socket, extraBytes } of this.#stalled) {
        const { backlog } = socket
        if (backlog.host !== node.host) continue
        unreadBytes += backlog.unreadBytes
        mostBytes += extraBytes
      }
      ensure(
        unreadBytes <= mostBytes,
        `${node.name} holds ${unreadBytes} bytes of unread responses`,
      )
      const budget = budgetOf(node)
      if (budget === undefined) continue
      const countedBytes = budget.usedBytes(Share.RESPONSES)
      ensure(
        countedBytes >= unreadBytes,
        `${node.name} counts ${countedBytes} of ${unreadBytes} bytes`,
      )
      const requestBytes = budget.usedBytes(Share.REQUESTS)
      // docs/design/client-memory.md: "A share can be exceeded by one request or response, by small
      // requests that are being forwarded"
      const fits = requestBytes >= 0 && requestBytes <= 2 * SHARE_BYTES + LARGE_REQUEST_BYTES
      ensure(fits, `${node.name} holds ${requestBytes} bytes of requests`)
      if (countedBytes > SHARE_BYTES / 2) this.#world.count('memoryShortages')
    }
  }

  #leak(): string | undefined {
    for (const node of this.#nodes) {
      const usedBytes = Object.values(Share).map((share) => budgetOf(node)?.usedBytes(share) ?? 0)
      if (usedBytes.some(Boolean)) return `${node.name} still counts ${usedBytes} bytes for clients`
    }
    return undefined
  }
}

function budgetOf({ process }: SimNode) {
  return process?.broker?.agent.context.memory.budget
}

function dial({ host }: SimNode): Socket {
  return connect({ host: host.address, port: 10_911 }).on('error', () => {})
}
