/**
 * Interprets the scripts in `testdata`: a Raft group in which the script controls everything, and
 * every message and effect is written to the trace.
 *
 * Commands, one per line. The commands of one block have a common trace.
 *   group 3 [leader=n1] [hold] [preferred=n2;n1] [batch=400] [inflight=1600] [joining=1]
 *           [empty] [wait=40] [unnamed] [grace=2]
 *                             starts nodes n0 to n2, connected to each other. Disks sync
 *                             automatically without `hold`. Comes after `log` and `saved`.
 *                             `joining`: extra nodes, which are not in the Raft group yet.
 *                             The others are members of the group `g`,
 *                             unless they are `empty` (and found one, by majority after
 *                             `wait` ticks) or `unnamed` (upgraded, without a group id).
 *                             `grace`: of a transfer
 *   log n1 1 1 3              the disk of n1 has entries of these terms (100 bytes each)
 *   saved n1 3 [n2]           the saved term and vote of n1
 *   tick n0 5 | tick all 5    ticks; after each one all messages are delivered
 *   silence n0 5              ticks one node without delivering anything
 *   wake n0                   ticks one node until it sends something or changes its role
 *   run | deliver 2           delivers all messages | only the oldest ones
 *   drop [type] [n0>n1]       drops messages on the network (of that type, on that link)
 *   append n0 3 [size]        appends entries and sends them
 *   sync n0 [count]           does work that waits for a disk on `hold`
 *   hold n0 | release n0      the disk of n0 waits for `sync` | syncs automatically again
 *   cut n0 | heal             the network loses everything from and to n0 | nothing any more
 *   stop n0 | continue n0     SIGSTOP: n0 keeps state and sockets | runs on, and reads what arrived
 *   close n0 n1 | connect     closes the link between two nodes | opens it again
 *   crash n0 | restart n0     n0 loses what is not synced, and its links close | starts again
 *   empty n0                  replaces the disk of n0, which is down, by an empty one
 *   backup n0 | restore n0    copies its disk | replaces its disk, while it is down, by that copy
 *   foreign n0 | force n0     while it is down: its store is of group `h` | is forced to a new one
 *   unname n0                 while it is down: its store has no group id, as after an upgrade
 *   identities                the disk and Raft group ids of each node
 *   wipe n0                   deletes the log files of n0, but not its saved term
 *   damage n0 2               entry 2 on its disk is unreadable, which n0 notices at its next start
 *   lose n0 2                 its disk loses the entries from 2 on, and has a record of that
 *   trim n0 3                 retention deletes its entries before 3
 *   mend n0                   the corrupt entry is replaced by a copy from a peer
 *   transfer n0 n1 | read n0 7 | fail n0     pass the local message of that name to n0
 *   full n0 | space n0        the disk of n0 is full | has space again
 *   health n0 slow_disk 3000  all nodes learn the cause (- for none) and the lag in ms of n0
 *   health n0 disk_full 0 LOW the same with its disk level
 *   write-level n0            prints the disk level that decides which writes n0 accepts
 *   receiving n1 n0 5000      n1 has so many bytes of an incomplete frame from n0
 *   change n0 add n3          n0 is to add n3 as a learner; also promote n3, remove n3
 *   members                   each node's membership configuration; learners in brackets
 *   status | logs             one line for each node
 */

import {
  assert,
  type Degradation,
  DiskLevel,
  NO_IDENTITY,
  type ReplicaIdentity,
  seededRandom,
} from '@ringledger/base'
import type { HardState } from '@ringledger/protocol'
import {
  type FakeBackup,
  FakeDriver,
  type FakeEntry,
  type Letter,
  logOfTerms,
  ownDiskHealth,
} from './driver-fake.ts'
import type { Effects } from './effects.ts'
import { describeIdentity, describeList, describeMessage } from './message-text.ts'

/** No scenario needs more deliveries: beyond this, the replicas are in an endless exchange. */
const MAX_DELIVERIES = 500
const MAX_WAKE_TICKS = 100

export class Interaction {
  readonly #lines: string[] = []
  readonly #nodes = new Map<string, FakeDriver>()
  readonly #logs = new Map<string, FakeEntry[]>()
  readonly #saved = new Map<string, HardState>()
  readonly #backups = new Map<string, FakeBackup>()
  readonly #holding = new Set<string>()
  readonly #cut = new Set<string>()
  readonly #stopped = new Set<string>()
  readonly #closed = new Set<string>()
  #wire: Letter[] = []
  #spoke = false

  /** Runs the lines of one block; returns its trace. */
  run(block: readonly string[]): string[] {
    this.#lines.length = 0
    for (const line of block) {
      const words = line.split(' ').filter((word) => word !== '')
      this.#command(words[0] ?? '', words.slice(1))
    }
    return this.#lines.length === 0 ? ['(nothing)'] : [...this.#lines]
  }

  #command(name: string, words: readonly string[]): void {
    const first = words[0] ?? ''
    if (this.#setUp(name, words) || this.#slowDown(name, words)) return
    if (this.#injectFault(name, words) || this.#changeDisk(name, first)) return
    if (name === 'tick') this.#tickAll(first, Number(words[1]))
    else if (name === 'silence') this.#silence(first, Number(words[1]))
    else if (name === 'wake') this.#wake(this.#node(first))
    else if (name === 'run') this.#deliver(MAX_DELIVERIES)
    else if (name === 'deliver') this.#deliver(Number(first))
    else if (name === 'append') this.#append(first, Number(words[1]), Number(words[2] ?? 100))
    else if (name === 'sync') this.#sync(first, Number(words[1] ?? 100))
    else if (name === 'transfer') this.#local(first, { type: 'transfer', target: words[1] ?? '' })
    else if (name === 'read') this.#local(first, { type: 'readIndex', id: Number(words[1]) })
    else if (name === 'fail') this.#local(first, { type: 'storageFailed', reason: 'disk failed' })
    else if (name === 'full') this.#local(first, ownDiskHealth(first, DiskLevel.FULL))
    else if (name === 'space') this.#local(first, ownDiskHealth(first, DiskLevel.OK))
    else if (name === 'status') for (const node of this.#nodes.values()) this.#status(node)
    else if (name === 'change') this.#change(first, words[1] ?? '', words[2] ?? '')
    else if (name === 'members') for (const node of this.#nodes.values()) this.#members(node)
    else if (name === 'logs') for (const node of this.#nodes.values()) this.#logLine(node)
    else if (name === 'identities') for (const node of this.#nodes.values()) this.#identity(node)
    else assert(false, `no such command: ${name}`)
  }

  #slowDown(name: string, [id = '', word = '', amount, level]: readonly string[]): boolean {
    if (name === 'receiving') {
      this.#local(id, { type: 'receiving', id: word, arrivedBytes: Number(amount) })
    } else if (name === 'health') {
      const health = {
        cause: word === '-' ? undefined : (word as Degradation),
        lagMs: Number(amount),
        diskLevel: level === undefined ? undefined : DiskLevel[level as keyof typeof DiskLevel],
      }
      for (const node of this.#nodes.values()) node.raft.step({ type: 'health', id, health })
    } else if (name === 'write-level') {
      this.#lines.push(`${Object.keys(DiskLevel)[this.#node(id).raft.writeLevel]}`)
    } else return false
    return true
  }

  #setUp(name: string, words: readonly string[]): boolean {
    const [id = '', ...rest] = words
    if (name === 'log') this.#logs.set(id, logOfTerms(rest.map(Number)))
    else if (name === 'saved') {
      this.#saved.set(id, { term: Number(rest[0]), votedFor: rest[1] ?? null })
    } else if (name === 'group') this.#group(Number(id), rest)
    else return false
    return true
  }

  #group(size: number, words: readonly string[]): void {
    const options = new Map(words.map((word) => word.split('=') as [string, string]))
    const joining = Number(options.get('joining') ?? 0)
    const ids = Array.from({ length: size + joining }, (_, at) => `n${at}`)
    const members = ids.slice(0, size)
    const preferredLeaderIds = options.get('preferred')?.split(';') ?? []
    const batch = Number(options.get('batch') ?? 1000)
    for (const selfId of ids) {
      if (options.has('hold')) this.#holding.add(selfId)
      const driver = new FakeDriver(
        {
          selfId,
          peerIds: members.includes(selfId) ? members.filter((id) => id !== selfId) : [],
          joins: !members.includes(selfId),
          random: seededRandom(selfId.charCodeAt(1)),
          preferredLeaderIds,
          ...identityOf(selfId, members.includes(selfId), options),
          foundingWaitTicks: Number(options.get('wait') ?? Number.POSITIVE_INFINITY),
          transferGraceTicks: Number(options.get('grace') ?? 0),
          maxBatchBytes: batch,
          maxInflightBytes: Number(options.get('inflight') ?? 4 * batch),
          onEffects: (node, effects) => this.#trace(node, effects),
        },
        this.#logs.get(selfId) ?? [],
        this.#saved.get(selfId),
      )
      this.#nodes.set(selfId, driver)
    }
    for (const node of this.#nodes.values()) {
      for (const id of this.#others(node)) this.#link(node, id)
    }
    for (const node of this.#nodes.values()) this.#turnEnds(node)
    this.#deliver(MAX_DELIVERIES)
    this.#lines.length = 0
    const leader = options.get('leader')
    if (leader !== undefined) this.#electSilently(leader)
  }

  #electSilently(id: string): void {
    this.#wake(this.#node(id))
    this.#deliver(MAX_DELIVERIES)
    assert(this.#node(id).raft.serving, `${id} did not win`)
    this.#lines.length = 0
  }

  #injectFault(name: string, words: readonly string[]): boolean {
    const [first = '', second = ''] = words
    if (name === 'hold') this.#holding.add(first)
    else if (name === 'release') this.#release(first)
    else if (name === 'cut') this.#cut.add(first)
    else if (name === 'heal') this.#cut.clear()
    else if (name === 'stop') this.#stopped.add(first)
    else if (name === 'continue') this.#stopped.delete(first)
    else if (name === 'close') this.#close(first, second)
    else if (name === 'connect') this.#connect(first, second)
    else if (name === 'crash') this.#crash(this.#node(first))
    else if (name === 'restart') this.#restart(this.#node(first))
    else if (name === 'damage') this.#corruption(this.#node(first), Number(second))
    else if (name === 'lose') this.#lose(this.#node(first), Number(second))
    else if (name === 'trim') this.#node(first).trim(Number(second))
    else if (name === 'mend') this.#mend(this.#node(first))
    else if (name === 'drop') this.#drop(words)
    else return false
    return true
  }

  #changeDisk(name: string, id: string): boolean {
    if (name === 'empty') this.#node(id).loseDisk()
    else if (name === 'wipe') this.#node(id).disk = []
    else if (name === 'backup') this.#backups.set(id, this.#node(id).backUp())
    else if (name === 'restore') this.#node(id).restore(this.#backups.get(id) as FakeBackup)
    else if (name === 'foreign') this.#node(id).identity = memberOf('h', `${id}-h`)
    else if (name === 'unname') this.#node(id).identity = memberOf('', id)
    else if (name === 'force') this.#node(id).forceNewGroup()
    else return false
    return true
  }

  #link(node: FakeDriver, id: string): void {
    node.connected(id, this.#node(id).shownIdentity)
  }

  #identity({ id, raft }: FakeDriver): void {
    const { identity, blocked } = raft
    this.#lines.push(`${id}: ${describeIdentity(identity)}${blocked && `; ${blocked}`}`)
  }

  #node(id: string): FakeDriver {
    const node = this.#nodes.get(id)
    assert(node !== undefined, `no such node: ${id}`)
    return node
  }

  #others(node: FakeDriver): string[] {
    return [...this.#nodes.keys()].filter((id) => id !== node.id)
  }

  #runs(node: FakeDriver): boolean {
    return node.alive && !this.#stopped.has(node.id)
  }

  #local(id: string, message: Parameters<FakeDriver['raft']['step']>[0]): void {
    const node = this.#node(id)
    node.raft.step(message)
    node.act()
    this.#turnEnds(node)
  }

  #change(leader: string, kind: string, id: string): void {
    if (kind === 'add') {
      this.#local(leader, { type: 'changeMembers', change: { kind, id, address: `${id}:20911` } })
    } else if (kind === 'promote' || kind === 'demote' || kind === 'remove') {
      this.#local(leader, { type: 'changeMembers', change: { kind, id } })
    } else if (kind === 'promote-distant') {
      this.#local(leader, { type: 'changeMembers', change: { kind: 'promote', id, distant: true } })
    } else assert(false, `no such change: ${kind}`)
  }

  #tickAll(who: string, times: number): void {
    for (let at = 0; at < times; at++) {
      for (const node of this.#nodes.values()) {
        if (!this.#runs(node) || (who !== 'all' && who !== node.id)) continue
        node.tick()
        this.#turnEnds(node)
      }
      this.#deliver(MAX_DELIVERIES)
    }
  }

  #silence(id: string, times: number): void {
    const node = this.#node(id)
    for (let at = 0; at < times; at++) node.tick()
    this.#turnEnds(node)
  }

  #wake(node: FakeDriver): void {
    this.#spoke = false
    for (let ticks = 1; !this.#spoke; ticks++) {
      assert(ticks < MAX_WAKE_TICKS, `${node.id} sleeps`)
      node.tick()
    }
    this.#turnEnds(node)
  }

  #append(id: string, count: number, sizeBytes: number): void {
    const node = this.#node(id)
    if (!node.raft.acceptsAppends) {
      this.#lines.push(`${id} refuses appends`)
      return
    }
    for (let at = 0; at < count; at++) {
      node.append(`${id} ${node.raft.term} ${node.raft.lastIndex + 1}`, sizeBytes)
    }
    this.#turnEnds(node)
  }

  #sync(id: string, count: number): void {
    const node = this.#node(id)
    for (let at = 0; at < count && node.sync(); at++);
    this.#turnEnds(node)
  }

  #release(id: string): void {
    this.#holding.delete(id)
    this.#turnEnds(this.#node(id))
  }

  /**
   * Does the disk work of the node unless that is on hold, and puts its messages onto the network.
   */
  #turnEnds(node: FakeDriver): void {
    if (!node.alive) return
    node.flush()
    while (!this.#holding.has(node.id) && node.sync()) node.flush()
    this.#wire.push(...node.outbox)
    node.outbox = []
  }

  #deliver(limit: number): void {
    let delivered = 0
    while (delivered < limit) {
      const at = this.#wire.findIndex((letter) => !this.#stopped.has(letter.message.to))
      if (at < 0) return
      const letter = this.#wire[at] as Letter
      this.#wire.splice(at, 1)
      delivered++
      this.#receive(letter)
    }
    assert(limit < MAX_DELIVERIES, 'the nodes talk in circles')
  }

  #receive(letter: Letter): void {
    const { from, to } = letter.message
    const target = this.#node(to)
    const lost =
      !target.alive || this.#cut.has(from) || this.#cut.has(to) || this.#closed.has(pair(from, to))
    this.#lines.push(`${describeLetter(letter)}${lost ? '   lost' : ''}`)
    if (lost) return
    target.receive(letter)
    this.#turnEnds(target)
  }

  #corruption(node: FakeDriver, index: number): void {
    node.corruptAt = node.disk[index]?.position ?? -1
    assert(node.corruptAt >= 0, 'there was a corrupt entry')
  }

  #lose(node: FakeDriver, index: number): void {
    const untilPosition = node.disk.at(-1)?.end ?? 0
    node.disk = node.disk.slice(0, index)
    node.lost = { untilPosition, term: node.savedHardState.term }
  }

  #mend(node: FakeDriver): void {
    node.mend()
    this.#turnEnds(node)
  }

  #drop(words: readonly string[]): void {
    const type = words.find((word) => !word.includes('>'))
    const link = words.find((word) => word.includes('>'))
    this.#wire = this.#wire.filter(({ message }) => {
      if (type !== undefined && message.type !== type) return true
      return link !== undefined && link !== `${message.from}>${message.to}`
    })
  }

  #close(left: string, right: string): void {
    this.#closed.add(pair(left, right))
    this.#wire = this.#wire.filter(
      ({ message }) => pair(message.from, message.to) !== pair(left, right),
    )
    for (const [id, other] of [
      [left, right],
      [right, left],
    ] as const) {
      const node = this.#node(id)
      if (!node.alive) continue
      node.disconnected(other)
      this.#turnEnds(node)
    }
  }

  #connect(left: string, right: string): void {
    this.#closed.delete(pair(left, right))
    for (const [id, other] of [
      [left, right],
      [right, left],
    ] as const) {
      const node = this.#node(id)
      if (!node.alive) continue
      this.#link(node, other)
      this.#turnEnds(node)
    }
  }

  #crash(node: FakeDriver): void {
    node.crash()
    this.#lines.push(`${node.id} crashes: disk ends at ${node.disk.at(-1)?.end ?? 0}`)
    for (const id of this.#others(node)) this.#close(node.id, id)
  }

  #restart(node: FakeDriver): void {
    node.restart()
    const { term, votedFor } = node.savedHardState
    this.#lines.push(`${node.id} restarts: saved term=${term} vote=${votedFor ?? '-'}`)
    for (const id of this.#others(node)) if (this.#node(id).alive) this.#connect(node.id, id)
  }

  #trace(node: FakeDriver, effects: Effects): void {
    const say = (text: string): void => {
      this.#lines.push(`  ${node.id} ${text}`)
    }
    const speaks = effects.send.some(({ type }) => type !== 'identity')
    if (speaks || effects.roleChange !== undefined) this.#spoke = true
    const { halted, truncate, accept, persist, roleChange, commitPosition } = effects
    if (halted !== undefined) say(`halted: ${halted}`)
    if (truncate !== undefined) say(`truncates at ${truncate.position}`)
    if (effects.reset !== undefined) {
      const { position, index, untilPosition } = effects.reset
      say(`starts an empty log at ${index}@${position}, lost up to ${untilPosition}`)
    }
    if (effects.learns !== undefined) say('recovers, because its disk is new')
    if (effects.identity !== undefined) say(`saves ${describeIdentity(effects.identity)}`)
    for (const { id } of effects.close ?? []) say(`closes the link to ${id}`)
    if (accept !== undefined) say(`accepts ${accept.fromPosition}..${accept.toPosition}`)
    if (persist !== undefined) {
      const list = persist.lists?.latest ?? persist.lists?.committed
      const members = list === undefined ? '' : ` members=${describeList(list)}`
      say(`saves term=${persist.term} vote=${persist.votedFor ?? '-'}${members}`)
    }
    if (roleChange !== undefined) {
      const { role, term, leaderId, reason } = roleChange
      say(`${role} term=${term} leader=${leaderId ?? '-'} (${reason})`)
    }
    if (commitPosition !== undefined) say(`commits ${commitPosition}`)
    for (const read of effects.reads) {
      say(read.position < 0 ? `refuses read ${read.id}` : `read ${read.id} at ${read.position}`)
    }
    if (effects.healed === true) say('is healed')
    if (effects.transferEnded !== undefined) {
      const { target, done, reason } = effects.transferEnded
      say(`transfer to ${target} ${done ? 'done' : 'failed'} (${reason})`)
    }
    if (effects.changeEnded !== undefined) {
      const { change, done, reason } = effects.changeEnded
      say(`change: ${change.kind} ${change.id} ${done ? 'done' : 'failed'} (${reason})`)
    }
  }

  #status(node: FakeDriver): void {
    const status = node.raft.status()
    const { role, term, leaderId, commitPosition, durablePosition, endPosition } = status
    const state = `${node.alive ? role : 'dead'}${status.diskFull ? '/full' : ''}`
    const head = `${node.id} ${state} term=${term} leader=${leaderId ?? '-'}`
    const ends = `commit=${commitPosition} durable=${durablePosition} end=${endPosition}`
    const peers = status.peers.map((peer) => {
      const { id, connected, matchPosition, nextPosition } = peer
      const link = `${peer.state}${connected ? '' : '/off'}${peer.diskFull ? '/full' : ''}`
      return ` ${id}:${link} match=${matchPosition} next=${nextPosition}`
    })
    this.#lines.push(`${head} ${ends}${peers.join('')}`)
  }

  #members(node: FakeDriver): void {
    const { members, changing } = node.raft.status()
    const names = members.map(({ id, votes }) => (votes ? id : `(${id})`))
    this.#lines.push(`${node.id}: ${names.join(' ') || '-'}${changing ? ', changing' : ''}`)
  }

  #logLine(node: FakeDriver): void {
    const terms = node.log.map((entry) => entry.term).join(' ')
    this.#lines.push(`${node.id} [${terms}] disk ends at ${node.disk.at(-1)?.end ?? 0}`)
  }
}

function memberOf(groupId: string, diskId: string): ReplicaIdentity {
  return { diskId, standing: 'member', groupId, groupCommitted: groupId !== '', restored: false }
}

function identityOf(
  id: string,
  isMember: boolean,
  options: ReadonlyMap<string, string>,
): { identity: ReplicaIdentity } {
  if (!isMember || options.has('empty')) return { identity: { ...NO_IDENTITY, diskId: id } }
  return { identity: memberOf(options.has('unnamed') ? '' : 'g', id) }
}

function pair(left: string, right: string): string {
  return left < right ? `${left}-${right}` : `${right}-${left}`
}

function describeLetter({ message, entries }: Letter): string {
  const bytes = entries.length === 0 ? '' : ` entries=${entries.map((e) => e.term).join(',')}`
  return `${message.from}>${message.to} ${describeMessage(message)}${bytes}`
}
