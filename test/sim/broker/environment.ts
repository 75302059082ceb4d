/** What nodes and clients see of the simulated world. */
import type { Random } from '@ringledger/base'
import type { SimNetwork } from '../network.ts'
import type { Clocks } from './clocks.ts'
import type { EventLoop } from './event-loop.ts'
import type { History } from './history.ts'
import type { Scenario } from './settings.ts'
import type { Wires } from './sockets.ts'

/** Faults and producers end with the trouble, consumers when they have everything. */
export type Phase = 'setup' | 'trouble' | 'calm' | 'idle'

export interface Environment {
  readonly scenario: Scenario
  readonly names: readonly string[]
  readonly random: Random
  readonly loop: EventLoop
  readonly network: SimNetwork
  readonly wires: Wires
  readonly clocks: Clocks
  readonly history: History
  readonly phase: Phase
  /** Adds a line to the trace and to its digest. */
  say(who: string, text: string): void
  count(what: string): void
}

/** A part of the workload, with its own promises. */
export interface Model {
  /** What it still waits for after the faults have ended; undefined when it has everything. */
  missing(): string | undefined
}
