/**
 * Three replicas' `Switchover` and `Retirement` in virtual time, against `ApacheFake`, a name
 * server and a model of Raft. Requests are delayed and reordered; processes are killed, paused and
 * partitioned. The oracle: after the seal the old master stores nothing; what it acknowledged lies
 * below the sealed end; once the faults stop, the migration is sealed or the old master is
 * restored.
 */
import { assert, LedgerError, type Random, randomBetween, seededRandom } from '@ringledger/base'
import type { RequestInit } from '@ringledger/network'
import { jsonBody, parseJsonBody, RequestCode } from '@ringledger/protocol'
import { ApacheFake } from './apache-fake.ts'
import type { Confirmation } from './control.ts'
import { OldBrokers } from './old-brokers.ts'
import type { Attempt } from './records.ts'
import { type Remote, type Result, type Timers, tableOf } from './remote.ts'
import { Retirement } from './retirement.ts'
import { Routes } from './routes.ts'
import { Switchover } from './switchover.ts'

const NAME = 'broker-a'
const NAME_SERVER = 'names:1'
const TIMEOUT_MS = 3_000
const OPTIONS = { waitMs: 1_500, holdLimitMs: 2_000 }
const FAULTY_MS = 25_000
const CALM_MS = 40_000
const SEND = { code: RequestCode.SEND_MESSAGE_V2, ext: { b: 'TBW102', e: 0 } }
const STATS = { code: RequestCode.GET_TOPIC_STATS_INFO, ext: { topic: 'TBW102' } }

type Entry = { readonly term: number; readonly attempt?: Attempt }

/** A process. While it is paused its events wait, and a kill drops them. */
class Host {
  life = 0
  isUp = true
  pausedUntilMs = 0
  cutUntilMs = 0
  /** It is partitioned only from the other replicas, so it can still change the old brokers. */
  reachesOld = false
}

class Replica extends Host {
  readonly address: string
  switchover: Switchover | undefined
  /** How much of the committed log it has scanned. */
  scanned = 0
  journalTerm = 0
  isHolding = false
  /** The term in which it believes to lead. */
  ledTerm = -1

  constructor(address: string) {
    super()
    this.address = address
  }
}

export class SwitchoverWorld {
  readonly counts: Record<string, number> = {}
  readonly #random: Random
  readonly #isFive: boolean
  readonly #old: { readonly broker: ApacheFake; readonly host: Host }[]
  readonly #replicas: Replica[] = ['r0:1', 'r1:1', 'r2:1'].map((address) => new Replica(address))
  readonly #routes = new Map<string, { address: string; stateVersion: number }>()
  readonly #committed: Entry[] = []
  readonly #world = new Host()
  readonly #trace: string[] = []
  readonly #events: { atMs: number; run: () => void }[] = []
  #nowMs = 0
  #term = 0
  #leader: Replica | undefined
  /** The leader's entries that are not committed yet. */
  #proposed: { entry: Entry; onDone: (ok: boolean) => void }[] = []
  #acknowledgedEnd = 0
  #mayRetry = false
  readonly #ownSettings: readonly string[]

  constructor(seed: number) {
    this.#random = seededRandom(seed)
    this.#isFive = this.#random() < 0.7
    const isControllerMode = String(this.#isFive && this.#random() < 0.4)
    this.#old = [0, 1].map((id) => {
      const broker = new ApacheFake(this.#isFive, {
        ...{ brokerName: NAME, brokerIP1: `10.0.0.${id + 1}`, listenPort: '1' },
        ...{ mappedFileSizeCommitLog: '65536', enableControllerMode: isControllerMode },
        ...(id > 0 && { brokerRole: 'SLAVE', brokerId: '1' }),
      })
      const register = (): void => this.#register(broker.settings.brokerId ?? '', broker.address, 0)
      broker.onRegister = () => this.#later(this.#world, this.#latencyMs(), register)
      register()
      return { broker, host: new Host() }
    })
    this.#ownSettings = this.#old.map(({ broker }) => JSON.stringify(broker.settings))
  }

  /** @throws InvariantError with the trace */
  async run(): Promise<void> {
    for (const replica of this.#replicas) this.#start(replica)
    this.#repeat(50, () => this.#tickRaft())
    this.#repeat(40, () => this.#send())
    this.#repeat(400, () => this.#command())
    this.#repeat(4_000, () => this.#fault())
    const isSettled = (): boolean => this.#isRetired() || this.#isRestored()
    await this.#until(() => this.#nowMs >= FAULTY_MS + CALM_MS || isSettled())
    this.#check(isSettled(), 'without a command, the migration completes or reverts')
    this.#note(this.#seal === undefined ? 'ends restored' : 'ends sealed')
    this.#mayRetry = true
    await this.#until(() => this.#nowMs >= FAULTY_MS + 2 * CALM_MS || this.#isRetired())
    this.#check(this.#isRetired(), 'another attempt succeeds')
  }

  get #seal(): Attempt['seal'] {
    return this.#committed.find(({ attempt }) => attempt?.seal)?.attempt?.seal
  }

  #isRetired(): boolean {
    const ids = this.#old.map(
      ({ broker }) => `${broker.settings.brokerRole} ${broker.settings.brokerId}`,
    )
    const knowAll = this.#replicas.every(
      ({ switchover }) => switchover?.attempt?.phase === 'sealed',
    )
    return knowAll && ids.join() === 'SLAVE 100,SLAVE 101' && this.#isFaultFree()
  }

  #isRestored(): boolean {
    if (this.#nowMs < FAULTY_MS || !this.#isFaultFree() || this.#leader?.switchover?.step)
      return false
    const { phase = 'reverted' } = this.#committed.findLast(({ attempt }) => attempt)?.attempt ?? {}
    const isOwn = this.#old.every(
      ({ broker }, at) => JSON.stringify(broker.settings) === this.#ownSettings[at],
    )
    const isHeld = this.#replicas.some(({ isHolding }) => isHolding)
    const isRouted = this.#routes.get('0')?.address === this.#old[0]?.broker.address
    return phase === 'reverted' && isOwn && isRouted && !isHeld
  }

  #isFaultFree(): boolean {
    const hosts = [...this.#replicas, ...this.#old.map(({ host }) => host)]
    return hosts.every(
      (one) => one.isUp && Math.max(one.pausedUntilMs, one.cutUntilMs) < this.#nowMs,
    )
  }

  async #until(isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      const { atMs, run } = this.#events.pop() as { atMs: number; run: () => void }
      this.#nowMs = atMs
      run()
      // Runs all promise reactions of the event.
      await new Promise((resolve) => process.nextTick(resolve))
    }
  }

  #later(host: Host, delayMs: number, action: () => void): void {
    const { life } = host
    const run = (): void => {
      if (host.life !== life) return
      if (host.pausedUntilMs <= this.#nowMs) action()
      else this.#later(host, host.pausedUntilMs - this.#nowMs + this.#random(), action)
    }
    const atMs = this.#nowMs + delayMs
    const at = this.#events.findLastIndex((event) => event.atMs > atMs)
    this.#events.splice(at + 1, 0, { atMs, run })
  }

  #repeat(meanMs: number, action: () => void): void {
    this.#later(this.#world, 2 * meanMs * this.#random(), () => {
      action()
      this.#repeat(meanMs, action)
    })
  }

  #latencyMs(): number {
    const isSlow = this.#nowMs < FAULTY_MS && this.#random() < 0.02
    return this.#random() * (isSlow ? 400 : 5)
  }

  #note(what: string, detail = ''): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1
    this.#trace.push(`${Math.round(this.#nowMs)} ${what} ${detail}`)
  }

  #check(holds: boolean, what: string): void {
    if (holds) return
    const settings = this.#old.map(({ broker }) => JSON.stringify(broker.settings))
    assert(false, [what, ...this.#trace.slice(-40), ...settings].join('\n'))
  }

  /** A producer that ignores the routes, and so finds any moment in which the master is writable. */
  #send(): void {
    const { broker, host } = this.#old[0] as { broker: ApacheFake; host: Host }
    const { brokerRole, reviveScanTime = '-1' } = broker.settings
    this.#check(brokerRole !== 'SLAVE' || reviveScanTime === '-1', 'no redelivery meets the fence')
    if (!host.isUp || host.pausedUntilMs > this.#nowMs || broker.handle(SEND).code !== 0) return
    this.#acknowledgedEnd = broker.maxPosition
    this.#check(this.#seal === undefined, 'the old master accepts no write after the seal')
  }

  #command(): void {
    const leader = this.#leader
    const switchover = leader?.switchover
    if (leader?.isUp !== true || switchover === undefined) return
    if (this.#nowMs >= FAULTY_MS && !this.#mayRetry) return
    this.#later(leader, 1, () => void switchover.begin(OPTIONS).catch(() => {}))
  }

  #fault(): void {
    if (this.#nowMs >= FAULTY_MS) return
    const replica =
      this.#random() < 0.7 ? this.#leader : this.#replicas[randomBetween(this.#random, 0, 3)]
    const old = this.#old[this.#random() < 0.8 ? 0 : 1] as { broker: ApacheFake; host: Host }
    const host = this.#random() < 0.75 ? replica : old.host
    if (host === undefined || !host.isUp) return
    const name = host instanceof Replica ? host.address : old.broker.address
    const forMs = this.#random() * (this.#random() < 0.3 ? 12_000 : 1_500)
    const kind = this.#random()
    host.reachesOld = host instanceof Replica && this.#random() < 0.6
    if (kind < 0.3) host.pausedUntilMs = this.#nowMs + forMs
    else if (kind < 0.6) host.cutUntilMs = this.#nowMs + forMs
    else
      this.#kill(host, forMs, () =>
        host instanceof Replica ? this.#start(host) : this.#restart(old.broker),
      )
    this.#note(
      kind < 0.3 ? 'pause' : kind < 0.6 ? 'partition' : 'kill',
      `${name} ${Math.round(forMs)}`,
    )
  }

  #kill(host: Host, forMs: number, restart: () => void): void {
    Object.assign(host, { life: host.life + 1, isUp: false, pausedUntilMs: 0 })
    const name =
      host instanceof Replica
        ? host.address
        : this.#old.find((one) => one.host === host)?.broker.address
    for (const [id, { address }] of this.#routes) if (address === name) this.#routes.delete(id)
    this.#later(this.#world, forMs, () => {
      host.isUp = true
      restart()
    })
  }

  #restart(broker: ApacheFake): void {
    broker.restart()
    broker.onRegister()
  }

  #register(id: string, address: string, stateVersion: number): void {
    for (const [other, known] of this.#routes)
      if (known.address === address) this.#routes.delete(other)
    // A name server of 4.9 knows no versions.
    if (this.#isFive && (this.#routes.get(id)?.stateVersion ?? 0) > stateVersion) return
    this.#routes.set(id, { address, stateVersion })
  }

  #isReachable(host: Host): boolean {
    return host.isUp && Math.max(host.pausedUntilMs, host.cutUntilMs) <= this.#nowMs
  }

  /** Commits one entry or elects a leader, and tells the replicas that can be reached. */
  #tickRaft(): void {
    const reachable = this.#replicas.filter((one) => this.#isReachable(one))
    const leader = this.#leader
    const hasLeader =
      leader !== undefined && reachable.includes(leader) && leader.ledTerm === this.#term
    if (reachable.length >= 2 && hasLeader) {
      for (const { entry, onDone } of this.#proposed.splice(0)) this.#commit(entry, onDone)
    } else if (reachable.length >= 2 && this.#random() < 0.3) {
      // The next leader may have some of the proposed entries.
      const kept = randomBetween(this.#random, 0, this.#proposed.length + 1)
      for (const [at, { entry, onDone }] of this.#proposed.splice(0).entries()) {
        if (at < kept) this.#commit(entry, () => {})
        onDone(false)
      }
      const next = reachable[randomBetween(this.#random, 0, reachable.length)] as Replica
      this.#leader = next
      next.ledTerm = ++this.#term
      next.switchover?.onRole(true, this.#term)
      this.#proposed.push({ entry: { term: this.#term }, onDone: () => {} })
      this.#note('election', `${next.address} ${this.#term}`)
    }
    for (const replica of reachable) if (this.#random() < 0.7) this.#inform(replica)
  }

  #commit(entry: Entry, onDone: (ok: boolean) => void): void {
    const { attempt } = entry
    if (attempt?.seal !== undefined && this.#seal === undefined) {
      const { broker } = this.#old[0] as { broker: ApacheFake }
      this.#check(!broker.acceptsSends, 'the old master is fenced at the seal')
      this.#check(this.#acknowledgedEnd <= attempt.seal.endPosition, 'nothing acknowledged is lost')
    }
    if (attempt !== undefined) this.#note(attempt.phase, `${attempt.number} ${attempt.reason}`)
    this.#committed.push(entry)
    onDone(true)
  }

  #inform(replica: Replica): void {
    const { switchover } = replica
    if (replica.ledTerm >= 0 && replica.ledTerm < this.#term) {
      replica.ledTerm = -1
      switchover?.onRole(false, this.#term)
    }
    for (const { term, attempt = switchover?.attempt } of this.#committed.slice(replica.scanned)) {
      if (switchover?.attempt?.phase === 'sealed') break
      replica.journalTerm = term
      switchover?.onJournal(term, attempt)
      if (attempt?.seal === undefined) continue
      const old = new OldBrokers(this.#remote(replica), NAME)
      void new Retirement(old, attempt, attempt.seal, this.#timers(replica), () => {}).work()
    }
    replica.scanned = this.#committed.length
  }

  #propose(replica: Replica, term: number, attempt?: Attempt): Promise<void> {
    const { life } = replica
    return new Promise((resolve, reject) => {
      const onDone = (ok: boolean): void => {
        if (replica.life !== life) return
        this.#later(replica, this.#latencyMs(), () => {
          if (!ok) return reject(new LedgerError('LEADERSHIP_LOST', 'leadership lost'))
          this.#inform(replica)
          resolve()
        })
      }
      const leads = replica.ledTerm === term && term === this.#term && replica.journalTerm === term
      if (leads) this.#proposed.push({ entry: { term, ...(attempt && { attempt }) }, onDone })
      else onDone(false)
    })
  }

  #timers(host: Host): Timers {
    return {
      nowMs: () => this.#nowMs,
      wallMs: () => Math.floor(this.#nowMs),
      after: (delayMs) => new Promise((resolve) => this.#later(host, delayMs, resolve)),
    }
  }

  /** A request may be carried out although its response is lost. */
  #call<Value>(from: Host, to: Host, handle: () => Value, timeoutMs = TIMEOUT_MS): Promise<Value> {
    const { life } = from
    return new Promise((resolve, reject) => {
      const isCut = (): boolean => {
        const ownCutMs = from.reachesOld && !(to instanceof Replica) ? 0 : from.cutUntilMs
        return Math.max(ownCutMs, to.cutUntilMs) > this.#nowMs && from !== to
      }
      const respond = (settle: () => void): void => {
        if (from.life === life && !isCut()) this.#later(from, this.#latencyMs(), settle)
      }
      this.#later(from, to.isUp ? timeoutMs : 1, () =>
        reject(new LedgerError('TIMEOUT', 'no response')),
      )
      if (!to.isUp || isCut()) return
      this.#later(to, this.#latencyMs(), () => {
        try {
          const value = handle()
          respond(() => resolve(value))
        } catch (error) {
          respond(() => reject(error))
        }
      })
    })
  }

  #remote(from: Host): Remote {
    return {
      request: (address, request, timeoutMs) => {
        if (address === NAME_SERVER)
          return this.#call(from, this.#world, () => this.#atNameServer(request))
        // A relay forwards to the master.
        const { broker, host } = this.#old[address === this.#old[1]?.broker.address ? 1 : 0] ?? {}
        return this.#call(
          from,
          host as Host,
          () => (broker as ApacheFake).handle(request),
          timeoutMs,
        )
      },
    }
  }

  #atNameServer({ code, ext = {}, body }: RequestInit): Result {
    if (code === RequestCode.REGISTER_BROKER) {
      const { topicConfigSerializeWrapper: topics } = tableOf(
        parseJsonBody(Buffer.from(body ?? '')),
      )
      const { stateVersion } = tableOf(tableOf(topics).dataVersion)
      this.#register('0', String(ext.brokerAddr), Number(stateVersion))
    }
    const brokerAddrs = Object.fromEntries(
      Array.from(this.#routes, ([id, { address }]) => [id, address]),
    )
    return { code: 0, body: jsonBody({ brokerAddrTable: { [NAME]: { brokerAddrs } } }) }
  }

  #confirm(from: Replica, { term }: Confirmation): Promise<unknown> {
    const promised = this.#replicas.map((to) =>
      this.#call(from, to, () => to.switchover?.promise(term)),
    )
    return Promise.all(promised)
  }

  /** Faults are most telling in the few milliseconds of the switch. */
  #onLog(replica: Replica, line: string): void {
    this.#trace.push(`${Math.round(this.#nowMs)} ${replica.address} ${line}`)
    if (!/holding|fenced|all replicas have|reverting/.test(line)) return
    for (let count = 0; count < 2; count++) {
      if (this.#random() < 0.3)
        this.#later(this.#world, 60 * this.#random() ** 2, () => this.#fault())
    }
  }

  #start(replica: Replica): void {
    const [remote, timers] = [this.#remote(replica), this.#timers(replica)]
    const { broker } = this.#old[0] as { broker: ApacheFake }
    const endOf = (): number =>
      Number(/"maxOffset":(\d+)/.exec(String(broker.handle(STATS).body))?.[1])
    const switchover = new Switchover({
      old: new OldBrokers(remote, NAME),
      routes: new Routes({
        ...{ nameServers: [NAME_SERVER], clusterName: 'c', brokerName: NAME, zoneName: undefined },
        ...{ address: replica.address, toNameServers: remote, toBrokers: remote, timers },
      }),
      journal: {
        write: (term, attempt) => this.#propose(replica, term, attempt),
        stage: (term) => this.#propose(replica, term),
      },
      relay: {
        ...{ isShared: false, encryptedClient: undefined, lacksHeartbeats: false },
        hold: () => {
          replica.isHolding = true
          return timers.after(this.#latencyMs())
        },
        release: () => {
          replica.isHolding = false
        },
        removeDuplicates: async () => {},
      },
      replicas: {
        addresses: this.#replicas.map(({ address }) => address),
        catchUp: () =>
          Promise.all(this.#replicas.map((to) => this.#call(replica, to, () => true))).then(
            () => [],
          ),
        confirm: async (confirmation) => void (await this.#confirm(replica, confirmation)),
      },
      queues: { ends: async () => [['TBW102', 0, endOf()]] },
      senders: { watch: () => {}, findDirect: () => undefined },
      timers,
      log: (line) => this.#onLog(replica, line),
    })
    Object.assign(replica, {
      switchover,
      scanned: 0,
      journalTerm: 0,
      ledTerm: -1,
      isHolding: false,
    })
    void switchover.work()
  }
}
