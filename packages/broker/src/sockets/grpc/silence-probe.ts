/**
 * Detects a connection that has died without a reset, as when the host of its client, load balancer
 * or forwarding replica vanishes. Invariant: only time in which the broker reads counts as silence.
 */
import { needsWorkaround, type ReportedClient } from '../../shared/client-workarounds.ts'

/** Silence is counted in ticks, so that a stall of this thread counts only once. */
const TICK_MS = 5_000
/** The default of gRPC's own keepalive. */
const SILENT_MS = 20_000
const TOLERATED_SILENT_MS = 120_000

export interface SilenceProbeDependencies {
  ping(): void
  isPaused(): boolean
}

export class SilenceProbe {
  readonly #dependencies: SilenceProbeDependencies
  readonly #listeners = new Set<() => void>()
  #timer: NodeJS.Timeout | undefined

  constructor(dependencies: SilenceProbeDependencies) {
    this.#dependencies = dependencies
  }

  /** Calls `onSilent` unless something arrives in time. Concurrent probes share one PING. */
  start(client: ReportedClient, onSilent: () => void): void {
    this.#listeners.add(onSilent)
    if (this.#timer !== undefined) return
    this.#wait(needsWorkaround(client, 'tolerateSilence') ? TOLERATED_SILENT_MS : SILENT_MS)
    this.#dependencies.ping()
  }

  onRead(): void {
    if (this.#timer !== undefined) this.#stop()
  }

  #wait(leftMs: number): void {
    if (leftMs > 0) {
      const onTick = (): void => this.#wait(leftMs - (this.#dependencies.isPaused() ? 0 : TICK_MS))
      this.#timer = setTimeout(onTick, TICK_MS).unref()
      return
    }
    const listeners = [...this.#listeners]
    this.#stop()
    for (const onSilent of listeners) onSilent()
  }

  #stop(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#listeners.clear()
  }
}
