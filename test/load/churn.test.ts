/**
 * Creates, uses and deletes each kind of resource thousands of times. Afterwards the heap, the
 * metric series, the files and the usage of every limit must be as before.
 */
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { getHeapSnapshot, getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { seededRandom } from '@ringledger/base'
import { RequestCode as Code, encodeCommand, signed } from '@ringledger/protocol'
import {
  commit,
  createGroup,
  createTopic,
  deleteGroup,
  deleteTopic,
  heartbeat,
  pull,
  scrapedLines,
  sendBack,
  sendTo,
  succeed,
  usedLimits,
} from '../../packages/broker/src/service/admin/metrics/limits-fake.ts'
import { TestBroker } from '../../packages/broker/src/service/broker-agent-fake.ts'
import { GROUP_EXPIRY_MS } from '../../packages/broker/src/service/consuming/groups/group-expiry.ts'
import * as lite from '../../packages/broker/src/service/consuming/lite/lite-client-fake.ts'
import { popRequest } from '../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import { call, resource } from '../../packages/broker/src/service/grpc/grpc-client-fake.ts'
import { Client } from '../../packages/broker/src/service/grpc/reader-client-fake.ts'
import {
  COMMIT,
  end,
  ROLLBACK,
  sendHalf,
} from '../../packages/broker/src/service/producing/transactions/transactions-fake.ts'
import { scannedPull } from '../../packages/broker/src/shared/pull-header-fake.ts'
import { readName } from '../../packages/grpc/src/protobuf/names.ts'
import { GrpcCode } from '../../packages/grpc/src/rocketmq/status.ts'

/** Enough for a leak of a few bytes each to show. */
const PER_ROUND = 1_100
/** So many resources of a kind exist at a time. */
const AT_ONCE = 100
/** For what the compiler adds. A smaller leak is found by the name that it keeps. */
const HEAP_NOISE_BYTES = 100_000
const NOISE_BYTES_PER_RESOURCE = 50
const ADMIN = { accessKey: 'admin', secretKey: 'admin-password' }

// Each deletion of a topic syncs several files, which would take minutes on some disks.
fs.fsyncSync = fs.fdatasyncSync = () => {}
syncBuiltinESMExports()
// The collector would otherwise free bytecode between the measurements, which hides a leak.
setFlagsFromString('--no-flush-bytecode')
setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc')

let lastConnectionId = 1

/** In place of a request: enough time passes for a redelivery, but not for a delayed message. */
const PAUSE = Symbol()

function* client(broker, ...requests) {
  const connectionId = ++lastConnectionId
  broker.connect(connectionId)
  for (const request of requests) yield { ...request, connectionId }
  yield PAUSE
  broker.disconnect(connectionId)
}

function lock(topic, consumerGroup, clientId) {
  const mqSet = [{ topic, brokerName: 'broker-a', queueId: 0 }]
  return { code: Code.LOCK_BATCH_MQ, body: JSON.stringify({ consumerGroup, clientId, mqSet }) }
}

/** The life of one resource. Each request that it yields must succeed. */
const KINDS = {
  *topic(broker, name) {
    yield createTopic(name, '+quota.send.messages=1000,+retention.time=1d')
    for (const properties of [{}, { DELAY: '4' }, { TIMER_DELAY_SEC: '30' }])
      yield sendTo(name, properties)
    yield pull(name, 'pullers')
    yield lock(name, 'pullers', 'c')
    broker.post(commit(name, 'pullers'))
    yield popRequest({ topic: name, consumerGroup: 'poppers' })
    yield PAUSE
    yield sendTo(name)
    yield deleteTopic(name)
  },
  *consumerGroup(broker, name) {
    yield createGroup(name, { '+quota.receive.messages': '1000' })
    const sent = yield sendTo('T')
    yield* client(
      broker,
      heartbeat(name, 'CLUSTERING'),
      pull('T', name),
      popRequest({ consumerGroup: name, maxMsgNums: '1' }),
      sendBack(name, sent, '4'),
      sendBack(name, sent, '-1'),
    )
    yield deleteGroup(name)
    for (const prefix of ['%RETRY%', '%DLQ%']) yield deleteTopic(prefix + name)
  },
  broadcastingGroup: (broker, name) =>
    client(broker, heartbeat(name, 'BROADCASTING'), pull('T', name)),
  client: (broker, name) =>
    client(
      broker,
      heartbeat('pullers', 'CLUSTERING', name),
      lock('T', 'pullers', name),
      sendTo('T'),
    ),
  *grpcClient(broker, clientId) {
    const settings = (writer) => resource(writer, 1, 'T').wrap(5, 0).int(1, 1).wrap(2, 0)
    call(broker, 'Telemetry', settings, { clientId })
    assert.ok(broker.agent.services.grpc.clientCount > 0)
    yield PAUSE
    call(broker, 'NotifyClientTermination', () => {}, { clientId })
  },
  *lightQueue(broker, name) {
    const topic = `%LMQ%${name}`
    yield sendTo('T', { INNER_MULTI_DISPATCH: topic })
    yield pull(topic, topic)
    broker.post(commit(topic, topic))
    yield PAUSE
    yield deleteTopic(topic)
  },
  *emptyLightQueue(broker, name) {
    assert.equal(broker.request(pull(`%LMQ%${name}`, `%LMQ%${name}`)), undefined)
    yield PAUSE
  },
  *liteTopic(broker, name) {
    assert.equal(lite.subscribe(broker, name, [name, `${name}-empty`]).code, 0)
    yield sendTo('P', { __LITE_TOPIC: name })
    const [{ receipt }] = lite.got(yield lite.popRequest(name))
    yield { code: Code.ACK_MESSAGE, ext: receipt }
    yield PAUSE
  },
  *transaction(broker, name) {
    const half = sendHalf(broker, name, { PGROUP: name })
    yield PAUSE
    const outcome = half.offset % 2 === 0 ? COMMIT : ROLLBACK
    assert.equal(end(broker, half, outcome, { producerGroup: name }), 0)
  },
}

/** Half of them crash. Each leaves with a message that it has not acknowledged. */
function* reader(broker, clientId) {
  const consumer = new Client(broker, clientId)
  consumer.receive()
  yield sendTo('T')
  assert.equal(consumer.ack(consumer.receive()[0]), GrpcCode.OK)
  yield PAUSE
  if (/[02468]$/.test(clientId)) consumer.terminate()
}

function as(credentials, { code, ext = {}, body = '' }) {
  return signed({ code, ext, body: Buffer.from(body), version: 493 }, credentials)
}

function* user(broker, username) {
  const manage = (code, ext, body = {}) => as(ADMIN, { code, ext, body: JSON.stringify(body) })
  yield manage(Code.AUTH_CREATE_USER, { username }, { password: 'password' })
  const entries = ['Topic:T', 'Group:G'].map((resource) => ({
    resource,
    actions: ['All'],
    decision: 'Allow',
  }))
  const policies = [{ policyType: 'Custom', entries }]
  yield manage(Code.AUTH_CREATE_ACL, { subject: `User:${username}` }, { policies })
  yield manage(Code.UPDATE_USER_QUOTA, { username, attributes: '+quota.send.messages=1000' })
  const credentials = { accessKey: username, secretKey: 'password' }
  const requests = [heartbeat('G', 'CLUSTERING', username), sendTo('T'), pull('T', 'G')]
  yield* client(broker, ...requests.map((request) => as(credentials, request)))
  yield manage(Code.AUTH_DELETE_USER, { username })
}

/** Step by step, because an idle broker saves its tables after every change. */
function liveTogether(broker, lives) {
  for (let responses = []; ; broker.frames()) {
    const steps = lives.map((life, at) => life.next(responses[at]))
    if (steps[0].done) return
    if (steps[0].value === PAUSE) {
      broker.advance(12_000)
      scrapedLines(broker)
      continue
    }
    const opaques = steps.map(({ value }) => broker.post(value))
    broker.run()
    responses = opaques.map((opaque) => broker.responseFor(opaque))
    for (const response of responses) {
      assert.equal(response?.code, 0, `request ${steps[0].value.code}: ${response?.remark}`)
    }
  }
}

function churn(broker, kinds, round) {
  for (const [kind, lifeOf] of Object.entries(kinds)) {
    for (let first = 0; first < PER_ROUND; first += AT_ONCE) {
      const names = Array.from(
        { length: AT_ONCE },
        (_, at) => `round${round}-${kind}-${first + at}`,
      )
      liveTogether(
        broker,
        names.map((name) => lifeOf(broker, name)),
      )
    }
    // The broker deletes some kinds itself.
    letTimePass(broker)
  }
}

function letTimePass(broker) {
  for (let step = 0; step < 8; step++) broker.advance(GROUP_EXPIRY_MS / 4)
  // As retention does when it has passed them. The fake log has no segments that could expire.
  broker.store.state.deletions.forgetBelow(broker.port.endPosition)
  // What the fakes have recorded.
  broker.frames()
  for (const list of [
    broker.disk.started,
    broker.logLines,
    broker.clusterQuestions,
    broker.port.closed,
  ])
    list.length = 0
}

function footprintOf(broker) {
  const files = fs.readdirSync(broker.pathOf(''), { recursive: true })
  return {
    limits: usedLimits(broker),
    series: scrapedLines(broker)
      // Its few series begin with the first read of each kind that misses the cache.
      .filter((line) => !line.startsWith('ringledger_blocking_reads'))
      .map((line) => line.slice(0, line.lastIndexOf(' ')))
      .sort(),
    // The numbered files of the remaining queues and of the key index grow until retention.
    files: files.filter((path) => !/\/(\d{14,}[^/]*|ringledger-crc-\d+)$/.test(path)).sort(),
  }
}

/** Two tables of a fixed size keep recent names, until others take their place. */
function overwriteNameCaches() {
  const frame = encodeCommand({ ...pull('T', 'XXXXXXXX'), opaque: 1 })
  const at = frame.indexOf('XXXXXXXX')
  const random = seededRandom(1)
  for (let count = 0; count < 200_000; count++) {
    frame.write(random().toString(36).slice(2, 10), at)
    scannedPull(frame, 0, frame.length)
    readName(frame, at, at + 8)
  }
}

/** Without compiled code. */
function heapBytes() {
  collectGarbage()
  collectGarbage()
  return getHeapSpaceStatistics()
    .filter(({ space_name }) => /^(old|new|large_object)_space$/.test(space_name))
    .reduce((sum, space) => sum + space.space_used_size, 0)
}

/** The first round fills the bounded caches, and creates the series of the lasting resources. */
async function checkChurn(t, broker, kinds) {
  churn(broker, kinds, 1)
  const before = footprintOf(broker)
  const bytesBefore = heapBytes()
  churn(broker, kinds, 2)
  assert.deepEqual(footprintOf(broker), before)
  const grownBytes = heapBytes() - bytesBefore
  t.diagnostic(`the heap has grown by ${grownBytes} bytes`)
  overwriteNameCaches()
  const snapshot = await text(getHeapSnapshot())
  const remembered = Object.keys(kinds).filter((kind) =>
    new RegExp(`round1-${kind}-\\d`).test(snapshot),
  )
  assert.deepEqual(remembered, [], 'the heap has names of deleted resources')
  const count = PER_ROUND * Object.keys(kinds).length
  const allowedBytes = HEAP_NOISE_BYTES + count * NOISE_BYTES_PER_RESOURCE
  assert.ok(grownBytes < allowedBytes, `the heap has grown by ${grownBytes} bytes`)
}

test('topics, consumer groups, clients, light queues and transactions leave nothing behind', (t) => {
  const broker = new TestBroker({ enableLmq: true, enableMultiDispatch: true }).lead()
  t.after(() => broker.close())
  succeed(broker, createTopic('P', '+message.type=LITE,+lite.topic.expiration=15'))
  succeed(broker, createGroup('G', { '+lite.bind.topic': 'P' }))
  succeed(broker, createTopic('T', '', '2'))
  return checkChurn(t, broker, KINDS)
})

test('users with their ACLs and quotas leave nothing behind', (t) => {
  const whitelist = [Code.GET_BROKER_RUNTIME_INFO]
  const access = {
    authenticationEnabled: true,
    authorizationEnabled: true,
    authenticationWhitelist: whitelist,
    authorizationWhitelist: whitelist,
    firstUsers: [ADMIN],
  }
  const broker = new TestBroker({ access }).lead()
  t.after(() => broker.close())
  succeed(broker, as(ADMIN, createTopic('T')))
  return checkChurn(t, broker, { user })
})

test('the gRPC clients of a broadcasting consumer group leave nothing behind', (t) => {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  succeed(broker, createTopic('T'))
  succeed(broker, createGroup('G', { '+message.model': 'broadcasting' }))
  return checkChurn(t, broker, { reader })
})
