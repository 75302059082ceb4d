/**
 * Finds the leader of a broker group for `ringledger relay`. Every replica reports its own role as
 * it changes, so a failover needs neither polling nor a name server. Invariants: of several that
 * claim to lead, the one with the highest term counts; no claim outlasts its connection; a replica
 * of another broker group is never chosen.
 */
import { randomBytes } from 'node:crypto'
import { connect, type Socket } from 'node:net'
import { parseReportedAddress } from '@ringledger/base'
import type { ForwardTarget } from '@ringledger/network'
import { encodeHello, type ReplicaStatus, readStatus } from '@ringledger/network'

const PING_MS = 1_000
/** Pings without a response, after which a replica's host is taken for vanished. */
const MAX_SILENT_PINGS = 3
const RECONNECT_MS = 100
/** Apache's broker logs every hello as a bad frame. */
const UNSUPPORTED_RECONNECT_MS = 2_000
const MAX_LINE_BYTES = 1_024
const NO_FAILURES = { silentPings: 0, rejections: 0 } as const

export interface LeaderEvents {
  /** The same object for as long as that replica leads. `wasReleased`: its predecessor has stepped down. */
  onLeader(target: ForwardTarget, wasReleased: boolean): void
  /** `hasSteppedDown`: the leader says so. Otherwise it is unreachable, and may still serve. */
  onLeaderless(hasSteppedDown: boolean): void
}

type ReplicaState = 'leader' | 'follower' | 'unreachable' | 'unsupported' | 'foreign'

export interface ReplicaReport {
  readonly address: string
  readonly status?: ReplicaStatus | undefined
  /** It has responded or failed at least once. */
  readonly wasTried: boolean
}

/** Decides which broker group is meant, if replicas of several are listed. */
export interface GroupJudge {
  /** Called before each choice of a leader. */
  review(reports: readonly ReplicaReport[]): void
  isForeign(status: ReplicaStatus): boolean
}

interface Replica {
  readonly address: string
  readonly host: string
  readonly port: number
  isListed: boolean
  wasTried: boolean
  socket?: Socket | undefined
  status?: ReplicaStatus | undefined
  retry?: NodeJS.Timeout
  silentPings: number
  /** Connections in a row that it has taken and closed without a status. */
  rejections: number
}

export class LeaderWatch {
  readonly #events: LeaderEvents
  readonly #judge: GroupJudge | undefined
  readonly #relayId = randomBytes(16).toString('hex')
  readonly #replicas = new Map<string, Replica>()
  readonly #timer: NodeJS.Timeout
  /** The last one, even while there is none. */
  #chosen:
    | { readonly replica: Replica; readonly term: number; readonly target: ForwardTarget }
    | undefined
  #hasLeader = false

  constructor(events: LeaderEvents, judge?: GroupJudge) {
    this.#judge = judge
    this.#events = events
    // After the sockets were read, so that a stall of this process is not taken for silence.
    this.#timer = setInterval(() => setImmediate(() => this.#ping()), PING_MS).unref()
  }

  /** Its address; empty if there is none. */
  get leader(): string {
    return this.#hasLeader ? (this.#chosen?.replica.address ?? '') : ''
  }

  /** The leader believes the client addresses that this relay reports. */
  get isTrusted(): boolean {
    return this.#hasLeader && this.#chosen?.replica.status?.isTrusted === true
  }

  get replicas(): { address: string; state: ReplicaState }[] {
    return Array.from(this.#replicas.values(), ({ address, status, rejections }) => {
      if (status && this.#judge?.isForeign(status)) return { address, state: 'foreign' }
      if (status !== undefined) return { address, state: status.leads ? 'leader' : 'follower' }
      return { address, state: isUnsupported(rejections) ? 'unsupported' : 'unreachable' }
    })
  }

  /** Undefined for an address that is unknown or unreachable, or whose replica is still starting. */
  followerIdOf(address: string): number | undefined {
    return this.#replicas.get(address)?.status?.identity?.followerId
  }

  /** A leader that is not listed stays, because a restarted name server knows only some at first. */
  setReplicas(addresses: readonly string[]): void {
    for (const address of addresses) {
      const parsed = parseReportedAddress(address)
      if (this.#replicas.has(address) || typeof parsed === 'string') continue
      const replica = { address, ...parsed, isListed: true, wasTried: false, ...NO_FAILURES }
      this.#replicas.set(address, replica)
      this.#connect(replica)
    }
    for (const replica of this.#replicas.values()) {
      replica.isListed = addresses.includes(replica.address)
      if (!replica.isListed && replica.status?.leads !== true) this.#remove(replica)
    }
    this.#choose()
  }

  /** Asks the replicas to drain this relay's connections. */
  announceStop(): void {
    const hello = encodeHello({ purpose: 'stop', relayId: this.#relayId })
    for (const { socket, status } of this.#replicas.values()) if (status) socket?.write(hello)
  }

  close(): void {
    clearInterval(this.#timer)
    for (const replica of this.#replicas.values()) this.#remove(replica)
  }

  #remove(replica: Replica): void {
    const { socket } = replica
    this.#replicas.delete(replica.address)
    clearTimeout(replica.retry)
    replica.socket = undefined
    socket?.destroy()
  }

  #connect(replica: Replica): void {
    const socket = connect({ host: replica.host, port: replica.port, noDelay: true })
    let text = ''
    let wasTaken = false
    replica.socket = socket
    replica.silentPings = 0
    socket.write(encodeHello({ purpose: 'watch', relayId: this.#relayId }))
    // 'close' follows an error.
    socket.setEncoding('latin1').on('error', () => {})
    socket.once('connect', () => {
      wasTaken = true
    })
    socket.on('data', (more: string) => {
      const lines = (text + more).split('\n')
      text = lines.pop() as string
      const statuses = lines.map(readStatus)
      if (text.length > MAX_LINE_BYTES || statuses.includes(undefined)) socket.destroy()
      else if (statuses.length > 0) {
        Object.assign(replica, { status: statuses.at(-1), wasTried: true, ...NO_FAILURES })
        this.#choose()
      }
    })
    socket.once('close', () => {
      if (replica.socket !== socket) return
      const isRejected = wasTaken && !replica.status && replica.silentPings <= MAX_SILENT_PINGS
      const rejections = isRejected ? replica.rejections + 1 : 0
      Object.assign(replica, { socket: undefined, status: undefined, wasTried: true, rejections })
      const delayMs = isUnsupported(rejections) ? UNSUPPORTED_RECONNECT_MS : RECONNECT_MS
      replica.retry = setTimeout(() => this.#connect(replica), delayMs)
      this.#choose()
    })
  }

  #ping(): void {
    const hello = encodeHello({ purpose: 'watch', relayId: this.#relayId })
    for (const replica of this.#replicas.values()) {
      if (++replica.silentPings > MAX_SILENT_PINGS) replica.socket?.destroy()
      else if (replica.status !== undefined) replica.socket?.write(hello)
    }
  }

  #choose(): void {
    const termOf = ({ status }: Replica): number => status?.term ?? 0
    const replicas = [...this.#replicas.values()]
    this.#judge?.review(replicas)
    // A promoted standby site counts its terms anew, and name servers drop its predecessor.
    const [replica] = replicas
      .filter(({ status }) => status?.leads && !this.#judge?.isForeign(status))
      .sort((a, b) => Number(b.isListed) - Number(a.isListed) || termOf(b) - termOf(a))
    const former = this.#chosen
    const hasSteppedDown = former?.replica.status?.leads === false
    if (replica === undefined) {
      if (!this.#hasLeader) return
      this.#hasLeader = false
      this.#events.onLeaderless(hasSteppedDown)
      return
    }
    const term = termOf(replica)
    const groupId = replica.status?.identity?.groupId || undefined
    // A broker group may acquire its id during a term.
    const isSameGroup = (former?.target.groupId ?? groupId) === groupId
    const isSame = former?.replica === replica && former.term === term && isSameGroup
    if (isSame && this.#hasLeader) return
    const { host, port } = replica
    const relayId = this.#relayId
    const target = isSame ? former.target : { host, port, key: undefined, relayId, groupId }
    this.#chosen = { replica, term, target }
    this.#hasLeader = true
    this.#events.onLeader(target, hasSteppedDown || former?.replica === replica)
  }
}

/** A replica that is starting or stopping also closes a connection or two. */
function isUnsupported(rejections: number): boolean {
  return rejections >= 20
}
