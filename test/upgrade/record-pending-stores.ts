/**
 * Records the sample stores `pending-*` of packages/store/testdata with Apache's 5.5.0
 * broker. They have state that the commit log alone does not show: queues whose messages have all
 * expired, unacknowledged pops, and the less common files of `config/`.
 *
 *     node test/upgrade/record-pending-stores.ts CLASS_PATH PORT plain|dledger|rocksdb
 *
 * The body of a popped message says what became of it: only `open-…` may be redelivered.
 */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type RemotingCommand, RequestCode } from '@ringledger/protocol'
import { eventually } from '../harness/eventually.ts'
import { ask } from '../harness/name-server.ts'
import { ROOT } from '../support/run-command.ts'
import { ApacheBroker, type Settings } from './apache-broker.ts'

type Ext = Record<string, string | number | boolean>

const [classPath = '', port = '', variant = ''] = process.argv.slice(2)
const LONG_MS = 600_000
const SHORT_MS = 2_000
const FILE_BYTES = 131_072
const REVIVE_TOPIC = 'rmq_sys_REVIVE_LOG_DefaultCluster'
const POP_ROLLBACK = 200056
const EXPORT_ROCKSDB_CONFIG_TO_JSON = 355
const UPDATE_AND_GET_GROUP_FORBIDDEN = 353
const VARIANTS: Readonly<Record<string, Settings>> = {
  plain: { enableLmq: 'true', enableMultiDispatch: 'true' },
  dledger: {
    enableDLegerCommitLog: 'true',
    dLegerGroup: 'broker-a',
    dLegerSelfId: 'n0',
    dLegerPeers: `n0-127.0.0.1:${Number(port) + 2}`,
  },
  rocksdb: {
    storeType: 'defaultRocksDB',
    popConsumerKVServiceInit: 'true',
    popConsumerKVServiceEnable: 'true',
    timerRocksDBEnable: 'true',
    timerStopEnqueue: 'true',
    transRocksDBEnable: 'true',
    transWriteOriginTransHalfEnable: 'false',
    indexRocksDBEnable: 'true',
    authenticationMetadataProvider:
      'org.apache.rocketmq.auth.authentication.provider.LocalAuthenticationMetadataProvider',
  },
}

const directory = mkdtempSync(join(tmpdir(), 'pending-store-'))
const store = join(directory, 'store')
const broker = await ApacheBroker.start({
  version: '5.5.0',
  classPath,
  directory,
  settings: {
    brokerName: 'broker-a',
    brokerIP1: '127.0.0.1',
    listenPort: port,
    storePathRootDir: store,
    mappedFileSizeCommitLog: String(FILE_BYTES),
    mappedFileSizeConsumeQueue: '1000',
    mappedFileSizeTimerLog: '102400',
    maxHashSlotNum: '200',
    maxIndexNum: '400',
    maxMessageSize: '32768',
    diskMaxUsedSpaceRatio: '95',
    ...VARIANTS[variant],
  },
})
try {
  await writeExpired()
  await writeMetadata()
  await (variant === 'rocksdb' ? writeRocksDb() : writePops())
  await broker.end('SIGTERM')
  const log = join(store, variant === 'dledger' ? 'dledger-n0/data' : 'commitlog')
  // What retention would do three days later.
  rmSync(join(log, readdirSync(log).sort()[0] as string))
  const target = join(ROOT, `packages/store/testdata/pending-${variant}-5.5.0.tar.gz`)
  const logs = ['--exclude=LOG', '--exclude=OPTIONS-*', '--exclude=timerwheel']
  execFileSync('tar', ['czSf', target, ...logs, '-C', directory, 'store'])
} finally {
  await broker.end('SIGKILL')
  rmSync(directory, { recursive: true })
}

/** Everything here lies in the first commit log file. */
async function writeExpired(): Promise<void> {
  for (const topic of ['Idle', 'Filler', 'Popped', 'Ordered', 'Timed']) await createTopic(topic)
  await request(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, '{"groupName":"G"}')
  const light = variant === 'plain' ? { INNER_MULTI_DISPATCH: '%LMQ%light' } : {}
  for (let n = 0; n < 5; n++) await send('Idle', 0, `idle-${n}`, light)
  for (let n = 0; n < 57; n++) await send('Idle', 1, `unread-${n}`)
  await send('Idle', 2, 'delayed', { DELAY: 1 })
  await reaches('Idle', 2, 1)
  const commit = (consumerGroup: string, topic: string, commitOffset: number) =>
    request(RequestCode.UPDATE_CONSUMER_OFFSET, { consumerGroup, topic, queueId: 0, commitOffset })
  await commit('G', 'Idle', 5)
  if (variant === 'plain') await commit('%LMQ%readers', '%LMQ%light', 3)
  for (let n = 0; n < 7; n++) await send('Filler', 0, 'x'.repeat(20_000))
}

async function writeMetadata(): Promise<void> {
  const mode = { topic: 'Popped', consumerGroup: 'G', mode: 'POP', popShareQueueNum: 2 }
  await request(RequestCode.SET_MESSAGE_REQUEST_MODE, {}, JSON.stringify(mode))
  await request(UPDATE_AND_GET_GROUP_FORBIDDEN, { group: 'G', topic: 'Filler', readable: false })
  await send('Timed', 0, 'delivered', { TIMER_DELAY_MS: SHORT_MS })
  await send('Timed', 0, 'pending', { TIMER_DELAY_MS: LONG_MS })
  await reaches('Timed', 0, 1)
}

async function writePops(): Promise<void> {
  await popAll(['revived'], SHORT_MS)
  await reaches('%RETRY%G_Popped', 0, 1)
  await request(RequestCode.UPDATE_CONSUMER_OFFSET, {
    ...{ consumerGroup: 'G', topic: '%RETRY%G_Popped', queueId: 0, commitOffset: 1 },
  })
  // One for each revive queue.
  for (let n = 0; n < 8; n++) await popAll([`open-${n}`], LONG_MS)
  await ack(await popAll(['acked-0', 'open-beside-acked', 'acked-2'], LONG_MS), 0, 2)
  await configure('enablePopBatchAck=true')
  await ackBatch(await popAll(['batch-0', 'batch-1', 'open-beside-batch'], LONG_MS), 0b011)
  const extended = await popAll(['open-extended'], LONG_MS)
  await request(RequestCode.CHANGE_MESSAGE_INVISIBLETIME, {
    ...extended.ext(0),
    invisibleTime: 2 * LONG_MS,
  })
  await ack(await popAll(['in-order-0', 'open-in-order'], LONG_MS, 'Ordered'), 0)
  // Records that have left the timer, and wait in all revive queues.
  await configure('enableSkipLongAwaitingAck=false\nreviveInterval=3600000')
  await idle(8_000)
  const before = await reviveRecords()
  for (let n = 0; n < 8; n++) await ack(await popAll([`due-${n}`, `open-due-${n}`], SHORT_MS), 0)
  await eventually(async () => ((await reviveRecords()) === before + 16 ? true : undefined), {
    what: 'the records in the revive queues',
  })
  await configure('enablePopBufferMerge=true')
  await ack(await popAll(['buffered-0', 'open-buffered'], LONG_MS), 0)
}

/** Ends with the exports that `upgrade check` asks for. */
async function writeRocksDb(): Promise<void> {
  await ack(await popAll(['acked-0', 'open-0', 'open-1'], LONG_MS), 0)
  await send('Timed', 1, 'half', { TRAN_MSG: true, PGROUP: 'P' }, 4)
  const user = '{"username":"shop","password":"sample","userType":"Normal"}'
  await request(RequestCode.AUTH_CREATE_USER, { username: 'shop' }, user)
  await request(POP_ROLLBACK, {})
  const configType = 'topics;subscriptionGroups;consumerOffsets'
  await request(EXPORT_ROCKSDB_CONFIG_TO_JSON, { configType })
}

interface Popped {
  readonly response: RemotingCommand
  readonly start: number
  /** The header that names the message at this index. */
  ext(index: number): Ext
}

async function popAll(bodies: string[], invisibleTime: number, topic = 'Popped'): Promise<Popped> {
  const start = await endOf(topic, 0)
  for (const body of bodies) await send(topic, 0, body)
  await reaches(topic, 0, start + bodies.length)
  const queue = { consumerGroup: 'G', topic, queueId: 0 }
  const response = await request(RequestCode.POP_MESSAGE, {
    ...queue,
    ...{ maxMsgNums: 32, invisibleTime, pollTime: 0, bornTime: Date.now(), initMode: 0 },
    ...{ expType: 'TAG', exp: '*', order: topic === 'Ordered' },
  })
  const { popTime, reviveQid } = response.ext
  const receipt = `${start} ${popTime} ${invisibleTime} ${reviveQid} 0 broker-a 0`
  const ext = (index: number): Ext => {
    return { ...queue, offset: start + index, extraInfo: `${receipt} ${start + index}` }
  }
  return { response, start, ext }
}

async function ack(popped: Popped, ...indexes: number[]): Promise<void> {
  for (const index of indexes) await request(RequestCode.ACK_MESSAGE, popped.ext(index))
}

async function ackBatch({ response, start }: Popped, mask: number): Promise<void> {
  const { popTime, reviveQid, invisibleTime } = response.ext
  const times = { pt: Number(popTime), it: Number(invisibleTime), rq: Number(reviveQid) }
  const b = Buffer.from([mask]).toString('base64')
  const acks = [{ c: 'G', t: 'Popped', r: '0', so: start, q: 0, b, ...times }]
  await request(RequestCode.BATCH_ACK_MESSAGE, {}, JSON.stringify({ brokerName: 'broker-a', acks }))
}

async function reviveRecords(): Promise<number> {
  let sum = 0
  for (let queueId = 0; queueId < 8; queueId++) sum += await endOf(REVIVE_TOPIC, queueId)
  return sum
}

/** Nothing tells when Apache's revive threads have ended the round that they are in. */
function idle(durationMs: number): Promise<true> {
  const endMs = performance.now() + durationMs
  return eventually(async () => (performance.now() >= endMs ? true : undefined), {
    what: 'the last round of the revive threads',
  })
}

function reaches(topic: string, queueId: number, end: number): Promise<true> {
  return eventually(async () => ((await endOf(topic, queueId)) >= end ? true : undefined), {
    what: `offset ${end} of ${topic}/${queueId}`,
  })
}

async function endOf(topic: string, queueId: number): Promise<number> {
  return Number((await request(RequestCode.GET_MAX_OFFSET, { topic, queueId })).ext.offset)
}

async function createTopic(topic: string): Promise<void> {
  await request(RequestCode.UPDATE_AND_CREATE_TOPIC, {
    ...{ topic, defaultTopic: 'TBW102', readQueueNums: 3, writeQueueNums: 3, perm: 6 },
    ...{ topicFilterType: 'SINGLE_TAG', order: false },
  })
}

async function send(topic: string, queueId: number, body: string, more: Ext = {}, sysFlag = 0) {
  const i = Object.entries({ UNIQ_KEY: `U-${body.slice(0, 20)}`, ...more })
    .map(([name, value]) => `${name}\u0001${value}\u0002`)
    .join('')
  const ext = {
    a: 'P',
    b: topic,
    c: 'TBW102',
    d: 3,
    e: queueId,
    f: sysFlag,
    g: Date.now(),
    h: 0,
    i,
  }
  await request(RequestCode.SEND_MESSAGE_V2, ext, body)
}

async function configure(lines: string): Promise<void> {
  await request(RequestCode.UPDATE_BROKER_CONFIG, {}, `${lines}\n`)
}

function request(code: number, fields: Ext, body = ''): Promise<RemotingCommand> {
  const ext = Object.fromEntries(Object.entries(fields).map(([key, value]) => [key, String(value)]))
  return ask(broker.address, { code, ext, body: Buffer.from(body) })
}
