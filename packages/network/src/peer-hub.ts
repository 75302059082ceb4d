/**
 * The connections between the replicas of a Raft group: one per pair, opened by the replica with
 * the greater id. If that replica does not connect, because it is unaware of the other, the other
 * one dials instead. Invariants:
 * - At most one link per peer is up. A newer link replaces the older one, unless that is alive and
 *   belongs to another process: two replicas with one id could vote twice in a term.
 * - Where the secret is required, no handler learns of a peer that has not proven it, except
 *   `onUnprovenIdentity`.
 * - The loss of a link is reported in the same event loop turn.
 * - Each peer's send queue is bounded.
 *
 * Messages arrive in order while a link is up. Those in flight when it goes down may be lost.
 */
import { randomUUID } from 'node:crypto'
import { createServer, type Server, type Socket } from 'node:net'
import {
  type LogRateLimiter,
  logEvent,
  minOf,
  NO_IDENTITY,
  type Random,
  type ReplicaIdentity,
  releaseText,
  shellWord,
} from '@ringledger/base'
import { listenOn } from './listen.ts'
import { connectionLogLimiter, type NetworkLog, silentLog } from './log.ts'
import type { PeerPiece } from './peer-batch.ts'
import type { PeerMessage } from './peer-codec.ts'
import { type DialerOptions, type PeerAddress, PeerDialer } from './peer-dialer.ts'
import { PeerGate } from './peer-gate.ts'
import {
  asHello,
  FEATURE_FIELDS,
  type Hello,
  helloMismatch,
  PEER_PROTOCOL_VERSION,
  witnessMismatch,
} from './peer-hello.ts'
import { PeerLink, type PeerLinkOwner } from './peer-link.ts'
import { type PeerSecrets, type ProofExchange, rejectionOf } from './peer-proof.ts'
import { readAccepted } from './socket-reader.ts'
import { PeerTls } from './tls/peer-tls.ts'
import type { PeerTlsSettings } from './tls/settings.ts'
import { Turn } from './turn.ts'

export interface PeerHubHandlers<Message extends PeerMessage> {
  /**
   * The payload is contiguous in `payload`, from `start` to `end`, and valid only during the call.
   */
  onMessage(from: string, message: Message, payload: Buffer, start: number, end: number): void
  onConnected(id: string, identity: ReplicaIdentity): void
  /** Application data sent to each admitted peer: up to 512 ASCII characters. */
  greeting?(): string | undefined
  /** Called before `onConnected`; undefined: the peer has sent none. */
  onGreeting?(id: string, greeting: string | undefined): void
  /** The store identity to send to peers. Absent if the replica has none yet. */
  identity?(): ReplicaIdentity
  /** Why a peer with this identity must be rejected; undefined if it may connect. */
  checkIdentity?(id: string, identity: ReplicaIdentity): string | undefined
  /** A peer was rejected at the proof. Only its claims count, which have proofs of their own. */
  onUnprovenIdentity?(identity: ReplicaIdentity): void
  /** With `awaitsProofs`: all peers have proven the secret, so later starts must require it. */
  onSecretRequired?(): void
  /** Messages in flight, in either direction, may be lost. */
  onDisconnected(id: string): void
  /**
   * The kernel has accepted pieces that were held, so {@link PeerHub.unflushedPosition} may have
   * increased.
   */
  onFlushed?(id: string): void
  /** Bytes have arrived that leave a frame incomplete, of which there are now `arrivedBytes`. */
  onReceiving?(id: string, arrivedBytes: number): void
}

export interface PeerHubOptions {
  readonly selfId: string
  readonly group: string
  readonly segmentBytes: number
  /** Must be the same on all nodes, like `segmentBytes`. */
  readonly maxEntryBytes: number
  /** See `Hello`. Without it, `maxEntryBytes` must be equal on all replicas. */
  readonly entryCapacityBytes?: number
  /** The address at which this node listens for its peers. */
  readonly host: string
  readonly port: number
  /** The replicas of the Raft group, optionally including this one. */
  readonly peers: readonly PeerAddress[]
  /** This replica is waiting to be added to a running Raft group, and accepts its membership. */
  readonly joins?: boolean
  /** Replicas of another program are rejected. */
  readonly program?: 'broker' | 'library'
  readonly turn?: Turn
  readonly log?: NetworkLog
  /** The limit of each peer's send queue. Above it, `send` rejects messages. */
  readonly maxQueuedBytes?: number
  /**
   * A link without any bytes for this time is closed. Each node sends something in every quarter of
   * it.
   */
  readonly silenceMs?: number
  readonly minBackoffMs?: number
  readonly maxBackoffMs?: number
  readonly refusedBackoffMs?: number
  readonly connectTimeoutMs?: number
  readonly random?: Random
  /** Absent: clear text. */
  readonly tls?: PeerTlsSettings | undefined
  /** Absent: no proof is given or asked for. */
  readonly secrets?: PeerSecrets | undefined
  /** The secret is required only once all peers have proven it, as in a rolling upgrade. */
  readonly awaitsProofs?: boolean
}

const DEFAULT_MAX_QUEUED_BYTES = 64 * 1024 * 1024
const DEFAULT_SILENCE_MS = 4000
const TICKS_PER_SILENCE = 4
/** A node that lives is silent for at most this long, with some time to spare. */
const ALIVE_TICKS = 1
/** Between two attempts to connect to a node that should do it itself; it is far quicker. */
const HELP_PAUSE_MS = 1000
const MAX_STRANGERS = 16
const MAX_REMEMBERED_REASONS = 100
const NO_IDS: readonly string[] = []
const NO_PIECES: readonly PeerPiece[] = []

export class PeerHub<Message extends PeerMessage = PeerMessage> implements PeerLinkOwner {
  readonly turn: Turn
  readonly selfId: string
  readonly maxQueuedBytes: number

  readonly #options: PeerHubOptions
  readonly #handlers: PeerHubHandlers<Message>
  readonly #log: NetworkLog
  /** Limits the log lines that anyone who reaches the port can cause. */
  readonly #strangerLines: LogRateLimiter
  readonly #server: Server
  readonly #peers = new Map<string, PeerAddress>()
  readonly #dialers = new Map<string, PeerDialer>()
  /** Links that are up, by peer id. */
  readonly #links = new Map<string, PeerLink>()
  /** Links on which both HELLOs are not yet checked. */
  readonly #greeting = new Set<PeerLink>()
  readonly #loggedReasons = new Set<string>()
  readonly #rejected = new WeakSet<PeerLink>()
  readonly #entryCapacities = new Map<string, number>()
  #witnessIds: readonly string[]
  readonly #tls: PeerTls | undefined
  readonly #gate: PeerGate | undefined
  readonly #run: string = randomUUID()
  readonly #release: string = releaseText()
  /**
   * Whether this replica uses the membership configuration in the log, or is waiting to be added.
   */
  #isListed: boolean
  /** This replica's address once it is added; empty if it is not waiting to be added. */
  #joinsAt = ''
  #ticker: NodeJS.Timeout | undefined
  #lastTickMs = 0
  #port = 0
  #closed = false

  constructor(options: PeerHubOptions, handlers: PeerHubHandlers<Message>) {
    this.#options = options
    this.#handlers = handlers
    this.turn = options.turn ?? new Turn()
    this.selfId = options.selfId
    this.maxQueuedBytes = options.maxQueuedBytes ?? DEFAULT_MAX_QUEUED_BYTES
    this.#log = options.log ?? silentLog
    this.#strangerLines = connectionLogLimiter(this.#log)
    const { tls, secrets, awaitsProofs = false } = options
    this.#gate = secrets && new PeerGate(secrets, awaitsProofs, this.#log)
    this.#tls = tls && tls.mode !== 'disabled' ? new PeerTls(tls, this.#log) : undefined
    this.#isListed = options.joins === true
    this.#witnessIds = witnessIdsOf(options.peers)
    for (const peer of options.peers) {
      if (peer.id !== options.selfId) this.#peers.set(peer.id, peer)
      else if (options.joins === true) this.#joinsAt = addressOf(peer)
    }
    this.#server = createServer({ pauseOnConnect: true, noDelay: true }, (socket) =>
      this.#accept(socket),
    )
  }

  /** The bound port; 0 until `listen` has resolved. */
  get port(): number {
    return this.#port
  }

  /** Whether this replica has a secret, but admits peers without one. */
  get admitsWithoutSecret(): boolean {
    return this.#gate?.isRequired === false
  }

  /** The peers that cannot be connected because of the secret. The same array until it changes. */
  get secretMismatchIds(): readonly string[] {
    return this.#gate?.rejectedIds ?? NO_IDS
  }

  /**
   * Resolves when peers can connect, and starts to connect to them. @throws LedgerError PORT_BUSY,
   * BAD_CONFIG
   */
  async listen(): Promise<void> {
    this.#requireSecretIfProven()
    this.#gate?.warnIfOpen()
    this.#port = await listenOn(this.#server, this.#options)
    this.#server.on('error', (error) =>
      logEvent(
        this.#log,
        `accepting a peer connection failed: ${error.message}`,
        'network.accept_failed',
        { port: this.#port },
      ),
    )
    this.#lastTickMs = performance.now()
    this.#ticker = setInterval(() => this.#tick(), this.#tickMs())
    for (const peer of this.#peers.values()) this.#startDialer(peer, this.selfId > peer.id)
  }

  /**
   * Applies a new membership configuration, and connects to new replicas. Links to removed replicas
   * stay open, so that they can be notified.
   */
  setPeers(peers: readonly PeerAddress[]): void {
    this.#isListed = true
    this.#joinsAt = ''
    this.#witnessIds = witnessIdsOf(peers)
    // A relocated store has no address for replicas that are missing from its settings.
    const wanted = new Map(peers.filter(({ port }) => port > 0).map((peer) => [peer.id, peer]))
    wanted.delete(this.selfId)
    for (const [id, { host, port }] of this.#peers) {
      const peer = wanted.get(id)
      if (peer?.host === host && peer.port === port) continue
      this.#peers.delete(id)
      this.#dialers.get(id)?.stop()
      this.#dialers.delete(id)
      this.#gate?.setRejected(id, false)
    }
    for (const [id, peer] of wanted) {
      if (this.#peers.has(id)) continue
      this.#peers.set(id, peer)
      if (this.#port !== 0 && !this.#closed) this.#startDialer(peer, true)
    }
    this.#requireSecretIfProven()
  }

  /** Closes all links and the port. No handler is called afterwards. */
  async close(): Promise<void> {
    this.#closed = true
    clearInterval(this.#ticker)
    this.#strangerLines.close()
    this.#tls?.acceptor.close()
    for (const dialer of this.#dialers.values()) dialer.stop()
    for (const link of [...this.#links.values(), ...this.#greeting])
      link.close('this replica is shutting down')
    await new Promise<void>((resolve) => this.#server.close(() => resolve()))
  }

  /**
   * Queues a message, followed by the bytes of `pieces`, which are not copied. They must not change
   * until {@link unflushedPosition} has passed them or the link is down. Returns false, and sends
   * nothing, if the peer is not connected or its queue is full. True does not mean that the message
   * will arrive.
   */
  send(to: string, message: Message, pieces: readonly PeerPiece[] = NO_PIECES): boolean {
    return this.#links.get(to)?.send(message, pieces) ?? false
  }

  /** The longest entry that the peers accept, as of their last handshakes. */
  entryCapacityBytes(): number {
    return minOf(this.#peers.keys().map((id) => this.#entryCapacities.get(id) ?? Infinity))
  }

  /** Undefined unless the peer is connected. */
  releaseOf(id: string): string | undefined {
    return this.#links.get(id)?.release
  }

  isConnected(id: string): boolean {
    return this.#links.get(id)?.up ?? false
  }

  /**
   * The lowest log position of pinned pieces for `id`, or for any peer if it is omitted, that the
   * kernel has not accepted yet; Infinity if there are none.
   */
  unflushedPosition(id?: string): number {
    if (id !== undefined) {
      return this.#links.get(id)?.unflushedPosition ?? Number.POSITIVE_INFINITY
    }
    let lowest = Number.POSITIVE_INFINITY
    for (const link of this.#links.values()) lowest = Math.min(lowest, link.unflushedPosition)
    return lowest
  }

  /** Bytes passed to `send` that the kernel has not accepted yet. */
  queuedBytes(id: string): number {
    return this.#links.get(id)?.queuedBytes ?? 0
  }

  /**
   * Closes the link, which releases its pieces at once. `onDisconnected` will be called, and then
   * the nodes connect again.
   */
  drop(id: string, reason: string): void {
    this.#links.get(id)?.close(reason)
  }

  onHandshake(link: PeerLink, frame: unknown): void {
    if (link.exchange !== undefined) {
      this.#onProofFrame(link, link.exchange, frame)
      return
    }
    const hello = asHello(frame)
    if (hello === undefined) link.close('its HELLO has missing or invalid fields')
    else if (hello.selfId === (link.provenId ?? hello.selfId)) this.#onHello(link, hello)
    else link.close(`it proved the secret as ${link.provenId}, but is ${hello.selfId}`)
  }

  #onProofFrame(link: PeerLink, exchange: ProofExchange, frame: unknown): void {
    const step = exchange.receive(frame, !this.admitsWithoutSecret)
    switch (step.kind) {
      case 'continues':
        link.sendHandshake(step.response)
        return
      case 'rejected':
        this.#rejectUnproven(link, step.reason, step.hello)
        return
      case 'skipped':
        link.exchange = undefined
        this.#onHello(link, step.hello)
        return
      case 'proven':
        link.exchange = undefined
        link.provenId = step.peerId
        if (step.response !== undefined) link.sendHandshake(step.response)
        else if (this.#isRedundant(link)) link.close('the peer has connected meanwhile')
        else link.sendHandshake(this.#helloWithGreeting(step.peerId))
        // Not only once the link is up, which a stranger with the same id could prevent.
        this.#gate?.setProven(step.peerId, true)
        this.#requireSecretIfProven()
    }
  }

  /** Both replicas have dialled, and the other one was first. */
  #isRedundant({ provenId }: PeerLink): boolean {
    return provenId !== undefined && this.#links.get(provenId)?.provenId === provenId
  }

  /**
   * The response repeats the peer's own values, so that a stranger learns nothing. A successor adds
   * its claim on the peer's group id, which must fence a site with an older release or secret.
   */
  #rejectUnproven(link: PeerLink, reason: string, hello: Hello | undefined): void {
    if (hello !== undefined && link.peerId === '') {
      const mirrored = { ...hello, selfId: hello.targetId, targetId: hello.selfId }
      const own = this.#handlers.identity?.()
      const claim = own?.supersedes?.find(({ groupId }) => groupId === hello.identity.groupId)
      const claims = claim &&
        own?.groupCommitted && { identity: { ...own, diskId: '', supersedes: [claim] } }
      link.sendHandshake({ ...rejectionOf(mirrored, reason), ...claims })
    }
    this.#reject(link, reason)
    if (hello !== undefined) this.#handlers.onUnprovenIdentity?.(hello.identity)
  }

  #reject(link: PeerLink, reason: string): void {
    this.#logOnce(link, reason, true)
    this.#rejected.add(link)
    link.closeAfterFlush(reason)
  }

  #requireSecretIfProven(): void {
    if (!this.#gate?.requireIfAllProven(this.#peers.keys())) return
    for (const link of this.#links.values()) {
      if (link.provenId === undefined) link.close('it has not proven the secret')
    }
    this.#handlers.onSecretRequired?.()
  }

  #onHello(link: PeerLink, hello: Hello): void {
    const dialled = link.peerId !== ''
    const refusal = this.#rejection(link, hello)
    if (!dialled) {
      const id = hello.selfId
      link.sendHandshake(refusal ? { ...this.#hello(id), refusal } : this.#helloWithGreeting(id))
    }
    if (refusal) {
      this.#reject(link, refusal)
      return
    }
    link.peerId = hello.selfId
    link.up = true
    link.wasUp = true
    link.run = hello.run
    link.release = hello.release
    this.#gate?.setProven(link.peerId, link.provenId !== undefined)
    this.#gate?.setRejected(link.peerId, false)
    this.#entryCapacities.set(hello.selfId, hello.entryCapacityBytes ?? hello.maxEntryBytes)
    this.#greeting.delete(link)
    this.#replace(link)
    this.#dialers.get(link.peerId)?.succeeded()
    this.#log(
      'info',
      `peer ${link.peerId} connected (${link.address}${link.isSecure ? ', TLS' : ''})`,
    )
    this.#handlers.onGreeting?.(link.peerId, hello.greeting)
    this.#handlers.onConnected(link.peerId, hello.identity)
  }

  onMessage(from: string, message: PeerMessage, payload: Buffer, start: number, end: number): void {
    if (!this.#closed) this.#handlers.onMessage(from, message as Message, payload, start, end)
  }

  onReceiving(from: string, arrivedBytes: number): void {
    if (!this.#closed) this.#handlers.onReceiving?.(from, arrivedBytes)
  }

  onFlushed(link: PeerLink): void {
    if (!this.#closed) this.#handlers.onFlushed?.(link.peerId)
  }

  onDown(link: PeerLink, reason: string): void {
    this.#greeting.delete(link)
    if (this.#closed) return
    if (this.#links.get(link.peerId) === link) {
      this.#links.delete(link.peerId)
      this.#log('info', `peer ${link.peerId} disconnected (${link.address}): ${reason}`)
      this.#handlers.onDisconnected(link.peerId)
    } else if (!link.wasUp && !this.#rejected.has(link) && !this.#isRedundant(link)) {
      this.#logOnce(link, reason, false)
    }
    const dialer = this.#dialers.get(link.peerId)
    if (dialer?.owns(link)) {
      const isRejected = this.#rejected.has(link)
      const isCutOff = isRejected && link.exchange !== undefined && !this.#links.has(link.peerId)
      this.#gate?.setRejected(link.peerId, isCutOff)
      dialer.retry(isRejected)
    } else if (link.wasUp) dialer?.lost()
  }

  #rejection(link: PeerLink, hello: Hello): string | undefined {
    const ours = this.#hello(link.peerId)
    // Both sides must learn of a foreign store, so this comes before the peer's own rejection.
    const { refusal: _, ...offer } = hello
    const mismatch =
      helloMismatch(ours, offer) ??
      this.#handlers.checkIdentity?.(hello.selfId, hello.identity) ??
      helloMismatch(ours, hello)
    if (mismatch) return mismatch
    if (!this.#peers.has(hello.selfId) && !this.#admits(hello)) {
      return `${hello.selfId} is not among this replica's peers: check dLegerPeers`
    }
    const known = this.#peers.get(hello.selfId)
    const disagreement = known && witnessMismatch(ours, hello)
    if (disagreement) return disagreement
    const { selfId: id, joinsAt } = hello
    if (known !== undefined && joinsAt !== undefined && joinsAt !== addressOf(known)) {
      const how = `mqadmin replaceMember -o ${shellWord(id)} -i ${shellWord(id)} -m ${shellWord(joinsAt)}`
      return `${id} is already a replica at ${addressOf(known)}: to replace it with this one, run ${how}`
    }
    const other = this.#links.get(hello.selfId)
    if (other !== undefined && other.run !== hello.run && other.silentTicks <= ALIVE_TICKS) {
      return `another ${hello.selfId} is connected from ${other.address}: two replicas have this id, so stop one`
    }
    return undefined
  }

  /**
   * Whether an unknown replica may connect. After a membership change, either side may have an
   * outdated configuration, which the leader then updates over this connection.
   */
  #admits({ listed }: Hello): boolean {
    return listed === true || this.#isListed
  }

  /** Closes the older link first, so that its loss is reported before the new connection. */
  #replace(link: PeerLink): void {
    const older = this.#links.get(link.peerId)
    this.#links.set(link.peerId, link)
    if (!older) return
    logEvent(
      this.#log,
      `peer ${link.peerId} reconnected; closing its previous connection (${older.address})`,
      'raft.peer_reconnected',
      { peer: link.peerId, address: link.address },
    )
    older.close('replaced by a newer connection')
    this.#handlers.onDisconnected(link.peerId)
  }

  #hello(targetId: string): Hello {
    const { group, segmentBytes, maxEntryBytes, selfId, program } = this.#options
    const version = PEER_PROTOCOL_VERSION
    return {
      version,
      group,
      selfId,
      targetId,
      segmentBytes,
      maxEntryBytes,
      entryCapacityBytes: this.#options.entryCapacityBytes,
      ...FEATURE_FIELDS,
      witnesses: this.#witnessIds,
      ...(program && { program }),
      ...(this.#isListed ? { listed: true } : {}),
      ...(this.#joinsAt === '' ? {} : { joinsAt: this.#joinsAt }),
      run: this.#run,
      release: this.#release,
      identity: this.#handlers.identity?.() ?? NO_IDENTITY,
    }
  }

  #helloWithGreeting(targetId: string): Hello {
    const greeting = this.#handlers.greeting?.()
    return { ...this.#hello(targetId), ...(greeting === undefined ? {} : { greeting }) }
  }

  /** Not `atOnce`: the peer is expected to connect. */
  #startDialer(peer: PeerAddress, atOnce: boolean): void {
    const { random = Math.random, refusedBackoffMs = HELP_PAUSE_MS } = this.#options
    const helps = this.selfId < peer.id
    const options: DialerOptions = {
      minBackoffMs: helps ? HELP_PAUSE_MS : (this.#options.minBackoffMs ?? 20),
      maxBackoffMs: helps ? HELP_PAUSE_MS : (this.#options.maxBackoffMs ?? 200),
      refusedBackoffMs,
      connectTimeoutMs: this.#options.connectTimeoutMs ?? 1000,
      random,
      tls: this.#tls,
      isNeeded: () => !this.#links.has(peer.id),
    }
    const newLink = (): PeerLink => {
      const link = new PeerLink(this, peer.id)
      this.#greeting.add(link)
      return link
    }
    const dialer = new PeerDialer(peer, options, newLink, (link) => {
      const hello = this.#helloWithGreeting(peer.id)
      link.exchange = this.#gate?.newExchange(hello)
      link.sendHandshake(link.exchange?.open(!this.admitsWithoutSecret) ?? hello)
    })
    this.#dialers.set(peer.id, dialer)
    if (atOnce) dialer.dial()
    else dialer.retry(true)
  }

  #accept(accepted: Socket): void {
    if (this.#closed) {
      accepted.destroy()
      return
    }
    const strangers = [...this.#greeting].filter((link) => link.peerId === '')
    // A peer sends its HELLO immediately, so the oldest silent connection is closed. Rejecting the
    // newest would let sixteen silent connections lock a peer out.
    if (strangers.length >= MAX_STRANGERS)
      strangers[0]?.close('it sent no HELLO and was evicted for a new connection')
    const link = new PeerLink(this, '')
    link.exchange = this.#gate?.newExchange(this.#hello(''))
    this.#greeting.add(link)
    link.attach(readAccepted(accepted, link), this.#tls?.acceptor)
  }

  #tickMs(): number {
    return (this.#options.silenceMs ?? DEFAULT_SILENCE_MS) / TICKS_PER_SILENCE
  }

  #tick(): void {
    const nowMs = performance.now()
    // A late tick means that this process was stopped for a while. What the peers sent in the
    // meantime is still unread, so none of them counts as silent.
    const wasLate = nowMs - this.#lastTickMs > 2 * this.#tickMs()
    this.#lastTickMs = nowMs
    for (const link of [...this.#links.values(), ...this.#greeting]) {
      if (wasLate) link.silentTicks = 0
      link.tick()
      if (link.silentTicks > TICKS_PER_SILENCE) link.close('it became silent')
    }
  }

  /** Logs each problem only once, however often the connection is tried again. */
  #logOnce(link: PeerLink, reason: string, isRejected: boolean): void {
    const problem = `${link.peerId || link.address.replace(/:\d+$/, '')} ${reason}`
    if (this.#loggedReasons.has(problem)) return
    if (this.#loggedReasons.size >= MAX_REMEMBERED_REASONS) this.#loggedReasons.clear()
    this.#loggedReasons.add(problem)
    const other = link.peerId === '' ? link.address : `${link.peerId} (${link.address})`
    const line = `peer connection with ${other} failed: ${reason}`
    const { peerId: peer, address } = link
    if (peer === '') this.#strangerLines.log(line, 'raft.peer_rejected', { address })
    else if (isRejected) logEvent(this.#log, line, 'raft.peer_rejected', { peer, address })
    else this.#log('info', line)
  }
}

function addressOf({ host, port }: PeerAddress): string {
  return `${host}:${port}`
}

function witnessIdsOf(peers: readonly PeerAddress[]): string[] {
  return peers.filter(({ witness }) => witness).map(({ id }) => id)
}
