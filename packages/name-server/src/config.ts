/**
 * The schema of the name server's settings: type, range, default and description, and whether
 * `mqadmin updateNamesrvConfig` can change each at run time. Also lists RocketMQ's keys that have
 * no effect here.
 */
import {
  booleanSetting,
  checkBindAddress,
  choiceSetting,
  integerSetting,
  LOG_LEVELS,
  type LogLevel,
  type Setting,
  type SettingValues,
  textSetting,
} from '@ringledger/base'

const flag = (defaultValue: boolean, doc: string): Setting<boolean> =>
  booleanSetting({ doc, defaultValue })

/** Settings that can change at run time. */
class LiveSchema {
  readonly logLevel: Setting<LogLevel> = choiceSetting<LogLevel>({
    doc: 'Least severe level that is logged. debug adds requests (docs/operate/logs.md). RingLedger only.',
    defaultValue: 'info',
    choices: LOG_LEVELS,
  })
  readonly orderMessageEnable: Setting<boolean> = flag(
    false,
    'Include the order configuration of a topic (mqadmin updateOrderConf) in its route.',
  )
  readonly returnOrderTopicConfigToBroker: Setting<boolean> = flag(
    true,
    'Include the ordered topics in the response to a registration.',
  )
  readonly deleteTopicWithBrokerRegistration: Setting<boolean> = flag(
    false,
    "Remove a broker's queues of a topic that its full registration no longer lists.",
  )
  readonly supportActingMaster: Setting<boolean> = flag(
    false,
    'While a broker group has no master and allows an acting master, report its smallest broker id as 0.',
  )
  readonly enableAllTopicList: Setting<boolean> = flag(
    true,
    'Serve requests for the list of all topics.',
  )
  readonly enableTopicList: Setting<boolean> = flag(
    true,
    'Serve requests for topic lists by cluster, unit and system.',
  )
  readonly needWaitForService: Setting<boolean> = flag(
    false,
    'Reject route requests for waitSecondsForService after the start, so that brokers can register first.',
  )
  readonly waitSecondsForService: Setting<number> = integerSetting({
    doc: 'How long route requests are rejected with needWaitForService.',
    unit: 'seconds',
    defaultValue: 45,
    min: 0,
    max: 3_600,
    takesNearest: true,
  })
  readonly scanNotActiveBrokerInterval: Setting<number> = integerSetting({
    doc: 'Interval between checks for brokers whose heartbeat has expired.',
    unit: 'ms',
    defaultValue: 5_000,
    min: 10,
    max: 600_000,
    takesNearest: true,
  })
}

/** Settings that are read only at startup. */
class StartSchema {
  readonly listenPort: Setting<number> = integerSetting({
    doc: 'Port for clients and brokers.',
    defaultValue: 9876,
    min: 1,
    max: 65535,
  })
  readonly bindAddress: Setting<string> = textSetting({
    doc: 'Local address of the port. 0.0.0.0 means all, including those of IPv6 on a host without IPv4; :: always includes them. Without authentication or allowAnonymous, the default is 127.0.0.1.',
    defaultValue: '0.0.0.0',
    check: checkBindAddress,
  })
  readonly serverChannelMaxIdleTimeSeconds: Setting<number> = integerSetting({
    doc: 'An idle connection is closed after this time.',
    unit: 'seconds',
    defaultValue: 120,
    min: 1,
    max: 86_400,
  })
}

export const liveSchema: LiveSchema = new LiveSchema()
export const startSchema: StartSchema = new StartSchema()

/** Settings that may change while the server runs, under RocketMQ's own key names. */
export type NameServerSettings = SettingValues<LiveSchema>

/** Keys that are accepted, stored and shown, but have no effect here. */
export const NAME_SERVER_IGNORED_KEYS: readonly string[] = [
  'clientRequestThreadPoolNums',
  'clientRequestThreadPoolQueueCapacity',
  'clusterTest',
  'defaultThreadPoolNums',
  'defaultThreadPoolQueueCapacity',
  'enableControllerInNamesrv',
  'enableShutdownGracefully',
  'notifyMinBrokerIdChanged',
  'productEnvName',
  'serverAsyncSemaphoreValue',
  'serverCallbackExecutorThreads',
  'serverNettyWorkerGroupEnable',
  'serverOnewaySemaphoreValue',
  'serverPooledByteBufAllocatorEnable',
  'serverSelectorThreads',
  'serverSocketBacklog',
  'serverSocketRcvBufSize',
  'serverSocketSndBufSize',
  'serverWorkerThreads',
  'shutdownWaitTimeSeconds',
  'standInEnable',
  'unRegisterBrokerQueueCapacity',
  'useEpollNativeSelector',
  'writeBufferHighWaterMark',
  'writeBufferLowWaterMark',
]

/** Keys that no request can change. RocketMQ has the same list in `configBlackList`. */
export const NAME_SERVER_BLACK_LIST: readonly string[] = [
  'configBlackList',
  'configStorePath',
  'kvConfigPath',
  'rocketmqHome',
]
