import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskLevel } from '@ringledger/base'
import { decodeCommand, type RemotingCommand } from '@ringledger/protocol'
import {
  defaultConsumerGroupConfig,
  defaultTopicConfig,
  isBatchTopic,
} from '@ringledger/store/state'
import { TestBroker } from '../../broker-agent-fake.ts'
import {
  jsonIn,
  recorded,
  replay,
  replayAndCompare,
  replayAndCompareShape,
} from '../../recorded-frames-fake.ts'

const GROUP = 'GID_C_54'
const TOPIC = 'Cap54Normal'
const CLIENT = '192.0.2.2@livec'

/** The topics of the recording, a message in `TOPIC`, and a member of `GROUP` that consumed it. */
function brokerInUse(): TestBroker {
  const broker = new TestBroker({ configuration: { flushDiskType: 'SYNC_FLUSH' } }).lead()
  for (const topic of [TOPIC, 'Cap54Order', 'Cap54Req']) {
    broker.agent.context.topics.create(defaultTopicConfig(topic, 4), () => {})
  }
  broker.run()
  const consumer = {
    groupName: GROUP,
    consumeType: 'CONSUME_PASSIVELY',
    messageModel: 'CLUSTERING',
    consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
    subscriptionDataSet: [{ topic: TOPIC, subString: '*', subVersion: 5, expressionType: 'TAG' }],
  }
  const body = JSON.stringify({
    clientID: CLIENT,
    consumerDataSet: [consumer],
    producerDataSet: [{ groupName: 'GID_P_54' }],
  })
  assert.equal(broker.request({ code: 34, body })?.code, 0)
  assert.equal(replay(broker, 'br-310-send-v2-normal')?.code, 0)
  const ext = { consumerGroup: GROUP, topic: TOPIC, queueId: '0', commitOffset: '1' }
  broker.request({ code: 15, ext, oneWay: true })
  broker.advance(200)
  return broker
}

function bodyOf(response: RemotingCommand | undefined): Record<string, unknown> {
  assert.ok(response)
  assert.equal(response.code, 0, response.remark ?? '')
  return jsonIn(response.body) as Record<string, unknown>
}

test('topics are created, shown and deleted as recorded', (t) => {
  const broker = brokerInUse()
  t.after(() => broker.close())
  replayAndCompare(broker, 'br-17-create-topic')
  replayAndCompare(broker, 'br-18-create-topic-list')
  assert.equal(broker.agent.context.topics.get('AdmTopic')?.writeQueueNums, 4)
  assert.equal(broker.agent.context.topics.get('AdmL1')?.readQueueNums, 3)
  const fifo = {
    topic: 'PxFifo',
    readQueueNums: '2',
    writeQueueNums: '2',
    perm: '6',
    attributes: '+message.type=FIFO',
  }
  assert.equal(broker.request({ code: 17, ext: fifo })?.code, 0)
  replayAndCompare(broker, 'br-351-get-topic-config')
  replayAndCompare(broker, 'raw-351-not-exist', { remark: true })
  const version = broker.store.state.topicsVersion.counter
  assert.equal(broker.request({ code: 17, ext: fifo })?.code, 0, 'the same once more')
  assert.equal(broker.store.state.topicsVersion.counter, version, 'writes nothing')
  replayAndCompareShape(broker, 'br-202-topic-stats')
  replayAndCompareShape(broker, 'br-21-all-topic-config')
  replayAndCompare(broker, 'br-215-delete-topic')
  assert.equal(broker.request({ code: 215, ext: { topic: 'PxFifo' } })?.code, 0)
  assert.equal(broker.agent.context.topics.get('PxFifo'), undefined)
  replayAndCompare(broker, 'br-306-clean-expired-cq')
  replayAndCompare(broker, 'br-316-clean-unused-topic')
})

test('wrong topics are rejected with the code for wrong parameters', (t) => {
  const broker = brokerInUse()
  t.after(() => broker.close())
  const ext = { readQueueNums: '4', writeQueueNums: '4', perm: '6' }
  const wrong: Record<string, string>[] = [
    { topic: 'TBW102' },
    { topic: broker.settings.brokerName },
    { topic: 'a b' },
    { topic: 'T', perm: '99' },
    { topic: 'T', writeQueueNums: '1000000' },
    { topic: 'T', topicFilterType: 'NO_TAG' },
    { topic: 'T', attributes: '+nothing.like=this' },
    { topic: 'T', attributes: '-message.type' },
    { topic: 'T', attributes: 'message.type=FIFO' },
    { topic: 'T', attributes: '+queue.type=RocksDBCQ' },
    { topic: 'T', attributes: '+message.type=MIXED' },
    { topic: TOPIC, attributes: '+cleanup.policy=DELETE' },
  ]
  for (const change of wrong) {
    const response = broker.request({ code: 17, ext: { ...ext, ...change } })
    assert.equal(response?.code, 29, JSON.stringify(change))
  }
  assert.equal(broker.request({ code: 215, ext: { topic: 'TBW102' } })?.code, 29)
  assert.equal(broker.request({ code: 202, ext: { topic: 'Nobody' } })?.code, 17)
})

test('a topic with batch queues has ordinary ones, and each message of a batch its offset', (t) => {
  const broker = brokerInUse()
  t.after(() => broker.close())
  const ext = { topic: 'Batched', readQueueNums: '1', writeQueueNums: '1', perm: '6' }
  const attributes = '+queue.type=BatchCQ'
  for (const queueNums of ['1', '2']) {
    const more = { readQueueNums: queueNums, writeQueueNums: queueNums, attributes }
    assert.equal(broker.request({ code: 17, ext: { ...ext, ...more } })?.code, 0)
    const { attributes: shown } = bodyOf(broker.request({ code: 351, ext: { topic: 'Batched' } }))
    assert.deepEqual(shown, { 'queue.type': 'BatchCQ' })
  }
  assert.equal(isBatchTopic(broker.agent.context.topics.get('Batched')), false)
  const toSimple = broker.request({ code: 17, ext: { ...ext, attributes: '+queue.type=SimpleCQ' } })
  assert.match(toSimple?.remark ?? '', /cannot be changed/)
})

test('groups are created, shown and deleted as recorded', (t) => {
  const broker = brokerInUse()
  t.after(() => broker.close())
  replayAndCompare(broker, 'br-200-update-sub-group')
  replayAndCompare(broker, 'br-225-update-sub-group-list')
  assert.equal(
    broker.agent.context.subscriptionGroups.get('GID_ADM')?.consumeBroadcastEnable,
    false,
  )
  // The recorded proxy had let consumers in before.
  broker.agent.context.subscriptionGroups.findOrCreate('GID_PX_S')
  broker.run()
  replayAndCompare(broker, 'br-352-get-subscription-group-config', {
    added: { suspendsOrdered: 'true' },
  })
  replayAndCompareShape(broker, 'br-201-all-subscription-group')
  replayAndCompare(broker, 'br-207-delete-sub-group')
  assert.equal(broker.agent.context.subscriptionGroups.get('GID_ADM'), undefined)
  assert.equal(broker.request({ code: 200, body: '{"groupName":"a b"}' })?.code, 29)
})

test('a group may have the priority factor of RocketMQ 5.5', (t) => {
  const broker = brokerInUse()
  t.after(() => broker.close())
  const update = (factor: string) => {
    const attributes = { '+priority.factor': factor }
    return broker.request({ code: 200, body: JSON.stringify({ groupName: 'G', attributes }) })?.code
  }
  assert.deepEqual(['0', '100', '101', '-1', 'x'].map(update), [0, 0, 29, 29, 29])
  const { attributes } = broker.agent.context.subscriptionGroups.get('G')!
  assert.deepEqual(attributes, { 'priority.factor': '100' })
})

test('querying an unknown group returns the defaults, and creates none', (t) => {
  const broker = brokerInUse()
  t.after(() => broker.close())
  const groups = broker.agent.context.subscriptionGroups
  const before = groups.size
  const { code, ext, body } = broker.request({ code: 352, ext: { group: 'typo' } })!
  assert.deepEqual([code, ext.newGroup], [0, 'true'])
  assert.equal(JSON.parse(String(body)).groupName, 'typo')
  broker.run()
  assert.deepEqual([groups.get('typo'), groups.size], [undefined, before])
  groups.findOrCreate('typo')
  broker.run()
  assert.equal(broker.request({ code: 352, ext: { group: 'typo' } })?.ext.newGroup, undefined)
})

test('pages of topics have the wanted size, and start again when the table changes', (t) => {
  const broker = brokerInUse()
  t.after(() => broker.close())
  const names = (ext: Record<string, string>): string[] => {
    const response = broker.request({ code: 21, ext })
    assert.equal(response?.ext.totalTopicNum, String(broker.agent.context.topics.size))
    return Object.keys(bodyOf(response).topicConfigTable as object)
  }
  const all = names({})
  assert.equal(all.length, broker.agent.context.topics.size)
  const dataVersion = JSON.stringify(broker.store.state.topicsVersion)
  assert.deepEqual(names({ topicSeq: '0', maxTopicNum: '5', dataVersion: '' }), all.slice(0, 5))
  assert.deepEqual(names({ topicSeq: '5', maxTopicNum: '5', dataVersion }), all.slice(5, 10))
  const stale = '{"counter":1,"stateVersion":9,"timestamp":0}'
  assert.deepEqual(names({ topicSeq: '5', maxTopicNum: '5', dataVersion: stale }), all.slice(0, 5))
})

test('a follower shows everything and changes nothing', (t) => {
  const broker = brokerInUse()
  t.after(() => broker.close())
  broker.follow(2)
  for (const name of [
    'br-17-create-topic',
    'br-18-create-topic-list',
    'br-200-update-sub-group',
    'br-225-update-sub-group-list',
    'br-207-delete-sub-group',
    'br-215-delete-topic',
    'raw-314-clone-group-offset',
  ]) {
    const response = replay(broker, name)
    assert.equal(response?.code, 16, name)
    assert.match(response?.remark ?? '', /leader of the broker group, n0/, name)
  }
  assert.equal(replay(broker, 'br-222-reset-offset')?.code, 1)
  for (const name of ['br-202-topic-stats', 'br-208-consume-stats', 'br-28-runtime-info']) {
    assert.equal(replay(broker, name)?.code, 0, name)
  }
})

test('connections are shown as recorded', (t) => {
  const broker = brokerInUse()
  t.after(() => broker.close())
  replayAndCompare(broker, 'br-203-consumer-connection-offline', { remark: true })
  const connection = bodyOf(replayAndCompareShape(broker, 'br-203-consumer-connection-online'))
  assert.deepEqual(connection.connectionSet, [
    { clientAddr: '127.0.0.1:40001', clientId: CLIENT, language: 'JAVA', version: 493 },
  ])
  replayAndCompareShape(broker, 'br-204-producer-connection')
  const producers = bodyOf(replayAndCompareShape(broker, 'br-328-all-producer-info'))
  const [producer] = (producers.data as Record<string, Record<string, unknown>[]>).GID_P_54 ?? []
  assert.equal(producer?.remoteIP, '/127.0.0.1:40001')
  assert.equal(producer?.lastUpdateTimestamp, broker.clock.wallMs() - 200)
  assert.equal(broker.request({ code: 204, ext: { producerGroup: 'NOBODY' } })?.code, 1)
  const who = bodyOf(broker.request({ code: 300, ext: { topic: TOPIC } }))
  assert.deepEqual(who.groupList, [GROUP])
  const { groupsOfTopics } = bodyOf(broker.request({ code: 300, ext: {} }))
  assert.deepEqual([groupsOfTopics[TOPIC], groupsOfTopics.TBW102], [[GROUP], []])
  assert.deepEqual(bodyOf(replay(broker, 'raw-343-topics-by-consumer')), {
    brokerAddr: '127.0.0.1:20911',
    topicList: [TOPIC],
  })
  const subscribed = bodyOf(replay(broker, 'raw-345-subscription-by-consumer'))
  assert.equal((subscribed.subscriptionData as { subString: string }).subString, '*')
})

test('consumer progress is shown as recorded', (t) => {
  const broker = brokerInUse()
  t.after(() => broker.close())
  const ordered = {
    consumerGroup: 'GID_O_54',
    topic: 'Cap54Order',
    queueId: '0',
    commitOffset: '0',
  }
  broker.agent.context.subscriptionGroups.findOrCreate('GID_O_54')
  broker.run()
  broker.request({ code: 15, ext: ordered, oneWay: true })
  broker.advance(200)
  replayAndCompareShape(broker, 'br-208-consume-stats')
  const ext = { consumerGroup: GROUP, topic: TOPIC }
  const stats = bodyOf(broker.request({ code: 208, ext })).offsetTable as Record<string, unknown>
  const queue = JSON.stringify({ brokerName: 'broker-a', queueId: 0, topic: TOPIC })
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  broker.store.queues.find(TOPIC, 0)?.unitAt(0, unit)
  const { reader } = broker.store
  const lastTimestamp = reader.storeTimestampAt(unit.physicalOffset, unit.sizeBytes)
  assert.deepEqual(stats[queue], {
    brokerOffset: 1,
    consumerOffset: 1,
    lastTimestamp,
    pullOffset: 1,
  })
  const all = bodyOf(replay(broker, 'br-317-broker-consume-stats'))
  assert.deepEqual(
    Object.keys(all).sort(),
    Object.keys(
      jsonIn(recorded('br-317-broker-consume-stats').response?.body as Buffer) as object,
    ).sort(),
  )
  assert.equal(all.totalDiff, 0)
  replayAndCompareShape(broker, 'raw-303-consume-time-span')
  replayAndCompareShape(broker, 'br-321-query-consume-queue')
})

test("a reset moves the group's offset, and its next pull gets it once", (t) => {
  const broker = brokerInUse()
  t.after(() => broker.close())
  const { request } = recorded('br-222-reset-offset')
  const ext = { ...decodeCommand(request).ext, timestamp: '0' }
  const reset = bodyOf(broker.request({ code: 222, ext }))
  assert.equal(Object.keys(reset.offsetTable as object).length, 4)
  assert.equal(broker.store.state.offset(TOPIC, GROUP, 0), 0)
  const pull = {
    consumerGroup: GROUP,
    topic: TOPIC,
    queueId: '0',
    queueOffset: '1',
    maxMsgNums: '32',
    sysFlag: '0',
    commitOffset: '0',
    suspendTimeoutMillis: '0',
    subVersion: '5',
  }
  const moved = broker.request({ code: 11, ext: pull })
  assert.deepEqual([moved?.code, moved?.ext.nextBeginOffset], [21, '0'])
  assert.equal(broker.request({ code: 11, ext: { ...pull, queueOffset: '0' } })?.code, 0)
  const one = { ...ext, queueId: '0', offset: '1' }
  assert.equal(broker.request({ code: 222, ext: one })?.code, 0)
  assert.equal(broker.store.state.offset(TOPIC, GROUP, 0), 1)
  assert.equal(broker.request({ code: 222, ext: { ...one, offset: '7' } })?.code, 1)
  assert.equal(broker.request({ code: 222, ext: { ...ext, group: 'NOBODY' } })?.code, 26)
  assert.equal(broker.request({ code: 222, ext: { ...ext, topic: 'Nothing' } })?.code, 17)
})

test('offsets are cloned and listed as recorded', (t) => {
  const broker = brokerInUse()
  t.after(() => broker.close())
  assert.equal(replay(broker, 'raw-314-clone-group-offset'), undefined, 'it waits for its record')
  broker.advance(200)
  const { opaque } = decodeCommand(recorded('raw-314-clone-group-offset').request)
  assert.equal(broker.responseFor(opaque)?.code, 0)
  assert.equal(broker.store.state.offset(TOPIC, 'GID_ADM2', 0), 1)
  const all = bodyOf(replay(broker, 'raw-43-all-consumer-offset'))
  assert.deepEqual(all.offsetTable, {
    [`${TOPIC}@${GROUP}`]: { 0: 1 },
    [`${TOPIC}@GID_ADM2`]: { 0: 1 },
  })
  assert.deepEqual(bodyOf(replay(broker, 'raw-308-correction-offset')), {
    correctionOffsets: { 0: 1 },
  })
  assert.equal(replay(broker, 'br-310-send-delay-level-1')?.code, 0)
  broker.advance(1_500)
  broker.advance(1_500)
  assert.deepEqual(bodyOf(replay(broker, 'raw-45-all-delay-offset')).offsetTable, { 1: 1 })
})

test('offsets that were not written yet do not bring a deleted group back', (t) => {
  const broker = brokerInUse()
  t.after(() => broker.close())
  const ext = { consumerGroup: GROUP, topic: TOPIC, queueId: '1', commitOffset: '1' }
  broker.request({ code: 15, ext, oneWay: true })
  const deletion = { groupName: GROUP, cleanOffset: 'true', force: 'true' }
  assert.equal(broker.request({ code: 207, ext: deletion })?.code, 0)
  broker.advance(1_000)
  assert.equal(broker.agent.context.offsets.query(TOPIC, GROUP, 1), -1)
})

test('requests to a client are forwarded, and so are its responses', (t) => {
  const broker = brokerInUse()
  t.after(() => broker.close())
  broker.connect(2)
  const ext = { consumerGroup: GROUP, clientId: CLIENT, jstackEnable: 'false' }
  const asked = broker.post({ code: 307, ext, connectionId: 2 })
  broker.run()
  const call = broker.frames().find(({ command }) => command.code === 307)
  assert.equal(call?.connectionId, 1)
  assert.deepEqual(call?.command.ext, ext)
  broker.respondToCall(1, call?.command.opaque ?? -1, Buffer.from('{{"a":1}:2}'))
  assert.equal(broker.responseFor(asked)?.body.toString(), '{{"a":1}:2}')
  const lost = broker.post({ code: 307, ext, connectionId: 2 })
  broker.run()
  broker.advance(10_000)
  assert.equal(broker.responseFor(lost)?.code, 207)
  assert.equal(broker.request({ code: 307, ext: { ...ext, clientId: 'nobody' } })?.code, 1)
})

test('a consumer is asked to consume one message, and gets it with the request', (t) => {
  const broker = brokerInUse()
  t.after(() => broker.close())
  const sent = replay(broker, 'br-310-send-v2-normal')
  const msgId = sent?.ext.msgId ?? ''
  const ext = { consumerGroup: GROUP, clientId: CLIENT, msgId, topic: TOPIC }
  const asked = broker.post({ code: 309, ext })
  broker.run()
  const call = broker.frames().find(({ command }) => command.code === 309)
  assert.deepEqual(call?.command.ext, {
    ...ext,
    brokerName: 'broker-a',
    groupSysFlag: '0',
    topicSysFlag: '0',
  })
  const offset = Number.parseInt(msgId.slice(16), 16)
  assert.equal(call?.command.body.length, broker.store.reader.sizeAt(offset))
  broker.respondToCall(1, call?.command.opaque ?? -1, Buffer.from('{"consumeResult":"CR_SUCCESS"}'))
  assert.equal(broker.responseFor(asked)?.body.toString(), '{"consumeResult":"CR_SUCCESS"}')
  const gone = { ...ext, msgId: `${msgId.slice(0, 16)}00000000000FFFFF` }
  assert.equal(broker.request({ code: 309, ext: gone })?.code, 1)
})

/** A metric without its numbers and units. A broker that runs longer gives a third rate. */
function formatOf(text: string | undefined): string | undefined {
  return text
    ?.replaceAll(/-?\d+(\.\d+)?(e-?\d+)?/g, '#')
    .replaceAll(/ [KMGT]?i?B\b/g, ' B')
    .replace(/^# # ?(#)? ?$/, 'rates')
}

test('the runtime statistics that tools read are right', (t) => {
  const broker = brokerInUse()
  t.after(() => broker.close())
  broker.advance(10_000)
  const table = bodyOf(replay(broker, 'br-28-runtime-info')).table as Record<string, string>
  const theirs = jsonIn(recorded('br-28-runtime-info').response?.body as Buffer) as {
    table: Record<string, string>
  }
  for (const [name, value] of Object.entries(theirs.table)) {
    // There is one for each delay level in use, and one for each directory of the log.
    if (/^(scheduleMessageOffset_|commitLogDiskRatio_)/.test(name)) continue
    assert.equal(formatOf(table[name]), formatOf(value), name)
  }
  assert.equal(table.brokerVersion, '493', 'as 4.9 has it')
  assert.equal(table.getTransferedTps, table.getTransferredTps, 'as 4.9 spells it')
  assert.equal(table.msgPutTotalTodayNow, '1')
  assert.equal(table.runtime, '[ 0 days, 0 hours, 0 minutes, 10 seconds ]')
  assert.equal(table.commitLogMaxOffset, String(broker.store.dispatchedPosition))
  assert.ok(Number(table.putTps?.split(' ')[0]) > 0)
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  assert.ok(broker.store.queues.find(TOPIC, 0)?.unitAt(0, unit))
  assert.equal(table.putMessageSizeTotal, String(unit.sizeBytes))
  replay(broker, 'br-310-send-v2-normal')
  broker.advance(1_000)
  const key = { statsName: 'TOPIC_PUT_NUMS', statsKey: TOPIC }
  const stats = bodyOf(broker.request({ code: 315, ext: key }))
  assert.equal((stats.statsMinute as { sum: number }).sum, 2)
  const whole = { statsName: 'BROKER_PUT_NUMS', statsKey: broker.settings.brokerClusterName }
  assert.equal(broker.request({ code: 315, ext: whole })?.code, 0)
  assert.equal(broker.request({ code: 315, ext: { ...key, statsKey: 'Nobody' } })?.code, 1)
})

test('the configuration is shown, and some keys can be changed', (t) => {
  const broker = brokerInUse()
  t.after(() => broker.close())
  const shown = broker.request({ code: 26 })
  assert.match(shown?.body.toString() ?? '', /^flushDiskType=SYNC_FLUSH$/m)
  assert.equal(JSON.parse(shown?.ext.version ?? '').counter, 0)
  const change = (body: string): number | undefined => broker.request({ code: 25, body })?.code
  assert.equal(change('longPollingEnable=false\nmaxTransferCountOnMessageInMemory=7\n'), 0)
  assert.equal(broker.agent.context.settings.longPollingEnable, false)
  assert.equal(broker.agent.context.settings.maxTransferCountOnMessageInMemory, 7)
  assert.equal(change('flushDiskType=SYNC_FLUSH\n'), 0, 'as it is')
  assert.equal(change('longPollingEnable=true\nflushDiskType=ASYNC_FLUSH\n'), 1)
  assert.equal(broker.agent.context.settings.longPollingEnable, false, 'all or nothing')
  assert.equal(change('longPollingEnable=perhaps\n'), 1)
  assert.equal(JSON.parse(broker.request({ code: 26 })?.ext.version ?? '').counter, 1)
})

test('requests that this broker does not support get the code for that', (t) => {
  const broker = brokerInUse()
  t.after(() => broker.close())
  assert.equal(broker.request({ code: 907 })?.code, 3)
  const ext = { topic: 'Nobody', queueId: '0', index: '0', count: '1' }
  assert.equal(broker.request({ code: 321, ext })?.code, 1)
})

test('the runtime statistics say whether the disk is full', (t) => {
  const broker = brokerInUse()
  t.after(() => broker.close())
  const shown = (): string | undefined =>
    (bodyOf(broker.request({ code: 28 })).table as Record<string, string>).diskFull
  assert.equal(shown(), 'false')
  broker.port.diskLevel = DiskLevel.EXHAUSTED
  assert.equal(shown(), 'true')
})

test('configurations may be written as texts and numbers; the log has their usual form', (t) => {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  const topic = { topicName: 'A', readQueueNums: '4', topicFilterType: 1, order: 'true' }
  const topics = JSON.stringify({ topicConfigList: [topic] })
  assert.equal(broker.request({ code: 18, body: topics })?.code, 0)
  const group = { groupname: 'G', retryMaxTimes: '3', consumeEnable: 'false' }
  assert.equal(broker.request({ code: 200, body: JSON.stringify(group) })?.code, 0)
  const { topics: known, groups } = broker.store.state
  const { readQueueNums, topicFilterType, order } = known.get('A')!
  assert.deepEqual([readQueueNums, topicFilterType, order], [4, 'MULTI_TAG', true])
  const { retryMaxTimes, consumeEnable } = groups.get('G')!
  assert.deepEqual([retryMaxTimes, consumeEnable], [3, false])
})

test('a group may retry for ever, also one from an older store', (t) => {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  const limitOf = (groupName: string): unknown =>
    bodyOf(broker.request({ code: 352, ext: { group: groupName } })).retryMaxTimes
  // RocketMQ's proxy gives a message one attempt more than this, counted in 32 bits.
  const endless = 2 ** 31 - 2
  for (const retryMaxTimes of [-1, 2 ** 31 - 1]) {
    const body = JSON.stringify({ groupName: 'G', retryMaxTimes })
    assert.equal(broker.request({ code: 200, body })?.code, 0)
    assert.equal(limitOf('G'), endless)
  }
  const config = { ...defaultConsumerGroupConfig('Old'), retryMaxTimes: -1 }
  broker.writeRecord({ kind: 'group', config })
  broker.port.commit()
  broker.run()
  assert.equal(limitOf('Old'), endless)
})
