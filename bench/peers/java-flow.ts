/**
 * RocketMQ's Java gRPC producer and push consumer, against one replica of RingLedger or one Apache
 * broker behind its proxy. Invariant: a message counts once the consumer's listener has had it.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { endProcessesIn, OwnProcess } from '../../test/harness/line-process.ts'
import { createTopic } from '../../test/harness/name-server.ts'
import { grpcFlow, RocketMqProxy } from '../../test/harness/proxy.ts'
import { HEADLINE_PER_SECOND } from '../flow/cases.ts'
import { type BrokerOptions, type KindBroker, startBroker } from '../kinds/broker.ts'
import { processorUs } from '../load/processor-time.ts'
import { BODY_BYTES, QUEUES } from '../scenario/measure-send.ts'
import type { MetricsSnapshot } from '../suite/scenario.ts'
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
  const directory = mkdtempSync(join(tmpdir(), 'ringledger-bench-java-'))
  const remove = (): void => rmSync(directory, { recursive: true, force: true })
  process.once('exit', remove)
  const stop = async (): Promise<void> => {
    await endProcessesIn(directory)
    await broker.stop()
    process.off('exit', remove)
    remove()
  }
  try {
    mkdirSync(join(directory, 'logs'))
    await createTopic(address, nameServer, TOPIC, QUEUES, '+message.type=NORMAL')
    const proxy = hasProxy
      ? await RocketMqProxy.start({ directory, nameServer }, PROXY_MEMORY, PROXY_SETTINGS)
      : undefined
    const usedUs = (): number => processorUs(broker.pid) + (proxy ? processorUs(proxy.pid) : 0)
    return { measure: startClients(directory, proxy?.endpoint ?? address, usedUs), stop }
  } catch (error) {
    await stop()
    throw error
  }
}

function startClients(
  directory: string,
  endpoint: string,
  usedUs: () => number,
): JavaFlow['measure'] {
  const logPath = join(directory, 'logs', 'clients.log')
  const program = grpcFlow(directory, [endpoint, TOPIC, GROUP, String(BODY_BYTES)])
  let counts = Promise.withResolvers<number[]>()
  const clients = new OwnProcess({ ...program, logPath }, (line) => {
    if (line.startsWith('flow ')) counts.resolve(line.split(' ').slice(1).map(Number))
  })
  return async (seconds, perSecond) => {
    counts = Promise.withResolvers()
    const [startMs, startUs] = [performance.now(), usedUs()]
    clients.write(`${Math.ceil(seconds * 1000)} ${perSecond}`)
    const result = await Promise.race([counts.promise, clients.ended()])
    if (!result) throw new Error(`the Java clients have exited:\n${readFileSync(logPath, 'utf8')}`)
    const [consumed = 0, failed = 0, missing = 0] = result
    if (missing > 0 || consumed === 0) {
      throw new Error(
        `${consumed} messages were consumed, ${missing} were not, and ${failed} sends failed`,
      )
    }
    return {
      messagesPerSecond: (1000 * consumed) / (performance.now() - startMs),
      allUs: (usedUs() - startUs) / consumed,
      failed,
    }
  }
}
