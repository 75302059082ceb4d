/**
 * A producer and push consumers, either Java's or the generator's imitation of them, and what they
 * cost each thread. Invariant: a message counts once every consumer group's listener has had it.
 */
import { eventually } from '../../../test/harness/eventually.ts'
import { leaderOf } from '../../../test/harness/name-server.ts'
import type { MetricsSnapshot } from '../../scenarios/scenario.ts'
import type { KindBroker } from '../kinds/broker.ts'
import type { Cell } from '../kinds/cells.ts'
import { startLogGrowth } from '../kinds/log-growth.ts'
import { SINGLE, type Subscribed, subscribe } from '../kinds/receives.ts'
import { threadCosts } from '../thread-times.ts'

export type Protocol = Cell['protocol']

/** Both are unlimited if they are absent or zero. */
export interface Pace {
  readonly perSecond?: number
  /** The producer waits for the consumers after so many messages. */
  readonly burstMessages?: number
}

export interface Shape extends Pace {
  readonly topics: number
  /** Without consumer groups the results are per send, and otherwise per delivery. */
  readonly groups: number
}

export const SHAPES: Readonly<Record<'send' | 'full' | 'steady' | 'slow' | 'single', Shape>> = {
  send: { topics: 1, groups: 0 },
  full: { topics: 1, groups: 10 },
  steady: { topics: 1, groups: 10, perSecond: 500 },
  slow: { topics: 1, groups: 3, perSecond: 100 },
  single: SINGLE,
}

export interface Counts {
  readonly sent: number
  /** Deliveries, or sends if there is no consumer group. */
  readonly messages: number
  readonly messagesPerSecond: number
  /** Responses with messages; zero if the client does not show them. */
  readonly receives: number
  readonly failed: number
  /** From the scheduled send to the listener, of Java's clients at a fixed rate. */
  readonly latency?: { readonly p50Ms: number; readonly p99Ms: number }
}

export interface Applications {
  /** Sends for so long, and waits for the consumers. @throws Error when messages are missing */
  run(seconds: number, pace: Pace): Promise<Counts>
  stop(): Promise<void>
}

export type StartApplications = (
  broker: KindBroker,
  protocol: Protocol,
  subscribed: Subscribed,
) => Applications | Promise<Applications>

export interface ApplicationCosts {
  /** The pace is the shape's by default. */
  measure(seconds: number, pace?: Pace): Promise<MetricsSnapshot>
  /** Ends only the clients. */
  stop(): Promise<void>
}

/** Measures each thread of a running leader. */
export async function startCosts(
  start: StartApplications,
  broker: KindBroker,
  protocol: Protocol,
  shape: Shape,
): Promise<ApplicationCosts> {
  const { nameServer, pid, followerPids } = broker
  const subscribed = await subscribe(broker, shape)
  const { topics } = subscribed
  for (const topic of topics) {
    await eventually(() => leaderOf(nameServer, topic), { what: `a route of ${topic}` })
  }
  const clients = await start(broker, protocol, subscribed)
  const measure = async (seconds: number, pace: Pace = shape): Promise<MetricsSnapshot> => {
    const growthBytes = await startLogGrowth(broker, topics[0] as string)
    let counts!: Counts
    const load = async (): Promise<number> => {
      counts = await clients.run(seconds, pace)
      return counts.messages
    }
    const { estimatedLimitPerSecond: _, ...costs } = await threadCosts(pid, load, followerPids)
    const { sent, messages, messagesPerSecond, receives, failed, latency } = counts
    const ofConsumers = receives > 0 && {
      logBytesEach: (await growthBytes(sent)) / messages,
      messagesPerReceive: messages / receives,
    }
    return { ...costs, ...ofConsumers, ...latency, messagesPerSecond, failed }
  }
  // The start of the clients is not measured.
  await clients.run(0.05, shape).catch((error) => clients.stop().then(() => Promise.reject(error)))
  return { measure, stop: () => clients.stop() }
}
