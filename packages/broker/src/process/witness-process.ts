/**
 * Runs a witness from the main thread: an I/O thread, a core thread, and the metrics port. It has
 * no client port, registers with no name server and uses no bucket.
 */

import type { Worker } from 'node:worker_threads'
import type { Succession } from '@ringledger/base'
import {
  type DebugSink,
  isLogged,
  LedgerError,
  type LogSink,
  logEvent,
  whenEnded,
  workerUrl,
  writeNote,
} from '@ringledger/base'
import { allocateLedgerShared } from '@ringledger/engine/log-memory'
import { startIoWorker } from '@ringledger/io'
import { type NodeSettings, waitingToJoin } from '@ringledger/settings'
import { mainUtilization } from '../metrics/thread-times.ts'
import { ledgerSettingsOf } from '../settings/ledger-settings.ts'
import { withListenAddresses } from '../settings/listen-addresses.ts'
import { currentLevel } from '../settings/log-level.ts'
import { FileBudget } from '../shared/file-budget.ts'
import { allocatePulses } from '../shared/pulses.ts'
import type { TellProgress } from '../shared/start-progress.ts'
import type { CoreNote, WitnessWorkerData } from '../shared/wiring.ts'
import { BrokerMetrics } from './broker-metrics.ts'
import { BrokerThreads } from './broker-threads.ts'
import { CoreWatch } from './core-watch.ts'
import { addWitnessSamples } from './node-samples.ts'
import { type BrokerStatus, idleState, type NodeState, type RunningBroker } from './node-state.ts'
import { waitForStore } from './wait-for-store.ts'

/** Half of it takes what a leader has in flight. Only the I/O thread reads a witness's arena. */
const ARENA_BYTES = 18 * 1024 * 1024

export class WitnessProcess implements RunningBroker {
  readonly #settings: NodeSettings
  readonly #log: LogSink
  readonly #debugLog: DebugSink | undefined
  readonly #place: number
  readonly #files: FileBudget
  readonly #threads: BrokerThreads
  readonly #coreWatch: CoreWatch
  readonly #metrics: BrokerMetrics | undefined
  readonly #serving = Promise.withResolvers<void>()
  readonly #failed = Promise.withResolvers<never>()
  readonly whenServing: Promise<void> = this.#serving.promise
  readonly whenFailed: Promise<never> = this.#failed.promise
  readonly #utilization = mainUtilization()
  readonly #state: NodeState = idleState('follower')
  readonly #onSuperseded: (succession: Succession) => void
  #followerProblem = 'this witness is starting'
  #workers: { readonly io: Worker; readonly core: Worker } | undefined
  #isClosing = false

  /** `place`: 1 for the first replica of the process. */
  constructor(
    settings: NodeSettings,
    log: LogSink,
    debugLog: DebugSink | undefined,
    place: number,
    onSuperseded: (succession: Succession) => void,
  ) {
    this.#onSuperseded = onSuperseded
    // Without a group address, the metrics do not check one.
    this.#settings = { ...withListenAddresses(settings), groupAddress: '' }
    this.#log = (level, line, event) => {
      if (isLogged(level, currentLevel(settings))) log(level, line, event)
    }
    this.#debugLog = debugLog
    this.#place = place
    this.#files = FileBudget.reserve(settings)
    this.#coreWatch = new CoreWatch(settings, this.#log)
    this.#threads = new BrokerThreads((reason, code) => this.#onThreadFailed(reason, code), place)
    this.whenFailed.catch(() => {})
    const { metrics } = this.#settings
    this.#metrics =
      metrics &&
      new BrokerMetrics({
        settings: this.#settings,
        metrics,
        status: () => this.#coreWatch.correct(this.#state),
        probed: () => ({
          followerProblem: this.#followerProblem,
          isStopping: this.#isClosing,
          sinceLeadingMs: Number.POSITIVE_INFINITY,
        }),
        log: this.#log,
      })
  }

  async start(tellProgress: TellProgress): Promise<void> {
    try {
      await this.#metrics?.listen()
      await waitForStore(this.#settings, this.#log, tellProgress)
      await this.#startThreads()
    } catch (error) {
      await this.abort()
      throw error
    }
  }

  /** Stops like a crash. */
  abort(): Promise<void> {
    this.#isClosing = true
    return this.close()
  }

  async #startThreads(): Promise<void> {
    const settings = this.#settings
    const ledger = ledgerSettingsOf(settings)
    const shared = allocateLedgerShared({
      ...ledger,
      arenaBytes: Math.min(ledger.arenaBytes, ARENA_BYTES),
    })
    this.#threads.addPipes([shared.coreBell])
    const { worker: io, recovered } = await startIoWorker(
      {
        config: ledger.store,
        arena: shared.arena,
        port: shared.ioPort,
        coreDoorbell: shared.coreBell,
      },
      this.#threads.nameOf('io'),
    )
    this.#threads.watch(io, 'io')
    for (const line of recovered.report) this.#log('info', line)
    this.#metrics?.start((samples, elections) => {
      addWitnessSamples(samples, {
        settings,
        shared,
        place: this.#place,
        status: this.#coreWatch.correct(this.#state),
        elections,
      })
    })
    const pulses = allocatePulses(0)
    const core = await this.#threads.start<CoreNote>({
      name: 'core',
      entry: workerUrl('../core/witness.worker.ts', import.meta.url),
      data: { settings, shared, recovered, pulses } satisfies WitnessWorkerData,
      until: 'joined',
      onNote: (note) => this.#onNote(note),
    })
    this.#workers = { io, core }
    this.#coreWatch.start(pulses)
    if (this.#state.members.length === 0) this.#log('info', waitingToJoin(settings))
  }

  #onNote(note: CoreNote): void {
    const state = this.#state
    if (note.kind === 'log') writeNote(note, this.#log, this.#debugLog)
    else if (note.kind === 'joined') state.peerPort = note.peerPort
    else if (note.kind === 'role') this.#onRole(note)
    else if (note.kind === 'readiness') this.#followerProblem = note.problem
    else if (note.kind === 'diskFull') state.diskFull = note.full
    else if (note.kind === 'health') state.health = note.health
    else if (note.kind === 'damaged') state.damagedEntries = note.entries
    else if (note.kind === 'members') this.#onMembers(note.members)
    else if (note.kind === 'superseded') this.#onSuperseded(note.succession)
    else if (note.kind === 'halted') {
      const code = note.diskFailed ? 'DISK_FAILED' : 'CLOSED'
      this.#threads.fail(`the replica left its broker group: ${note.reason}`, code)
    }
    if (state.leaderId !== '' && this.#followerProblem === '') this.#serving.resolve()
  }

  #onRole({ role, term, leaderId, reason }: Extract<CoreNote, { kind: 'role' }>): void {
    const state = this.#state
    if (role === state.role && term === state.term && leaderId === state.leaderId) return
    Object.assign(state, { role, term, leaderId })
    this.#metrics?.elections.onRole(role, leaderId, reason)
    const leader = leaderId === '' ? 'no leader known' : `leader ${leaderId}`
    if (role === 'follower') this.#log('info', `witness in term ${term}, ${leader} (${reason})`)
  }

  #onMembers(members: NodeState['members']): void {
    const { dLegerSelfId: replica, dLegerGroup: group } = this.#settings
    const isIn = (list: NodeState['members']): boolean => list.some(({ id }) => id === replica)
    if (isIn(this.#state.members) && !isIn(members)) {
      const line = `${replica} was removed from the broker group ${group} and can be stopped`
      logEvent(this.#log, line, 'raft.replica_removed', { replica })
    }
    this.#state.members = members
  }

  #onThreadFailed(reason: string, code: 'CLOSED' | 'DISK_FAILED'): void {
    this.#isClosing = true
    this.#state.failure = reason
    const fields = { replica: this.#settings.dLegerSelfId, cause: code }
    logEvent(this.#log, `${reason}; stopping the witness`, 'process.thread_failed', fields)
    this.#failed.reject(new LedgerError(code, reason))
  }

  status(): BrokerStatus {
    return { ...this.#state, mainUtilization: this.#utilization() }
  }

  /** No client knows a witness's address. */
  moveTo(): void {}

  /** Whichever data replica follows a witness transfers leadership to the preferred one. */
  preferLeader(): void {}

  async close(): Promise<void> {
    const isRunning = !this.#isClosing && this.#workers !== undefined
    this.#isClosing = true
    this.#coreWatch.stop()
    this.#threads.expectExits()
    await this.#metrics?.close()
    if (isRunning && this.#workers !== undefined) {
      const { io, core } = this.#workers
      const ended = Promise.all([whenEnded(io), whenEnded(core)])
      core.postMessage({ kind: 'close' })
      await ended
    }
    await this.#threads.terminate()
    this.#files.release()
  }
}
