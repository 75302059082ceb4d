/** The core thread of a witness: Raft and its peers, without clients or a broker thread. */
import {
  DebugLog,
  type LogEvent,
  type LogLevel,
  releaseStartMemory,
  systemClock,
} from '@ringledger/base'
import { LedgerCore, type LedgerCoreHooks, shownRole } from '@ringledger/engine/internal'
import { Turn } from '@ringledger/network'
import { Doorbell } from 'sharedarraybuffer-ringbuffer'
import { ledgerSettingsOf } from '../settings/ledger-settings.ts'
import { debugSwitch } from '../settings/log-level.ts'
import type { CoreNote, WitnessWorkerData } from '../shared/wiring.ts'
import { barrierHooks } from './barrier.ts'
import type { CoreEnvironment } from './core-thread.ts'
import { FollowerReadiness } from './follower-readiness.ts'

export class WitnessThread {
  readonly core: LedgerCore
  readonly #note: (note: CoreNote) => void
  readonly #turn = new Turn()
  readonly #bell: { close(): void }
  readonly #readiness = new FollowerReadiness()
  #corruptEntries = 0
  #diskFailed = false

  constructor(
    data: WitnessWorkerData,
    note: (note: CoreNote) => void,
    environment: CoreEnvironment = {},
  ) {
    const { settings, shared, recovered } = data
    this.#note = note
    const hooks = this.#makeHooks(data, environment)
    this.core = new LedgerCore(
      ledgerSettingsOf(settings),
      shared,
      recovered,
      this.#turn,
      hooks,
      environment,
    )
    this.#turn.onEnd(() => {
      this.core.pollStorage()
      this.core.endTurn()
    })
    this.#bell = new Doorbell(shared.coreBell).listen(() => this.#turn.schedule(), 0)
  }

  /** @throws LedgerError PORT_BUSY */
  async start(): Promise<void> {
    await this.core.start()
    this.#showMembers()
    this.#note({ kind: 'joined', peerPort: this.core.peerPort, port: undefined })
  }

  async close(): Promise<void> {
    await this.core.close()
    this.#bell.close()
    this.#note({ kind: 'closed' })
  }

  #makeHooks(
    { settings }: WitnessWorkerData,
    { clock = systemClock }: CoreEnvironment,
  ): LedgerCoreHooks {
    const log = (level: LogLevel, line: string, event?: LogEvent): void =>
      this.#note({ kind: 'log', level, line, event })
    const ledger = ledgerSettingsOf(settings)
    return {
      ...barrierHooks(settings, clock, () => this.core.replica.raft.identity),
      touch: () => this.#turn.schedule(),
      onRole: (raftRole, term, leaderId, _barrierEnd, reason) => {
        const role = shownRole(raftRole, ledger)
        if (role !== raftRole) log('info', `passing on the log to a data replica in term ${term}`)
        this.#report(clock.monotonicMs())
        this.#note({
          kind: 'role',
          role,
          term,
          leaderId: role === raftRole ? leaderId : '',
          reason,
        })
      },
      onTick: () => this.#report(clock.monotonicMs()),
      onHealth: () => this.#note({ kind: 'health', health: this.core.health.view }),
      onFirstRest: releaseStartMemory,
      onMembers: () => this.#showMembers(),
      onDiskFull: (full) => this.#note({ kind: 'diskFull', full }),
      onDiskLevel: (own) => {
        this.#readiness.diskLevel = own
      },
      onStorageFailed: () => {
        this.#diskFailed = true
      },
      onHalted: (reason) => this.#note({ kind: 'halted', reason, diskFailed: this.#diskFailed }),
      onSuperseded: (succession) => this.#note({ kind: 'superseded', succession }),
      onCommit: () => {},
      onTransferred: () => {},
      log,
      debug: new DebugLog(log, debugSwitch(settings), clock),
    }
  }

  #report(nowMs: number): void {
    const { replica, damagedEntries: entries } = this.core
    const problem = this.#readiness.update(replica.raft, Number.POSITIVE_INFINITY, nowMs)
    if (problem !== undefined) this.#note({ kind: 'readiness', problem })
    if (entries !== this.#corruptEntries) this.#note({ kind: 'damaged', entries })
    this.#corruptEntries = entries
  }

  #showMembers(): void {
    this.#note({ kind: 'members', members: this.core.groupView.members, leads: false })
  }
}
