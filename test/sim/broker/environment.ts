/** What nodes and clients see of the simulated world. */
import type { Random } from '@ringledger/base'
import type { FakeDisk } from '@ringledger/io'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import type { NodeSettings } from '../../../packages/settings/src/node-settings.ts'
import { ensure } from '../failure.ts'
import type { SimNetwork } from '../network.ts'
import type { BucketAccess } from './backup/access.ts'
import type { Clocks } from './clocks.ts'
import type { EventLoop } from './event-loop.ts'
import type { History } from './history.ts'
import type { NameServers } from './name-servers.ts'
import type { Scenario } from './settings.ts'
import type { Wires } from './sockets.ts'

/** Faults and producers stop with the fault phase, consumers when they have everything. */
export type Phase = 'setup' | 'trouble' | 'calm' | 'idle'

/** What all broker groups have in common. */
export interface Shared {
  readonly scenario: Scenario
  readonly random: Random
  readonly loop: EventLoop
  readonly wires: Wires
  readonly nameServers: NameServers
  /** Adds a line to the trace and to its digest. */
  say(who: string, text: string): void
  count(what: string): void
}

export interface ClientEnvironment extends Shared {
  readonly history: History
  readonly phase: Phase
}

/** Reads each entry from the first replica that has applied it. */
export interface LogFollower {
  follow(replica: Replica, arena: LogArena, applied: number, firstPosition: number): void
  /** A restore has lost the log from here on. */
  forgetFrom(position: number): void
}

export interface Replica {
  readonly name: string
  readonly settings: NodeSettings
  readonly disk: FakeDisk
}

/** The world as a replica sees it. */
export interface ReplicaEnvironment extends Shared {
  readonly network: SimNetwork
  /** Undefined if nothing compares the queues of the replicas. */
  readonly history: History | undefined
  /** Undefined without a continuous backup. */
  readonly bucket: BucketAccess | undefined
  /** Undefined if no topic has a history. */
  readonly committedLog: LogFollower | undefined
}

/** The world as one broker group and its own clients see it. */
export interface Environment extends ClientEnvironment, ReplicaEnvironment {
  readonly names: readonly string[]
  readonly history: History
  readonly clocks: Clocks
}

/** A part of the workload, with its own promises. */
export interface Model {
  /** What it still waits for after the faults have ended; undefined when it has everything. */
  missing(): string | undefined
}

/** The longest wait for anything that must happen in a healthy broker group. */
const PATIENCE_MS = 45_000
const POLL_MS = 100

/** Waits until `problem` names none. The time starts again whenever `progress` grows. */
export async function awaitNoProblem(
  loop: EventLoop,
  problem: () => string | undefined,
  progress = (): number => 0,
): Promise<void> {
  let [reached, endMs] = [progress(), loop.nowMs + PATIENCE_MS]
  for (let found = problem(); found !== undefined; found = problem()) {
    if (progress() > reached) [reached, endMs] = [progress(), loop.nowMs + PATIENCE_MS]
    ensure(loop.nowMs < endMs, `${PATIENCE_MS / 1000} s without faults, and ${found}`)
    await loop.pass(POLL_MS)
  }
}
