/**
 * RocketMQ's Java gRPC producer and push consumers, against RingLedger or one Apache broker
 * behind its proxy. Invariant: a message counts once the consumer's listener has had it.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { endProcessesIn, OwnProcess } from '../../../test/harness/line-process.ts'
import { createTopic } from '../../../test/harness/name-server.ts'
import { grpcFlow, RocketMqProxy } from '../../../test/harness/proxy.ts'
import { HEADLINE_PER_SECOND } from '../../load/flow/cases.ts'
import { type BrokerOptions, type KindBroker, startBroker } from '../../load/kinds/broker.ts'
import { startLogGrowth } from '../../load/kinds/log-growth.ts'
import { SINGLE, subscribe } from '../../load/kinds/receives.ts'
import { processorUs } from '../../load/processor-time.ts'
import { threadCosts } from '../../load/thread-times.ts'
import { BODY_BYTES, QUEUES } from '../cluster/measure-send.ts'
import type { MetricsSnapshot } from '../scenario.ts'
import { APACHE_CLUSTER, startSingleApache } from './apache.ts'

const TOPIC = 'JavaFlow'
const GROUP = 'java-flow'
const PROXY_MEMORY: readonly string[] = ['-Xms1g', '-Xmx1g']
/** The proxy's default refresh interval, which the tests shorten. */
const PROXY_SETTINGS = {
  rocketMQClusterName: APACHE_CLUSTER,
  topicRouteServiceCacheRefreshSeconds: 20,
}

export const UNLIMITED = 0
export const JAVA_LOADS: readonly { readonly name: string; readonly perSecond: number }[] = [
  { name: 'at full speed', perSecond: UNLIMITED },
  { name: 'at up to 5,000 msg/s', perSecond: HEADLINE_PER_SECOND },
]

export interface JavaShape {
  readonly topics: number
  /** Without consumer groups the results are per send, and otherwise per delivery. */
  readonly groups: number
  readonly perSecond?: number
  /** The producer waits for the consumers after so many messages. */
  readonly burstMessages?: number
}

export const JAVA_SHAPES: Readonly<Record<'send' | 'full' | 'steady' | 'single', JavaShape>> = {
  send: { topics: 1, groups: 0 },
  full: { topics: 1, groups: 10 },
  steady: { topics: 1, groups: 10, perSecond: 500 },
  single: SINGLE,
}

export interface JavaCosts {
  measure(seconds: number): Promise<MetricsSnapshot>
  /** Ends only the clients. */
  stop(): Promise<void>
}

interface Counts {
  readonly sent: number
  /** Deliveries, or sends if there is no consumer group. */
  readonly messages: number
  readonly messagesPerSecond: number
  readonly receives: number
  readonly failed: number
}

export interface JavaFlow {
  /** `allUs`: the CPU time of broker and proxy. @throws Error when messages are not consumed */
  measure(seconds: number, perSecond: number): Promise<MetricsSnapshot>
  stop(): Promise<void>
}

export async function startOwnJavaFlow(options: BrokerOptions = {}): Promise<JavaFlow> {
  return await start(await startBroker(options), false)
}

export async function startApacheJavaFlow(): Promise<JavaFlow> {
  return await start(await startSingleApache(), true)
}

async function start(broker: KindBroker, hasProxy: boolean): Promise<JavaFlow> {
  const { address, nameServer } = broker
  const { directory, remove } = newHome()
  const stop = (): Promise<void> => remove().finally(() => broker.stop())
  try {
    await createTopic(address, nameServer, TOPIC, QUEUES, '+message.type=NORMAL')
    const proxy = hasProxy
      ? await RocketMqProxy.start({ directory, nameServer }, PROXY_MEMORY, PROXY_SETTINGS)
      : undefined
    const usedUs = (): number => processorUs(broker.pid) + (proxy ? processorUs(proxy.pid) : 0)
    const words = [proxy?.endpoint ?? address, TOPIC, GROUP, String(BODY_BYTES), 'plain']
    const run = startClients(directory, words, true)
    const measure: JavaFlow['measure'] = async (seconds, perSecond) => {
      const startUs = usedUs()
      const { messages, messagesPerSecond, failed } = await run(seconds, { perSecond })
      return { messagesPerSecond, allUs: (usedUs() - startUs) / messages, failed }
    }
    return { measure, stop }
  } catch (error) {
    await stop()
    throw error
  }
}

/** Measures each thread of a running leader. */
export async function startJavaCosts(broker: KindBroker, shape: JavaShape): Promise<JavaCosts> {
  const { address, pid, followerPids, access: { credentials, isSecure } = {} } = broker
  const { topics, readers } = await subscribe(broker, shape)
  const names = [topics.join(), readers.map(({ group }) => group).join()]
  const keys = credentials ? [credentials.accessKey, credentials.secretKey] : []
  const access = [isSecure ? 'tls' : 'plain', ...keys]
  const { directory, remove } = newHome()
  const run = startClients(directory, [address, ...names, String(BODY_BYTES), ...access], false)
  const measure = async (seconds: number): Promise<MetricsSnapshot> => {
    const growthBytes = await startLogGrowth(broker, topics[0] as string)
    let counts!: Counts
    const load = async (): Promise<number> => {
      counts = await run(seconds, shape)
      return counts.messages
    }
    const { estimatedLimitPerSecond: _, ...costs } = await threadCosts(pid, load, followerPids)
    const { sent, messages, messagesPerSecond, receives, failed } = counts
    const ofConsumers = receives > 0 && {
      logBytesEach: (await growthBytes(sent)) / messages,
      messagesPerReceive: messages / receives,
    }
    return { ...costs, ...ofConsumers, messagesPerSecond, failed }
  }
  // The start of the clients is not measured.
  await run(0.05, shape).catch((error) => remove().then(() => Promise.reject(error)))
  return { measure, stop: remove }
}

/** `remove` also ends the processes whose logs are there. */
function newHome(): { directory: string; remove: () => Promise<void> } {
  const directory = mkdtempSync(join(tmpdir(), 'ringledger-bench-java-'))
  const removeFiles = (): void => rmSync(directory, { recursive: true, force: true })
  process.once('exit', removeFiles)
  mkdirSync(join(directory, 'logs'))
  const remove = async (): Promise<void> => {
    await endProcessesIn(directory)
    process.off('exit', removeFiles)
    removeFiles()
  }
  return { directory, remove }
}

function startClients(
  directory: string,
  words: readonly string[],
  optimizes: boolean,
): (seconds: number, pace: Partial<JavaShape>) => Promise<Counts> {
  const logPath = join(directory, 'logs', 'clients.log')
  const program = grpcFlow(directory, words, optimizes)
  let counts = Promise.withResolvers<number[]>()
  const clients = new OwnProcess({ ...program, logPath }, (line) => {
    if (line.startsWith('flow ')) counts.resolve(line.split(' ').slice(1).map(Number))
  })
  return async (seconds, { perSecond = UNLIMITED, burstMessages = UNLIMITED }) => {
    counts = Promise.withResolvers()
    const startMs = performance.now()
    clients.write(`${Math.ceil(seconds * 1000)} ${perSecond} ${burstMessages}`)
    const result = await Promise.race([counts.promise, clients.ended()])
    if (!result) throw new Error(`the Java clients have exited:\n${readFileSync(logPath, 'utf8')}`)
    const [sent = 0, consumed = 0, receives = 0, failed = 0, missing = 0] = result
    if (missing > 0 || sent === 0) {
      throw new Error(
        `${consumed} messages were consumed, ${missing} were not, and ${failed} sends failed`,
      )
    }
    const messages = consumed || sent
    const messagesPerSecond = (1000 * messages) / (performance.now() - startMs)
    return { sent, messages, messagesPerSecond, receives, failed }
  }
}
