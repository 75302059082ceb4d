/**
 * RocketMQ's Java gRPC producer and push consumers, against RingLedger or one Apache broker
 * behind its proxy. Invariant: a message counts once the consumer's listener has had it.
 */
import { createTopic } from '../../../test/harness/name-server.ts'
import { RocketMqProxy } from '../../../test/harness/proxy.ts'
import { newHome, startJavaClients } from '../../load/applications/java-clients.ts'
import { HEADLINE_PER_SECOND } from '../../load/flow/cases.ts'
import { type BrokerOptions, type KindBroker, startBroker } from '../../load/kinds/broker.ts'
import { processorUs } from '../../load/processor-time.ts'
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
    const { run } = startJavaClients({ directory, remove }, 'grpc', words, true)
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
