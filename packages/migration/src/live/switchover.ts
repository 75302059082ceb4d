/**
 * Moves the clients from the old master to the new broker group, or back. Every replica has one,
 * and the leader's acts (docs/design/live-migration.md). Invariants:
 * - The seal is proposed only while the master is fenced and every replica has confirmed its end.
 * - A replica lifts the fence only if its own attempt can no longer be sealed, or if it leads and
 *   has committed the revert. Meanwhile it confirms nothing, so no other leader can seal either.
 */
import { type EventLog, LedgerError } from '@ringledger/base'
import { RequestCode } from '@ringledger/protocol'
import type { StateRecord } from '@ringledger/store/state'
import type { Confirmation, SwitchOptions } from './control.ts'
import type { QueueEnd } from './journal-messages.ts'
import { type Master, type OldBrokers, stampOf, TUNING_MS } from './old-brokers.ts'
import {
  type CopiedQueues,
  hasTimer,
  readOldTables,
  type VerifiedQueues,
  verifyQueues,
  withoutDeletedMessages,
} from './old-tables.ts'
import type { Attempt } from './records.ts'
import { bodyOf, messageOf, type Timers } from './remote.ts'
import type { Routes } from './routes.ts'

const ROUND_MS = 1_000
const RETRY_MS = 100
/** Clients refresh their routes in this part of the wait. Their old long polls end in the rest. */
const ROUTE_SHARE = 0.62
/** Of the wait: by then no message may reach the master past the relay. */
const DIRECT_SHARE = 0.8
/** Apache 5 records the end of a transaction after `transactionOpBatchInterval`. */
const OP_RECORD_MS = 40

export interface Journal {
  /** Resolves when the entry is committed and `onJournal` has got it. */
  write(term: number, entry: Attempt): Promise<void>
  /** The records take effect only if the seal follows them. */
  stage(term: number, records: readonly StateRecord[], queueEnds: QueueEnd[]): Promise<void>
}

export interface Relay {
  isShared: boolean
  readonly encryptedClient: string | undefined
  readonly lacksHeartbeats: boolean
  hold(): Promise<void>
  release(): void
  removeDuplicates(): Promise<void>
}

export interface Replicas {
  /** The addresses of their relays. */
  readonly addresses: readonly string[]
  /** The ids of those that do not reach this end of the master's log soon. @throws LedgerError if one cannot */
  catchUp(endPosition: number): Promise<string[]>
  /** `awaitedIds` has the ids of those that have not confirmed yet. */
  confirm(confirmation: Confirmation, awaitedIds: Set<string>): Promise<void>
}

export interface SwitchoverDependencies {
  readonly old: OldBrokers
  /** The master when the copy began. After a failover the name servers may not list it. */
  readonly firstMaster?: string
  readonly routes: Routes
  readonly journal: Journal
  readonly relay: Relay
  readonly replicas: Replicas
  readonly queues: CopiedQueues
  readonly senders: {
    watch(): void
    /** Ends the watch. Returns a client that has sent to the master past the relay. */
    findDirect(): string | undefined
  }
  readonly timers: Timers
  readonly log: EventLog
}

/** An attempt of this replica. */
class Run {
  readonly term: number
  readonly master: Master
  readonly attempt: Attempt
  readonly options: SwitchOptions
  step: 'verifying' | 'moving' | 'switching' = 'verifying'
  waitEndsMs = 0
  isSealProposed = false
  /** A change at an old broker or a name server, which a revert must not overtake. */
  change: Promise<unknown> = Promise.resolve()
  #failure: Error | undefined
  #interrupt: (error: Error) => void = () => {}

  constructor(term: number, master: Master, attempt: Attempt, options: SwitchOptions) {
    this.term = term
    this.master = master
    this.attempt = attempt
    this.options = options
  }

  cancel(reason: string): void {
    if (this.isSealProposed) return
    this.#failure ??= new LedgerError('CLOSED', reason)
    this.#interrupt(this.#failure)
  }

  /** Starts the work and waits for it, unless the attempt is cancelled. One at a time. */
  async do<Result>(work: () => Promise<Result>): Promise<Result> {
    if (this.#failure !== undefined) throw this.#failure
    const result = await new Promise<Result>((resolve, reject) => {
      this.#interrupt = reject
      work().then(resolve, reject)
    })
    if (this.#failure !== undefined) throw this.#failure
    return result
  }

  doChange<Result>(work: () => Promise<Result>): Promise<Result> {
    return this.do(() => {
      const change = work()
      this.change = change.catch(() => {})
      return change
    })
  }
}

function heldTooLong({ holdLimitMs }: SwitchOptions, awaitedIds: ReadonlySet<string>): string {
  const waiting = awaitedIds.size === 0 ? '' : `, waiting for ${[...awaitedIds].join(' and ')}`
  return `requests were held for ${holdLimitMs} ms without a seal${waiting}`
}

export class Switchover {
  /** Why the old broker group is not restored yet; empty if it is, or if nobody knows. */
  problem = ''
  warning = ''
  isRestored = false
  /** Set from the hold until a revert. */
  heldSinceMs: number | undefined
  readonly #dependencies: SwitchoverDependencies
  #journalTerm = 0
  #attempt: Attempt | undefined
  #leaderTerm = -1
  /** This replica has confirmed an end to the leader of this term. */
  #promisedTerm = 0
  #run: Run | undefined
  #isRestoring = false
  #restoredSinceMs = 0
  /** The attempt that ended before any client was moved. */
  #harmlessAttempt = 0
  #isClosed = false
  #wake: () => void = () => {}
  #isWoken = false

  constructor(dependencies: SwitchoverDependencies) {
    this.#dependencies = dependencies
  }

  get attempt(): Attempt | undefined {
    return this.#attempt
  }

  /** This replica is the leader, and knows every earlier decision. */
  get leads(): boolean {
    const term = this.#leaderTerm
    return term === this.#journalTerm && term >= this.#promisedTerm && !this.#hasEnded
  }

  get step(): Run['step'] | undefined {
    return this.#run?.step
  }

  get remainingMs(): number {
    const reverted = this.isRestored ? this.#restoredSinceMs + (this.#attempt?.waitMs ?? 0) : 0
    return Math.max(0, (this.#run?.waitEndsMs ?? reverted) - this.#dependencies.timers.nowMs())
  }

  get #hasEnded(): boolean {
    return this.#isClosed || this.#attempt?.phase === 'sealed'
  }

  onRole(leads: boolean, term: number): void {
    this.#leaderTerm = leads ? term : -1
    this.#onChange()
  }

  onJournal(term: number, attempt: Attempt | undefined): void {
    if (attempt?.number !== this.#attempt?.number) this.isRestored = false
    this.#journalTerm = term
    this.#attempt = attempt
    this.#onChange()
  }

  /** Before this replica confirms an end. @throws LedgerError BUSY */
  promise(term: number): void {
    const mayLiftFence = this.#isRestoring || (this.#run !== undefined && this.#run.term !== term)
    if (mayLiftFence || term < Math.max(this.#journalTerm, this.#leaderTerm)) {
      throw new LedgerError('BUSY', 'it is reverting an attempt, or knows a newer leader')
    }
    this.#promisedTerm = Math.max(this.#promisedTerm, term)
  }

  /** Returns the number of the attempt. @throws LedgerError if none can begin now */
  async begin(options: SwitchOptions): Promise<number> {
    const { old, routes, replicas, firstMaster } = this.#dependencies
    const members = await routes.members()
    const master = await old.findMaster(members.flatMap(({ 0: address }) => address ?? []))
    const { bootedAt } = await old.rangeOf(master.address)
    const before = this.#attempt
    if (!this.leads) throw new LedgerError('NOT_LEADER', 'this replica is not the leader')
    const isSettled = before === undefined || before.phase === 'reverted'
    if (this.#run !== undefined || !isSettled || master.settings.brokerId !== '0') {
      throw new LedgerError('BUSY', 'the last attempt has not ended')
    }
    const isOther = (one: string): boolean =>
      one !== master.address && !replicas.addresses.includes(one)
    const others = [...new Set(members.flatMap((one) => Object.values(one)))].filter(isOther)
    const earlier = before === undefined ? [] : [before.master, ...before.others, ...before.absent]
    if (firstMaster !== undefined && !earlier.includes(firstMaster)) earlier.push(firstMaster)
    const attempt: Attempt = {
      ...{ number: (before?.number ?? 0) + 1, phase: 'moving', reason: '', waitMs: options.waitMs },
      ...{ master: master.address, bootedAt, others, saved: old.savedOf(master) },
      absent: earlier.filter((one) => isOther(one) && !others.includes(one)),
      stamp: stampOf(replicas.addresses),
      electsMaster: master.mode !== 'Master/Slave',
    }
    this.#run = new Run(this.#leaderTerm, master, attempt, options)
    this.warning = ''
    this.#onChange()
    return attempt.number
  }

  /** @throws LedgerError BAD_REQUEST if there is nothing to abort */
  abort(): void {
    if (this.#run === undefined || this.#run.isSealProposed) {
      throw new LedgerError('BAD_REQUEST', 'no attempt is in progress that could be aborted')
    }
    this.#run.cancel('the operator aborted it')
  }

  /** Resolves at the seal, or when this replica stops. Never rejects. */
  async work(): Promise<void> {
    const { relay } = this.#dependencies
    while (!this.#hasEnded) {
      if (this.#run !== undefined) await this.#carryOut(this.#run)
      if (this.leads && this.#attempt !== undefined) await this.#keepReverted()
      const phase = this.#attempt?.phase
      if (this.#run === undefined) relay.isShared = phase === 'reverting' || phase === 'reverted'
      if (relay.isShared && this.#run === undefined) await relay.removeDuplicates()
      const isUrgent = this.leads && phase !== undefined && !this.isRestored
      await this.#pause(isUrgent ? RETRY_MS : ROUND_MS)
    }
  }

  /** An attempt in progress is reverted first, as far as that is possible at once. */
  close(): void {
    this.#run?.cancel('its leader was stopped')
    this.#isClosed = true
    this.#onChange()
  }

  #onChange(): void {
    const run = this.#run
    if (run !== undefined && !(this.leads && this.#leaderTerm === run.term)) {
      run.cancel('the leader of the new broker group changed')
    }
    this.#isWoken = true
    this.#wake()
  }

  async #pause(delayMs: number): Promise<void> {
    if (!this.#isWoken) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve
        void this.#dependencies.timers.after(delayMs).then(resolve)
      })
    }
    this.#isWoken = false
  }

  async #carryOut(run: Run): Promise<void> {
    const { old, journal, queues, timers, senders } = this.#dependencies
    try {
      await run.do(() => journal.write(run.term, run.attempt))
      const verify = (): Promise<VerifiedQueues> =>
        run.do(() => verifyQueues(old.remote, run.master.address, queues, timers))
      const verified = await verify()
      await this.#moveClients(run)
      // The ends of surplus queues must be recent.
      await this.#switch(run, verified.surplus.length > 0 ? await verify() : verified)
    } catch (error) {
      senders.findDirect()
      await this.#giveUp(run, messageOf(error))
    }
    this.#run = undefined
  }

  async #moveClients(run: Run): Promise<void> {
    const { old, routes, relay, senders, timers, log } = this.#dependencies
    const { attempt, master, term } = run
    await this.#catchUp(run)
    await run.do(() => routes.readTopics(master))
    run.step = 'moving'
    run.waitEndsMs = timers.nowMs() + run.options.waitMs
    relay.isShared = true
    await run.doChange(() => old.prepare(attempt))
    await run.doChange(() => routes.register(term))
    // If the name servers prefer the master's registration, that shows before clients have moved.
    await run.doChange(() => old.poke(master.address))
    const { waitMs } = run.options
    const beganMs = timers.nowMs()
    run.waitEndsMs = beganMs + waitMs
    log(`live migration: routes name the relay; switching in ${waitMs / 1_000} s`)
    let tunedMs: number | undefined
    for (;;) {
      await run.do(() => timers.after(Math.min(ROUND_MS, Math.max(RETRY_MS, waitMs / 10))))
      const waitedMs = timers.nowMs() - beganMs
      relay.isShared = waitedMs < ROUTE_SHARE * waitMs
      if (waitedMs >= DIRECT_SHARE * waitMs) senders.watch()
      if (tunedMs === undefined && waitedMs >= waitMs - TUNING_MS) {
        tunedMs = (await run.doChange(() => old.tune(attempt))) + timers.nowMs()
      }
      const behindIds = await this.#checkAll(run)
      const isReady = behindIds.length === 0 && timers.nowMs() >= (tunedMs ?? 0)
      const isOverdue = waitedMs >= 2 * waitMs + ROUND_MS
      if (waitedMs >= waitMs && isReady && (isOverdue || !relay.lacksHeartbeats)) return
      if (isOverdue && waitedMs >= 10 * ROUND_MS + TUNING_MS) {
        const which = behindIds.join(' and ') || 'a replica'
        throw new LedgerError('BUSY', `the copy of ${which} does not keep up with the old master`)
      }
    }
  }

  /** Also renews the registration. Returns the replicas that have not caught up. */
  async #checkAll(run: Run): Promise<string[]> {
    const { routes, relay } = this.#dependencies
    await run.do(() => routes.expectRelay())
    await run.do(() => routes.readTopics(run.master))
    await run.doChange(() => routes.register(run.term))
    if (relay.encryptedClient !== undefined) {
      throw new LedgerError('BAD_REQUEST', `the client ${relay.encryptedClient} uses TLS`)
    }
    // Last, so that little is left to copy while requests are held.
    return await this.#catchUp(run)
  }

  async #catchUp(run: Run): Promise<string[]> {
    const { old, replicas } = this.#dependencies
    const { maxPosition } = await run.do(() => old.expectMaster(run.attempt, 'writable'))
    return await run.do(() => replicas.catchUp(maxPosition))
  }

  async #switch(run: Run, { expired, surplus }: VerifiedQueues): Promise<void> {
    const { old, journal, relay, replicas, senders, timers, log } = this.#dependencies
    const { attempt, master, term, options } = run
    // A rehearsal, so that the master runs no cold code while clients wait.
    await run.do(() => readOldTables(old.remote, master))
    // Read before the fence, behind which the timer's progress may pass undelivered messages.
    const request = { code: RequestCode.GET_TIMER_CHECK_POINT }
    const timer =
      hasTimer(master) && (await run.do(() => bodyOf(old.remote, master.address, request)))
    run.step = 'switching'
    log('live migration: holding requests')
    this.heldSinceMs = timers.nowMs()
    const awaitedIds = new Set<string>()
    void timers.after(options.holdLimitMs).then(() => run.cancel(heldTooLong(options, awaitedIds)))
    await run.do(() => relay.hold())
    const direct = senders.findDirect()
    if (direct !== undefined) {
      const cause =
        'it refreshes its routes less often than the wait allows, or has a fixed address'
      throw new LedgerError(
        'BAD_REQUEST',
        `the client ${direct} still sends to the old master: ${cause}`,
      )
    }
    if ('transactionOpBatchInterval' in attempt.saved)
      await run.do(() => timers.after(OP_RECORD_MS))
    await run.doChange(() => old.fence(attempt))
    log('live migration: the old master is fenced')
    // The tables first: a delivery between the two reads is then repeated, and not lost.
    const tables = await run.do(() => readOldTables(old.remote, master))
    const records = await run.do(() =>
      withoutDeletedMessages(old.remote, master.address, tables.records, surplus),
    )
    const { maxPosition: endPosition } = await run.do(() => old.rangeOf(master.address))
    const end = { term, attempt: attempt.number, master: master.address, endPosition }
    await run.do(() =>
      Promise.all([
        replicas.confirm({ ...end, bootedAt: attempt.bootedAt }, awaitedIds),
        journal.stage(term, records, expired),
      ]),
    )
    log(`live migration: all replicas have the log up to position ${endPosition}`)
    const { maxPosition } = await run.do(() => old.expectMaster(attempt, 'fenced'))
    if (maxPosition !== endPosition) {
      throw new LedgerError('BUSY', `the old master's log grew to ${maxPosition} behind the fence`)
    }
    const seal = {
      endPosition,
      atMs: timers.wallMs(),
      timerCheck: timer ? timer.toString('base64') : '',
    }
    await run.do(() => {
      run.isSealProposed = true
      return journal.write(term, { ...attempt, phase: 'sealed', seal })
    })
  }

  async #giveUp(run: Run, reason: string): Promise<void> {
    const { relay, log } = this.#dependencies
    const reverting = { ...run.attempt, phase: 'reverting', reason } as const
    if (run.isSealProposed && (await this.#isSealed(run, reverting))) return
    const { number: attempt } = run.attempt
    log(`live migration: reverting, because ${reason}`, 'migration.reverted', { attempt })
    if (run.step === 'verifying') this.#harmlessAttempt = attempt
    await run.change
    const release = (): void => {
      if (this.#attempt?.phase === 'sealed') return
      this.heldSinceMs = undefined
      relay.isShared = true
      relay.release()
    }
    await this.#restore(run.attempt, run.term, release)
    // Without a majority there is no next leader to do it.
    while (!this.isRestored && !this.leads && this.#journalTerm <= run.term && !this.#hasEnded) {
      await this.#pause(RETRY_MS)
      await this.#restore(run.attempt, run.term, () => {})
    }
    const isOpen = this.#attempt?.number === attempt && this.#attempt.phase === 'moving'
    if (this.leads && isOpen) await this.#write(reverting)
  }

  /** Waits until the log shows what became of a proposed seal. */
  async #isSealed({ term }: Run, reverting: Attempt): Promise<boolean> {
    while (!this.#hasEnded) {
      if (this.#journalTerm > term || this.#attempt?.phase === 'reverting') return false
      if (!this.leads || !(await this.#write(reverting))) await this.#pause(RETRY_MS)
    }
    // A replica that stops without knowing leaves the decision to the others.
    return true
  }

  async #write(entry: Attempt): Promise<boolean> {
    try {
      await this.#dependencies.journal.write(this.#leaderTerm, entry)
      return true
    } catch {
      return false
    }
  }

  /** Repeated even after the revert, because the fence of a former leader may arrive late. */
  async #keepReverted(): Promise<void> {
    if (this.#attempt?.phase === 'moving') {
      const reason = 'the leader of the new broker group changed'
      this.#dependencies.log(`live migration: reverting, because ${reason}`, 'migration.reverted', {
        attempt: this.#attempt.number,
      })
      await this.#write({ ...this.#attempt, phase: 'reverting', reason })
    }
    const attempt = this.#attempt
    if (!this.leads || attempt === undefined || attempt.phase === 'moving') return
    await this.#restore(attempt, this.#leaderTerm, () => {})
    if (attempt.phase !== 'reverting' || !this.isRestored || !this.leads) return
    const isSettled = this.remainingMs === 0 || attempt.number === this.#harmlessAttempt
    if (isSettled && this.#attempt === attempt) await this.#write({ ...attempt, phase: 'reverted' })
  }

  /** Calls `onTried` as soon as the master accepts writes again, or cannot be made to. */
  async #restore(attempt: Attempt, term: number, onTried: () => void): Promise<void> {
    const { old, timers } = this.#dependencies
    this.#isRestoring = true
    const others = old.restoreOthers(attempt)
    let problem = ''
    try {
      this.warning = (await old.restoreMaster(attempt).finally(onTried)) || this.warning
    } catch (error) {
      if ((await old.otherMaster(attempt)) === undefined) problem = messageOf(error)
    }
    if (!(await others)) problem ||= 'an old slave does not respond, and may still reject sends'
    const routesProblem = await this.#restoreRoutes(attempt, term).catch(messageOf)
    problem ||= routesProblem
    this.#isRestoring = false
    if (problem === '' && !this.isRestored) this.#restoredSinceMs = timers.nowMs()
    this.problem = problem
    this.isRestored = problem === ''
  }

  /** Returns what is still wrong, or ''. */
  async #restoreRoutes(attempt: Attempt, term: number): Promise<string> {
    const { old, routes, replicas } = this.#dependencies
    const masters = (await routes.knownMembers()).map(({ 0: address }) => address)
    const hasRelay = masters.some((one) => one !== undefined && replicas.addresses.includes(one))
    if (masters.length === 0) return 'no name server responds'
    if (!hasRelay && !masters.includes(undefined)) return ''
    const master = await old.findMaster([attempt.master, ...attempt.others]).catch(() => undefined)
    if (master !== undefined) await routes.readTopics(master)
    if (hasRelay) {
      // The first registration displaces the relay of a former leader, the second yields to
      // anybody.
      await routes.register(term).catch(() => {})
      await routes.register(0).catch(() => {})
    }
    if (master !== undefined) await old.poke(master.address)
    return 'the routes do not name the old master yet'
  }
}
