/** The commands that runbooks for RocketMQ name, against brokers that respond as real ones do. */
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { type BrokerHandler, captured, FakeCluster, runAdmin } from '../cluster-fake.ts'
import { COMMAND_NAMES } from './index.ts'
import { replaced } from './replaced.ts'

/** Every command of RocketMQ 5.5's mqadmin. */
const APACHE =
  'updateTopic updateTopicList deleteTopic updateSubGroup updateSubGroupList setConsumeMode deleteSubGroup updateBrokerConfig updateTopicPerm topicRoute topicStatus topicClusterList addBroker removeBroker resetMasterFlushOffset brokerStatus queryMsgById queryMsgByKey queryMsgByUniqueKey queryMsgByOffset queryMsgTraceById printMsg printMsgByQueue sendMsgStatus brokerConsumeStats producerConnection consumerConnection consumerProgress consumerStatus cloneGroupOffset producer clusterList topicList updateKvConfig deleteKvConfig wipeWritePerm addWritePerm resetOffsetByTime skipAccumulatedMessage updateOrderConf cleanExpiredCQ deleteExpiredCommitLog cleanUnusedTopic startMonitoring statsAll allocateMQ checkMsgSendRT clusterRT getNamesrvConfig updateNamesrvConfig getBrokerConfig getConsumerConfig queryCq sendMessage consumeMessage updateStaticTopic remappingStaticTopic exportMetadata exportConfigs exportMetrics exportMetadataInRocksDB exportPopRecord haStatus getSyncStateSet getBrokerEpoch getControllerMetaData getControllerConfig updateControllerConfig electMaster cleanBrokerMetadata dumpCompactionLog getColdDataFlowCtrInfo updateColdDataFlowCtrGroupConfig removeColdDataFlowCtrGroupConfig setCommitLogReadAheadMode createUser updateUser deleteUser getUser listUser copyUser createAcl updateAcl deleteAcl getAcl listAcl copyAcl rocksDBConfigToJson checkRocksdbCqWriteProgress switchTimerEngine getBrokerLiteInfo getParentTopicInfo getLiteTopicInfo getLiteClientInfo getLiteGroupInfo triggerLiteDispatch'

type Handlers = readonly (readonly [number, BrokerHandler])[]

async function started(t: TestContext, handlers: Handlers = []) {
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  const broker = await cluster.addBroker('broker-a', 0, ['T', 'broker-a'], handlers)
  return { cluster, broker }
}

function responses(body: unknown): BrokerHandler {
  return () => ({ code: 0, body: Buffer.from(JSON.stringify(body)) })
}

test("every command of RocketMQ's mqadmin works, or names its replacement", async () => {
  const here = new Set(COMMAND_NAMES)
  const missing = APACHE.split(' ').filter((name) => !here.has(name) && !(name in replaced))
  assert.deepEqual(missing, [])
  for (const [name, instead] of Object.entries(replaced)) {
    assert.ok(!here.has(name), `${name} is there`)
    const { code, out, err } = await runAdmin([name, '-a', '1', 'x', '--long', 'y'])
    assert.deepEqual([code, out], [1, ''])
    assert.equal(err, `mqadmin: ${name} is not supported: ${instead}\n`)
  }
})

test('commands that are named instead of others exist', () => {
  const here = new Set(COMMAND_NAMES)
  for (const text of Object.values(replaced)) {
    for (const [, name = ''] of text.matchAll(/mqadmin (\w+)/g)) assert.ok(here.has(name), name)
  }
})

test('settings and KV values of name servers are shown and changed', async (t) => {
  const { cluster } = await started(t)
  assert.match((await cluster.run('getNamesrvConfig')).out, /\norderMessageEnable +false\n/)
  await cluster.json('updateNamesrvConfig', '-k', 'orderMessageEnable', '-v', 'true')
  assert.match((await cluster.run('getNamesrvConfig')).out, /\norderMessageEnable +true\n/)
  const rejected = await cluster.run('updateNamesrvConfig', '-k', 'listenPort', '-v', 'many')
  assert.equal(rejected.code, 1)

  const kv = { namespace: 'N', key: 'colour' }
  await cluster.json('updateKvConfig', '-s', 'N', '-k', 'colour', '-v', 'blue')
  assert.equal((await cluster.invokeNameServer(RequestCode.GET_KV_CONFIG, kv)).ext.value, 'blue')
  await cluster.json('deleteKvConfig', '-s', 'N', '-k', 'colour')
  assert.equal((await cluster.invokeNameServer(RequestCode.GET_KV_CONFIG, kv)).ext.value, undefined)
})

test('updateOrderConf sets, shows and deletes the queues of an ordered topic', async (t) => {
  const { cluster } = await started(t)
  const order = (...words: string[]) => cluster.run('updateOrderConf', '-t', 'T', '-m', ...words)
  assert.equal((await order('get')).code, 1)
  assert.equal((await order('put')).code, 64)
  assert.equal((await order('put', '-v', 'broker-a')).code, 64)
  assert.equal((await order('put', '-v', 'broker-a:8;broker-b:4')).code, 0)
  assert.equal((await order('get')).out, 'T: broker-a:8;broker-b:4\n')
  assert.equal((await order('delete')).code, 0)
  assert.equal((await order('get')).code, 1)
})

test('topics and groups from files go to the brokers as they stand there', async (t) => {
  const done = responses({})
  const { cluster, broker } = await started(t, [
    [RequestCode.UPDATE_AND_CREATE_TOPIC_LIST, done],
    [RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST, done],
  ])
  const directory = mkdtempSync(join(tmpdir(), 'lists-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'list.json')
  const topics = [{ topicName: 'A', perm: 6 }, { topicName: 'B' }]
  const text = JSON.stringify(topics, null, 2)
  const run = (name: string) => cluster.run(name, '-c', 'RaftCluster', '-f', path)
  for (const bytes of [text, `\ufeff${text}`]) {
    writeFileSync(path, bytes)
    assert.equal((await run('updateTopicList')).code, 0)
    const { body } = broker.requests.at(-1) ?? assert.fail('nothing was asked')
    assert.deepEqual(JSON.parse(String(body)), { topicConfigList: topics })
  }
  for (const [other, encoding] of [
    [text, 'utf16le'],
    [`\ufeff${text}`, 'utf16le'],
    [text.replace('A', 'Ä'), 'latin1'],
  ]) {
    writeFileSync(path, other, encoding)
    const { code, err } = await run('updateTopicList')
    assert.deepEqual([code, err], [64, `mqadmin: ${path} is not UTF-8; save the file as UTF-8\n`])
  }
  writeFileSync(path, text)
  const wrong = await run('updateSubGroupList')
  assert.deepEqual([wrong.code, wrong.err], [64, `mqadmin: ${path}: entry 1 has no groupName\n`])
  writeFileSync(path, '[{"groupName":"G"}]')
  assert.equal((await run('updateSubGroupList')).code, 0)
  writeFileSync(path, '{"groupName":"G"')
  assert.equal((await run('updateSubGroupList')).code, 64)
})

test("a group's request mode and offsets can be changed", async (t) => {
  const done = responses({})
  const { cluster, broker } = await started(t, [
    [RequestCode.CLONE_GROUP_OFFSET, done],
    [RequestCode.SET_MESSAGE_REQUEST_MODE, done],
  ])
  await cluster.json('cloneGroupOffset', '-s', 'old', '-d', 'new', '-t', 'T')
  const [clone] = broker.asked(RequestCode.CLONE_GROUP_OFFSET)
  assert.deepEqual([clone?.srcGroup, clone?.destGroup, clone?.topic], ['old', 'new', 'T'])
  await cluster.json('setConsumeMode', '-b', broker.address, '-t', 'T', '-g', 'G', '-m', 'pop')
  const { body } = broker.requests.at(-1) ?? assert.fail('nothing was asked')
  const mode = { topic: 'T', consumerGroup: 'G', mode: 'POP', popShareQueueNum: 0 }
  assert.deepEqual(JSON.parse(String(body)), mode)
})

test('limits for cold reads are set, shown and removed', async (t) => {
  const info = { configTable: { G: 500 }, runtimeTable: { H: { coldAcc: 7, coldTotal: 9 } } }
  const { cluster, broker } = await started(t, [
    [RequestCode.UPDATE_COLD_DATA_FLOW_CTR_CONFIG, responses({})],
    [RequestCode.REMOVE_COLD_DATA_FLOW_CTR_CONFIG, responses({})],
    [RequestCode.GET_COLD_DATA_FLOW_CTR_INFO, responses(info)],
  ])
  const on = ['-b', broker.address]
  await cluster.json('updateColdDataFlowCtrGroupConfig', ...on, '-g', 'G', '-v', '500')
  assert.equal(String(broker.requests.at(-1)?.body), 'G=500\n')
  assert.deepEqual(await cluster.json('getColdDataFlowCtrInfo', ...on), { [broker.address]: info })
  await cluster.json('removeColdDataFlowCtrGroupConfig', ...on, '-g', 'G')
  assert.equal(String(broker.requests.at(-1)?.body), 'G')
})

test('producers and what consumers do are shown', async (t) => {
  const client = { clientId: 'c1', clientAddr: '10.0.0.7:1', language: 'JAVA', version: 493 }
  const { cluster, broker } = await started(t, [
    [RequestCode.GET_PRODUCER_CONNECTION_LIST, responses({ connectionSet: [client] })],
    [
      RequestCode.GET_ALL_PRODUCER_INFO,
      responses({ data: { P: [{ ...client, remoteIP: '/10.0.0.7:1', lastUpdateTimestamp: 1 }] } }),
    ],
    [203, () => captured('connectionsOnline')],
    [307, () => captured('runningInfo')],
  ])
  const connected = await cluster.run('producerConnection', '-g', 'P', '-t', 'T')
  assert.match(connected.out, /\nc1 +10\.0\.0\.7:1 +JAVA +V5_4_0\n/)
  const all = await cluster.run('producer', '-b', broker.address)
  assert.match(all.out, /\nP +c1 +10\.0\.0\.7:1 +JAVA +1970-/)
  const status = await cluster.run('consumerStatus', '-g', 'GID')
  assert.equal(status.err, '')
  assert.match(status.out, /^Client +Topic +Broker +Queue +Committed offset +Cached/)
  assert.match(status.out, /\nall subscribe to: /)
  const [, id = ''] = /\n(\S+@\S+) /.exec(status.out) ?? []
  const only = await cluster.run('consumerStatus', '-g', 'GID', '-i', id)
  assert.match(only.out, /\nSettings:\n(.*\n)*PROP_CONSUMEORDERLY +\w+\n/)
  const nobody = await cluster.run('consumerStatus', '-g', 'GID', '-i', 'stranger')
  assert.match(nobody.err, /no consumer stranger of the consumer group GID is online/)
})

test('messages of a queue are printed, filtered and counted', async (t) => {
  const offsets = (offset: number) => () => ({ code: 0, ext: { offset: String(offset) } })
  const { cluster } = await started(t, [
    [RequestCode.PULL_MESSAGE, () => captured('pullBatch')],
    [RequestCode.GET_MIN_OFFSET, offsets(0)],
    [RequestCode.GET_MAX_OFFSET, offsets(1)],
  ])
  const [message] = (await cluster.json('consumeMessage', '-t', 'T', '-c', '1')) as {
    tags: string
    queueOffset: number
    messageId: string
  }[]
  assert.ok(message)
  const byQueue = ['printMsgByQueue', '-t', 'T', '-a', 'broker-a', '-i', '0']
  const found = (await cluster.json(...byQueue)) as { messageId: string }[]
  assert.equal(found[0]?.messageId, message.messageId)
  assert.deepEqual(await cluster.json(...byQueue, '-s', 'none || other'), [])
  const counted = await cluster.run(...byQueue, '-p', 'false', '-f', 'true')
  assert.match(counted.out, /^Tag +Messages\n\S+ +\d+\n$/)
  assert.equal((await cluster.run('printMsg', '-t', 'T', '-c', 'klingon')).code, 64)
  const place = ['queryMsgByOffset', '-t', 'T', '-b', 'broker-a', '-i', '0', '-o']
  const one = (await cluster.json(...place, String(message.queueOffset))) as { messageId: string }
  assert.equal(one.messageId, message.messageId)
  assert.match((await cluster.run(...place, '999')).err, /no message is at offset 999/)
})

test('times of sends are measured at every broker, and a failure ends with 1', async (t) => {
  const { cluster, broker } = await started(t, [
    [RequestCode.SEND_MESSAGE_V2, () => captured('send')],
  ])
  const { sent } = (await cluster.json('checkMsgSendRT', '-t', 'T', '-a', '5', '-s', '10')) as {
    sent: { queueId: number }[]
  }
  assert.deepEqual(
    sent.map(({ queueId }) => queueId),
    [0, 1, 2, 3, 0],
  )
  const rows = (await cluster.json('clusterRT', '-a', '3')) as { broker: string; stored: number }[]
  assert.deepEqual([rows[0]?.broker, rows[0]?.stored], ['broker-a', 3])
  broker.handlers.set(RequestCode.SEND_MESSAGE_V2, () => ({ code: 14, remark: 'no leader' }))
  const failed = await cluster.run('sendMsgStatus', '-b', 'broker-a', '-c', '2')
  assert.equal(failed.code, 1)
  assert.match(failed.out, /no leader/)
})

test('allocateMQ divides the queues evenly, and topicClusterList names the clusters', async (t) => {
  const { cluster } = await started(t)
  const parts = (await cluster.json('allocateMQ', '-t', 'T', '-i', 'a,b,c')) as {
    queues: { queueId: number }[]
  }[]
  const ids = parts.map(({ queues }) => queues.map(({ queueId }) => queueId))
  assert.deepEqual(ids, [[0, 1], [2], [3]])
  assert.deepEqual(await cluster.json('topicClusterList', '-t', 'T'), ['RaftCluster'])
})

test('statsAll adds up what the brokers counted, brokerConsumeStats shows who is behind', async (t) => {
  const stats = {
    statsMinute: { sum: 60, tps: 1 },
    statsHour: { sum: 90, tps: 1 },
    statsDay: { sum: 0, tps: 0 },
  }
  const queue = (id: number) => JSON.stringify({ brokerName: 'broker-a', queueId: id, topic: 'T' })
  const offsetTable = {
    [queue(0)]: { brokerOffset: 70, consumerOffset: 20, lastTimestamp: 1 },
    [queue(1)]: { brokerOffset: 5, consumerOffset: 5, lastTimestamp: 1 },
  }
  const lists = { consumeStatsList: [{ readers: [{ consumeTps: 0, offsetTable }] }], totalDiff: 50 }
  const { cluster, broker } = await started(t, [
    [RequestCode.VIEW_BROKER_STATS_DATA, responses(stats)],
    [RequestCode.QUERY_TOPIC_CONSUME_BY_WHO, responses({ groupList: ['readers'] })],
    [RequestCode.GET_CONSUME_STATS, responses({ consumeTps: 0, offsetTable })],
    [RequestCode.GET_BROKER_CONSUME_STATS, responses(lists)],
  ])
  const flows = await cluster.json('statsAll', '-t', 'T')
  const numbers = { waiting: 50, inTps: 1, outTps: 1, inToday: 90, outToday: 90 }
  assert.deepEqual(flows, [{ topic: 'T', group: 'readers', ...numbers }])
  const behind = (await cluster.json('brokerConsumeStats', '-b', broker.address, '-l', '1')) as {
    queues: { queueId: number; waiting: number }[]
  }
  assert.deepEqual(
    behind.queues.map(({ queueId, waiting }) => [queueId, waiting]),
    [[0, 50]],
  )
})

test('topics, groups and settings are written to files', async (t) => {
  const { cluster } = await started(t, [
    [
      RequestCode.GET_ALL_TOPIC_CONFIG,
      responses({
        topicConfigTable: {
          T: { topicName: 'T', readQueueNums: 4, writeQueueNums: 4 },
          '%RETRY%G': { topicName: '%RETRY%G' },
          TBW102: { topicName: 'TBW102' },
        },
      }),
    ],
    [
      RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG,
      responses({ subscriptionGroupTable: { G: { groupName: 'G' } } }),
    ],
    [RequestCode.GET_BROKER_CONFIG, () => captured('brokerConfig')],
  ])
  const directory = mkdtempSync(join(tmpdir(), 'exports-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const read = (name: string) => JSON.parse(readFileSync(join(directory, name), 'utf8'))
  const into = ['-c', 'RaftCluster', '-f', join(directory, 'new')]
  assert.equal((await cluster.run('exportMetadata', ...into)).code, 0)
  const { topicConfigTable, subscriptionGroupTable } = read('new/metadata.json')
  assert.deepEqual(Object.keys(topicConfigTable), ['T'])
  assert.deepEqual(Object.keys(subscriptionGroupTable), ['G'])
  await cluster.json('exportMetadata', ...into, '-t', '-s')
  assert.deepEqual(Object.keys(read('new/topic.json').topicConfigTable), ['T', '%RETRY%G'])
  await cluster.json('exportConfigs', ...into)
  const { brokerConfigs, clusterScale } = read('new/configs.json')
  assert.equal(brokerConfigs['broker-a'].brokerName, 'broker-a')
  assert.deepEqual(clusterScale, { namesrvSize: 1, masterBrokerSize: 1, slaveBrokerSize: 0 })
})

test('what brokers tell of lite topics is shown field by field', async (t) => {
  const { cluster, broker } = await started(t, [
    [RequestCode.GET_LITE_GROUP_INFO, responses({ group: 'G', totalLagCount: 7 })],
    [RequestCode.TRIGGER_LITE_DISPATCH, () => ({ code: 0 })],
  ])
  const { out } = await cluster.run('getLiteGroupInfo', '-p', 'T', '-g', 'G')
  assert.match(out, /\ntotalLagCount +7\n/)
  assert.deepEqual(broker.asked(RequestCode.GET_LITE_GROUP_INFO), [{ group: 'G', topK: '20' }])
  assert.equal((await cluster.run('triggerLiteDispatch', '-p', 'T', '-g', 'G')).code, 0)
})
