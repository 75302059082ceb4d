/** For each row of the table of limits, the requests that use it up. */
import type { LimitName } from '@ringledger/base'
import { RequestCode as Code, encodeCommand, ResponseCode, signed } from '@ringledger/protocol'
import {
  commit,
  createGroup,
  createTopic,
  heartbeat,
  pull,
  reset,
  sendTo,
} from '../../../packages/broker/src/service/admin/metrics/limits-fake.ts'
import { popRequest } from '../../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import { framed } from '../../../packages/grpc/src/rocketmq/schema.ts'
import { ADMIN } from '../broker/settings.ts'
import { connect } from '../broker/sockets.ts'
import type { Request } from '../clients/client.ts'
import { GrpcChannel } from '../clients/grpc-channel.ts'
import { ClientType, headersOf } from '../clients/grpc-client.ts'
import { CAPACITY, type Load, NUMBERS } from './trial.ts'

const KIB = 1024
const GROUPS = NUMBERS.map((n) => createGroup(`G${n}`))
const TOPICS = NUMBERS.map((n) => createTopic(`T${n}`))
const LITE = [createTopic('P', '+message.type=LITE'), createGroup('L', { '+lite.bind.topic': 'P' })]
const UNACKNOWLEDGED = { invisibleTime: '3600000', maxMsgNums: '1' }
/** Consumer groups that have few may use an eighth on top. */
const WITH_RESERVE = CAPACITY + CAPACITY / 8

function asking(requestOf: (number: number) => Request): Load['use'] {
  return async (n, trial) => (await trial.ask(requestOf(n)))?.code === ResponseCode.SUCCESS
}

function calling(method: string, requestOf: (number: number) => Buffer): Load['use'] {
  return (n, trial) => {
    const headers = headersOf(method, trial.newClient())
    const listener = { onMessage() {}, onEnd() {} }
    new GrpcChannel(trial.address).open(headers, requestOf(n), method === 'Telemetry', listener)
  }
}

function createUser(n: number): Request {
  return { code: Code.AUTH_CREATE_USER, ext: { username: `u${n}` }, body: { password: 'secret' } }
}

function subscribe(n: number): Request {
  const change = { action: 'PARTIAL_ADD', clientId: `c${n}`, group: 'L', topic: 'P' }
  const subscriptionSet = [{ ...change, liteTopicSet: [`l${n}`] }]
  return { code: Code.LITE_SUBSCRIPTION_CTL, body: { subscriptionSet } }
}

const sendHeartbeat = asking((n) => heartbeat('G', 'CLUSTERING', `c${n}`))

export const LOADS: Readonly<Record<LimitName, Load>> = {
  clientMemory: {
    capacity: 256 * KIB,
    // Each client may hold 16 KiB on top (docs/design/client-memory.md).
    stopsAt: [32 * KIB, (256 + 16 * NUMBERS.length) * KIB],
    setUp: [sendTo('T', {}, 'x'.repeat(4_000))],
    use(_, { broker }) {
      const { code, ext } = pull('T', 'G')
      const request = signed({ code, ext: { ...ext, queueOffset: '1' } }, ADMIN)
      const socket = connect({ host: broker.leader.host.address, port: 10_911 }).stopReading()
      socket.on('error', () => {})
      socket.write(Buffer.concat(Array(16).fill(encodeCommand({ ...request, opaque: 1 }))))
    },
  },
  topics: {
    keptIn: 'tables',
    use: asking((n) => (n % 2 === 0 ? createTopic(`T${n}`) : sendTo(`T${n}`))),
  },
  consumerGroups: {
    keptIn: 'tables',
    use: asking((n) => (n % 2 === 0 ? createGroup(`G${n}`) : pull('T', `G${n}`))),
  },
  consumerOffsets: {
    keptIn: 'tables',
    setUp: GROUPS,
    use: asking((n) => (n % 2 === 0 ? commit : reset)('T', `G${n}`)),
  },
  lightQueues: {
    keptIn: 'log',
    use: asking((n) => sendTo('T', { INNER_MULTI_DISPATCH: `%LMQ%${n}` })),
  },
  users: { keptIn: 'tables', use: asking(createUser) },
  userQuotas: {
    keptIn: 'tables',
    setUp: NUMBERS.map(createUser),
    use: asking((n) => ({
      code: Code.UPDATE_USER_QUOTA,
      ext: { username: `u${n}`, attributes: '+quota.send.messages=10' },
    })),
  },
  connections: { use: asking(() => sendTo('T')) },
  producers: { use: sendHeartbeat },
  consumers: { use: sendHeartbeat },
  subscriptionBytes: {
    capacity: 8 * KIB,
    // The subscription that reaches the limit is kept whole.
    stopsAt: [8 * KIB, 10 * KIB],
    use: asking((n) => {
      const { code, body } = heartbeat('G', 'CLUSTERING', `c${n}`)
      return { code, body: body.replace('*', `tag${n}`.padEnd(200, 'x')) }
    }),
  },
  grpcClients: {
    use: calling('Telemetry', () => {
      const publishing = { topics: [{ name: 'T' }] }
      return framed('TelemetryCommand', {
        settings: { clientType: ClientType.PRODUCER, publishing },
      })
    }),
  },
  broadcastReaders: {
    keptIn: 'tables',
    setUp: [createGroup('B', { '+message.model': 'broadcasting' })],
    use: calling('ReceiveMessage', () => {
      const wanted = { batchSize: 1, invisibleDuration: 10_000, longPollingTimeout: 5 }
      const names = { group: { name: 'B' }, messageQueue: { topic: { name: 'T' } } }
      return framed('ReceiveMessageRequest', { ...names, ...wanted })
    }),
  },
  proxiedConsumers: { use: asking(() => popRequest(UNACKNOWLEDGED)) },
  liteClients: { keptIn: 'log', setUp: LITE, use: asking(subscribe) },
  liteSubscriptions: { keptIn: 'log', setUp: LITE, use: asking(subscribe) },
  queueLocks: {
    keptIn: 'log',
    setUp: GROUPS,
    async use(n, trial) {
      const mqSet = [{ brokerName: trial.broker.name, topic: 'T', queueId: 0 }]
      const body = { consumerGroup: `G${n}`, clientId: 'c', mqSet }
      return (await trial.ask({ code: Code.LOCK_BATCH_MQ, body }))?.body.includes('queueId')
    },
  },
  longPolls: { setUp: [createTopic('Empty')], use: asking(() => pull('Empty', 'G')) },
  openPops: {
    keptIn: 'log',
    stopsAt: [WITH_RESERVE, WITH_RESERVE],
    setUp: GROUPS,
    use: asking((n) => popRequest({ ...UNACKNOWLEDGED, consumerGroup: `G${n}` })),
  },
  keyOrderMessages: {
    keptIn: 'log',
    capacity: 80,
    // docs/reference/settings.md: "One consumer group gets at most half of what the others leave."
    stopsAt: [32, 40],
    setUp: [
      {
        code: Code.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
        body: {
          groupName: 'G',
          consumeMessageOrderly: true,
          attributes: { '+order.level': 'key' },
        },
      },
      ...[...NUMBERS, ...NUMBERS].map((_, at) => sendTo('T', { __SHARDINGKEY: `key${at >> 1}` })),
    ],
    use: asking(() => popRequest({ ...UNACKNOWLEDGED, order: 'true' })),
  },
  routedTopics: {
    setUp: TOPICS,
    use: calling('QueryRoute', (n) => framed('QueryRouteRequest', { topic: { name: `T${n}` } })),
  },
  statistics: { setUp: GROUPS, use: asking((n) => pull('T', `G${n}`)) },
  nameServerTopics: {
    use: asking((n) => {
      const queueDatas = [{ brokerName: 'broker-a', readQueueNums: 1, writeQueueNums: 1, perm: 6 }]
      return { code: Code.REGISTER_TOPIC_IN_NAMESRV, ext: { topic: `T${n}` }, body: { queueDatas } }
    }),
  },
  nameServerBrokerGroups: {
    use: asking((n) => ({
      code: Code.REGISTER_BROKER,
      ext: { clusterName: 'Other', brokerName: `b${n}`, brokerAddr: `10.9.0.${n}:1`, brokerId: 0 },
    })),
  },
  nameServerKvCharacters: {
    keptIn: 'nameServer',
    capacity: 2_400,
    stopsAt: [2_290, 2_400],
    use: asking((n) => ({
      code: Code.PUT_KV_CONFIG,
      ext: { namespace: 'N', key: `k${n}`, value: 'x'.repeat(100) },
    })),
  },
}
