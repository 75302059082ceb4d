/**
 * The main thread's watch on the core thread, which watches all others. A stuck core thread loses
 * its leadership without ever saying so. Invariant: its last report is not shown while it is stuck.
 */
import { describeDegradation, type LogSink, lagLimitMs, logEvent } from '@ringledger/base'
import type { NodeSettings } from '@ringledger/settings'
import { PULSE_MS, PulseWatch, pulseOf } from '../shared/pulses.ts'
import type { NodeState } from './node-state.ts'

type Settings = Pick<NodeSettings, 'dLegerSelfId' | 'electionTimeoutMs'>

const CAUSE = 'stuck_thread'

export class CoreWatch {
  readonly #settings: Settings
  readonly #log: LogSink
  #timer: NodeJS.Timeout | undefined
  /** 0 below the limit. */
  #stuckMs = 0

  constructor(settings: Settings, log: LogSink) {
    this.#settings = settings
    this.#log = log
  }

  /** Also starts the main thread's own pulse. */
  start(pulses: SharedArrayBuffer, onChange?: () => void): void {
    const { dLegerSelfId: replica, electionTimeoutMs } = this.#settings
    const [watch, pulse] = [new PulseWatch(pulses, 'core'), pulseOf(pulses, 'main')]
    // Counted, so that a pause of the whole process is not taken for one of the core thread.
    let nowMs = 0
    this.#timer = setInterval(() => {
      pulse()
      nowMs += PULSE_MS
      const { lagMs } = watch.slowestThread(nowMs)
      const [wasStuck, isStuck] = [this.#stuckMs > 0, lagMs >= lagLimitMs(electionTimeoutMs)]
      this.#stuckMs = isStuck ? lagMs : 0
      if (isStuck === wasStuck) return
      if (wasStuck) this.#log('info', `the core thread of ${replica} runs again`)
      else
        logEvent(this.#log, this.#description, 'raft.replica_degraded', { replica, cause: CAUSE })
      onChange?.()
    }, PULSE_MS).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  /** The state that the core thread has reported, unless that is stale. */
  correct(state: NodeState): NodeState {
    const stuckMs = this.#stuckMs
    if (stuckMs === 0) return state
    const description = this.#description
    const health = {
      cause: CAUSE,
      thread: 'core',
      description,
      pendingWriteMs: 0,
      stuckMs,
    } as const
    return { ...state, role: 'follower', leaderId: '', serving: false, health }
  }

  get #description(): string {
    return describeDegradation(this.#settings.dLegerSelfId, CAUSE, 'core')
  }
}
