/**
 * TCP in memory, for clients, forwarded requests and name servers. The loader gives it to the
 * shipped code in place of `node:net` and `socket-reader.ts`. Bytes arrive in order, late and in
 * arbitrary pieces; between hosts that are cut off they wait.
 */
import { EventEmitter } from 'node:events'
import { randomBetween } from '@ringledger/base'
import type { ByteTaker, DialTarget } from '../../../packages/network/src/socket-reader.ts'
import type { EventLoop, Host, Thread } from './event-loop.ts'

export { BlockList, isIP, isIPv4, isIPv6 } from 'node:net'

const RETRANSMIT_MS = 100
/** In place of bytes: the other end has closed, or reset, the connection. */
const END = Buffer.alloc(0)
const RESET = Buffer.alloc(0)

let wires: Wires

/** All sockets of a run. */
export class Wires {
  readonly loop: EventLoop
  readonly servers: Set<Server> = new Set()
  readonly sockets: Set<Socket> = new Set()
  /** By address: the hosts among which a load balancer distributes new connections now. */
  readonly balancers: Map<string, () => readonly Host[]> = new Map()
  lastPort = 40_000
  /** Whether the loss of a site separates two hosts. */
  isPartitioned: (from: Host, to: Host) => boolean = () => false
  readonly #isBlocked: (from: Host, to: Host) => boolean

  constructor(loop: EventLoop, isBlocked: (from: Host, to: Host) => boolean) {
    this.loop = loop
    this.#isBlocked = isBlocked
    wires = this
  }

  passes(from: Host, to: Host): boolean {
    if (this.isPartitioned(from, to)) return false
    return !from.isCutOff && !to.isCutOff && !this.#isBlocked(from, to)
  }

  latencyMs(): number {
    const dice = this.loop.random()
    return dice < 0.5 ? 0 : dice < 0.98 ? 5 : 40
  }

  /** The process on `host` has ended. The other ends learn that after `noticeMs`. */
  closeAll(host: Host, noticeMs: number): void {
    for (const server of this.servers) if (server.thread.host === host) this.servers.delete(server)
    for (const socket of this.sockets) if (socket.thread.host === host) socket.abort(noticeMs)
  }
}

class Server extends EventEmitter {
  readonly thread: Thread = wires.loop.current
  readonly accept: (socket: Socket) => void
  port = 0

  constructor(accept: (socket: Socket) => void) {
    super()
    this.accept = accept
  }

  listen({ port }: { port: number }, onListening: () => void): void {
    this.port = port
    wires.servers.add(this)
    wires.loop.plan(this.thread, 0, onListening)
  }

  address(): { port: number } {
    return { port: this.port }
  }

  close(onClosed: () => void = () => {}): void {
    wires.servers.delete(this)
    wires.loop.plan(this.thread, 0, onClosed)
  }
}

export class Socket extends EventEmitter {
  readonly thread: Thread
  writableEnded = false
  readableEnded = false
  destroyed = false
  bytesRead = 0
  remoteAddress = ''
  remotePort = 0
  taker: ByteTaker | undefined
  #peer: Socket | undefined
  /** Sent to this socket and not yet read; the first `#arrived` of them are here. */
  readonly #incoming: Buffer[] = []
  #arrived = 0
  /** Written before the connection was open. */
  readonly #early: Buffer[] = []
  #isPaused = false
  /** Written to this socket since `stopReading`; undefined while it reads. */
  #unreadBytes: number | undefined
  /** Of a splice towards this socket, if this one did not read when that began. */
  #source: Socket | undefined

  constructor(thread: Thread) {
    super()
    this.thread = thread
    wires.sockets.add(this)
  }

  dial({ host, port }: DialTarget, onOpen: () => void): void {
    const { loop, servers } = wires
    if (this.destroyed) return
    const backends = wires.balancers.get(host)?.()
    const found = [...servers].filter(({ port: own, thread }) => {
      return own === port && (backends?.includes(thread.host) ?? thread.host.address === host)
    })
    const server = found[randomBetween(loop.random, 0, found.length)]
    if (server === undefined) {
      this.destroy(Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' }))
    } else if (!wires.passes(this.thread.host, server.thread.host)) {
      loop.plan(this.thread, RETRANSMIT_MS, () => this.dial({ host, port }, onOpen))
    } else {
      const accepted = new Socket(server.thread)
      accepted.remoteAddress = this.thread.host.address
      accepted.remotePort = 40_000 + (++wires.lastPort % 20_000)
      accepted.#peer = this
      this.#peer = accepted
      loop.plan(server.thread, 0, () => {
        if (servers.has(server)) server.accept(accepted)
        else accepted.destroy()
      })
      for (const chunk of this.#early.splice(0)) this.write(chunk)
      onOpen()
    }
  }

  write(bytes: Uint8Array): void {
    const { random } = wires.loop
    const copy = Buffer.from(bytes)
    if (this.writableEnded) return
    if (this.#peer === undefined) return void this.#early.push(copy)
    if (this.#peer.#unreadBytes !== undefined) this.#peer.#unreadBytes += copy.length
    const cut = random() < 0.05 ? randomBetween(random, 0, copy.length) : 0
    if (cut > 0) this.#send(copy.subarray(0, cut), wires.latencyMs())
    this.#send(copy.subarray(cut), wires.latencyMs())
  }

  /** As if the kernel's buffers were full: what the other end writes stays in its memory. */
  stopReading(): this {
    this.#unreadBytes = 0
    this.pause()
    return this
  }

  readAgain(): void {
    const peer = this.#peer
    this.#unreadBytes = undefined
    this.#source?.readAgain()
    this.resume()
    if (peer !== undefined) wires.loop.plan(peer.thread, 0, () => peer.emit('drain'))
  }

  /** Where the bytes for this socket wait: a splice passes the backpressure on. */
  get backlog(): { host: Host | undefined; unreadBytes: number } {
    return this.#source?.backlog ?? { host: this.#peer?.thread.host, unreadBytes: this.unreadBytes }
  }

  /** What the other end holds for this one. */
  get unreadBytes(): number {
    return this.#peer?.destroyed === false ? (this.#unreadBytes ?? 0) : 0
  }

  get writableLength(): number {
    return this.#peer?.unreadBytes ?? 0
  }

  get writableNeedDrain(): boolean {
    return this.writableLength > 0
  }

  setNoDelay(): void {}

  /** No run is long enough for the idle limit of a connection. */
  setTimeout(): void {}

  /** Reading begins here: until then the bytes wait. */
  readInto(taker: ByteTaker): void {
    this.taker = taker
    if (this.#arrived > 0) this.resume()
  }

  pipe(target: Socket): Socket {
    this.#isPaused = false
    this.readInto(takerOf((chunk) => target.write(chunk)))
    const reader = target.#peer
    if (reader !== undefined && reader.#unreadBytes !== undefined) {
      reader.#source = this.stopReading()
    }
    return target
  }

  end(): void {
    if (!this.writableEnded) this.#send(END, wires.latencyMs())
    this.writableEnded = true
  }

  resetAndDestroy(): void {
    this.#send(RESET, wires.latencyMs())
    this.destroy()
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): this {
    this.#isPaused = false
    wires.loop.plan(this.thread, 0, () => this.#read())
    return this
  }

  destroy(error?: Error): void {
    if (this.destroyed) return
    this.abort(wires.latencyMs())
    wires.loop.plan(this.thread, 0, () => {
      if (error !== undefined) this.emit('error', error)
      this.emit('close')
    })
  }

  abort(noticeMs: number): void {
    const peer = this.#peer
    // A blocked write fails, even if its socket is not being read.
    if (peer !== undefined && this.#unreadBytes !== undefined) {
      wires.loop.plan(peer.thread, noticeMs, () => peer.destroy(new Error('write ECONNRESET')))
    }
    this.#send(END, noticeMs)
    this.destroyed = true
    wires.sockets.delete(this)
  }

  #send(chunk: Buffer, delayMs: number): void {
    const peer = this.#peer
    if (peer === undefined || peer.destroyed || this.destroyed) return
    peer.#incoming.push(chunk)
    const arrive = (): void => {
      if (peer.destroyed) return
      if (wires.passes(this.thread.host, peer.thread.host)) {
        peer.#arrived++
        peer.#read()
      } else wires.loop.plan(peer.thread, RETRANSMIT_MS, arrive)
    }
    wires.loop.plan(peer.thread, delayMs, arrive)
  }

  #read(): void {
    while (this.#arrived > 0 && this.taker !== undefined && !this.#isPaused && !this.destroyed) {
      const chunk = this.#incoming.shift() as Buffer
      this.#arrived--
      this.bytesRead += chunk.length
      if (chunk === RESET) this.destroy(new Error('read ECONNRESET'))
      else if (chunk === END) {
        this.readableEnded = true
        this.emit('end')
        this.destroy()
      } else if (this.taker.feed(chunk) === false) this.#isPaused = true
    }
  }
}

function takerOf(take: (chunk: Buffer) => void): ByteTaker {
  const feed = (chunk: Buffer): boolean => {
    take(chunk)
    return true
  }
  return { feed } as ByteTaker
}

export function createServer(_options: object, accept: (socket: Socket) => void): Server {
  return new Server(accept)
}

export function connect(target: DialTarget): Socket {
  const taker = takerOf((chunk) => socket.emit('data', chunk))
  const socket = dialSocket(taker, target, () => socket.emit('connect'))
  return socket
}

export function readByEvents(socket: Socket, taker: ByteTaker): void {
  socket.readInto(taker)
}

export function readAccepted(socket: Socket, taker: ByteTaker): Socket {
  socket.readInto(taker)
  return socket
}

export function dialSocket(taker: ByteTaker, target: DialTarget, onOpen: () => void): Socket {
  const socket = new Socket(wires.loop.current)
  socket.taker = taker
  wires.loop.plan(socket.thread, 5, () => socket.dial(target, onOpen))
  return socket
}
