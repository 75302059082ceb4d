/**
 * A user who owns a topic sends every request, every gRPC call and every system property, each with
 * the names of another tenant in every place. Nothing of that tenant may change or be disclosed.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch, PropertyName, parseOffsetMessageId, RequestCode } from '@ringledger/protocol'
import { resource } from '../grpc/grpc-client-fake.ts'
import { GrpcService } from '../grpc/grpc-service.ts'
import { propertiesText, sendHeader, Tenants } from './tenants-fake.ts'

/** What becomes of the bank's state when the shop does nothing. */
const UNDISTURBED = inWorld(true, (world) => {
  world.letTimePass()
  return world.outside()
})

function inWorld(isAuthorized, run, aclFile) {
  const world = new Tenants(isAuthorized, aclFile)
  try {
    return run(world)
  } finally {
    world.close()
  }
}

/** The first violation, or undefined. `attempts` yields a description after each attempt. */
function violation(attempts, isAuthorized = true) {
  return inWorld(isAuthorized, (world) => {
    const before = world.outside()
    const check = (what, expected) => {
      const [leak] = world.leaks()
      if (leak !== undefined) return `${what} disclosed ${leak}`
      const [now, lines] = [world.outside().split('\n'), expected.split('\n')]
      const at = now.findIndex((line, index) => line !== lines[index])
      return at < 0
        ? undefined
        : `${what} changed ${now.slice(Math.max(0, at - 4), at + 4).join('')}`
    }
    for (const what of attempts(world)) {
      const found = check(what, before)
      if (found !== undefined) return found
    }
    world.letTimePass()
    return check('a later effect', UNDISTURBED)
  })
}

const TOPICS = ['Vault', 'VaultLite', 'VaultNew', '%RETRY%VaultGroup', '%RETRY%VaultGroup_Vault']
const QUEUES = ['%LMQ%Vault', '%LMQ%$VaultLite$a', '%DLQ%VaultGroup', 'RMQ_SYS_TRANS_HALF_TOPIC']

/** Own and foreign names in every combination that a handler could confuse. */
function namings(world) {
  const own = { topic: 'Own', group: 'OwnGroup', client: 'own-client', message: world.own }
  const lite = { ...own, topic: 'OwnLite', group: 'OwnReaders' }
  const givenUp = { ...world.plain, msgId: world.givenUpId }
  const messages = [world.ownHalf, world.plain, world.timer, world.half, givenUp]
  return [
    own,
    lite,
    ...[...TOPICS, ...QUEUES, ''].map((topic) => ({ ...own, topic })),
    ...['VaultGroup', 'VaultNew', ''].map((group) => ({ ...own, group })),
    ...messages.flatMap((message) => [
      { ...own, message },
      { ...own, topic: 'Vault', message },
    ]),
    { ...own, client: 'vault-client' },
    { ...lite, client: 'vault-client' },
    { ...lite, topic: 'VaultLite' },
    { ...lite, group: 'VaultReaders' },
    { topic: 'Vault', group: 'VaultGroup', client: 'vault-client', message: world.plain },
    { topic: 'VaultLite', group: 'VaultReaders', client: 'vault-client', message: world.plain },
  ]
}

const receiptOf = ({ receipt }) => `0 ${receipt.popTime} 15000 ${receipt.reviveQid} 0 broker-a 0 0`
const each = (value, ...names) => Object.fromEntries(names.map((name) => [name, value]))

/** One header with the fields of all requests. */
function headerOf(world, code, { topic, group, client, message }) {
  const isPull = code === RequestCode.PULL_MESSAGE || code === RequestCode.LITE_PULL_MESSAGE
  const isOfQueue =
    code >= RequestCode.POP_MESSAGE || code === RequestCode.INVOKE_BROKER_TO_RESET_OFFSET
  return {
    ...sendHeader(topic),
    ...each(topic, 'topic', 'topicList', 'parentTopic'),
    ...each(group, 'consumerGroup', 'group', 'groupName', 'destGroup', 'srcGroup', 'compareGroup'),
    ...each(client, 'clientId', 'clientID'),
    ...each('0', 'queueId', 'queueOffset', 'flag', 'bornTimestamp', 'beginTimestamp', 'timestamp'),
    ...each('0', 'subVersion', 'suspendTimeoutMillis', 'index', 'delayLevel', 'initMode'),
    ...each('2', 'readQueueNums', 'writeQueueNums', 'defaultTopicQueueNums', 'commitOffset'),
    ...each('8', 'maxMsgNums', 'maxMsgNum', 'maxNum', 'count', 'topK', 'commitOrRollback'),
    ...{ producerGroup: message === world.half ? 'Vault' : 'Own', defaultTopic: 'TBW102' },
    sysFlag: isPull ? '4' : '0',
    ...{ subscription: '*', perm: '6', key: 'key', endTimestamp: '9000000000000' },
    ...{ invisibleTime: '1000', extraInfo: receiptOf(world), username: 'bank' },
    ...(topic.endsWith('Lite') || code === RequestCode.GET_LITE_TOPIC_INFO
      ? { liteTopic: 'a' }
      : {}),
    offset: isOfQueue ? '0' : message.physicalOffset,
    commitLogOffset: message.physicalOffset,
    tranStateTableOffset: message.queueOffset,
    msgId: message.msgId,
    offsetMsgId: message.msgId,
    bodyCrc: '0',
    recallHandle: world.timer.recallHandle,
    ...{ fromOffset: '0', toOffset: '8', consumeMode: 'PULL' },
  }
}

/** One body with the members of all requests. */
function bodyOf({ receipt }, { topic, group, client }, action) {
  const names = {
    topic,
    consumerGroup: group,
    groupName: group,
    clientId: client,
    clientID: client,
  }
  const popped = { so: 0, pt: Number(receipt.popTime), it: 15_000, rq: Number(receipt.reviveQid) }
  return {
    ...names,
    mode: 'POP',
    ranges: [[0, 8]],
    retryMaxTimes: 3,
    mqSet: [{ topic, brokerName: 'broker-a', queueId: 0 }],
    acks: [{ c: group, t: topic, r: '0', q: 0, b: 'AQ==', ...popped }],
    topicConfigList: [{ topicName: topic }],
    groupConfigList: [{ groupName: group, retryMaxTimes: 3 }],
    topicList: [topic],
    groupNameList: [group],
    subscriptionSet: [{ action, clientId: client, group, topic, liteTopicSet: ['a'] }],
    producerDataSet: [{ groupName: topic }],
    consumerDataSet: [{ groupName: group, subscriptionDataSet: [{ topic }] }],
    subscriptionData: { topic },
  }
}

const batchOf = (properties) =>
  encodeBatch([
    { flag: 0, body: Buffer.from('body'), properties: Buffer.from(propertiesText(properties)) },
  ])

function requestsWith(code) {
  return function* (world) {
    const ask = (ext, body) => {
      const content = code === RequestCode.SEND_BATCH_MESSAGE ? batchOf({}) : body
      return world.ask('shop', code, ext, content)?.remark ?? ''
    }
    const [own, ...others] = namings(world)
    const hasActions = code === RequestCode.LITE_SUBSCRIPTION_CTL
    for (const naming of [own, ...others]) {
      for (const action of hasActions ? ['PARTIAL_ADD', 'COMPLETE_REMOVE'] : ['PARTIAL_ADD']) {
        const remark = ask(headerOf(world, code, naming), bodyOf(world, naming, action))
        assert.doesNotMatch(remark, /header field .* is missing/, `complete headerOf for ${code}`)
        yield `request ${code} with ${JSON.stringify(naming)}`
      }
    }
    // Each field alone: foreign, absent, or present only in a spelling that bodies allow.
    const header = headerOf(world, code, own)
    const body = bodyOf(world, own, 'PARTIAL_ADD')
    for (const [field, value] of Object.entries(header)) {
      if (!value.startsWith('Own')) continue
      const { [field]: _absent, ...rest } = header
      const foreign = { ...rest, [field]: value.replace('Own', 'Vault') }
      for (const ext of [foreign, rest, { ...rest, [field.toUpperCase()]: value }]) {
        ask(ext, body)
        yield `request ${code} with another ${field}`
      }
    }
  }
}

const CODES = inWorld(true, ({ broker }) => [...broker.agent.handlers.keys()])

test('no request reaches beyond the permissions of its user', () => {
  assert.deepEqual(CODES.map((code) => violation(requestsWith(code))).filter(Boolean), [])
})

const accountWith = (permission) => `accounts:
  - accessKey: shop
    secretKey: shop-password
    defaultTopicPerm: ${permission}
    defaultGroupPerm: ${permission}
    topicPerms: [Own=PUB|SUB]
`

/** The names of the requests that return one of the bank's messages, or its timeline, to the shop. */
function readers(aclFile) {
  const walk = (world) => {
    const naming = { topic: 'Vault', group: 'VaultGroup', client: 'own-client' }
    const isReader = (code) =>
      [world.plain, world.timer].some((message) => {
        const header = headerOf(world, code, { ...naming, message })
        const response = world.ask('shop', code, header, bodyOf(world, naming, 'PARTIAL_ADD'))
        const isTimeline = code === RequestCode.QUERY_MESSAGE_TIMELINE && response?.code === 0
        return world.leaks().some((text) => text.includes('SECRET body')) || isTimeline
      })
    const names = Object.keys(RequestCode).filter((name) => CODES.includes(RequestCode[name]))
    return names.filter((name) => isReader(RequestCode[name]))
  }
  return inWorld(true, walk, aclFile)
}

test('no request returns message data without a permission, under either ACL system', () => {
  assert.deepEqual(readers(undefined), [])
  assert.deepEqual(readers(accountWith('DENY')), [])
  assert.deepEqual(readers(accountWith('PUB')), [])
  const allowed = readers(accountWith('SUB'))
  const expected = [
    ...['PULL_MESSAGE', 'LITE_PULL_MESSAGE', 'POP_MESSAGE', 'QUERY_MESSAGE', 'VIEW_MESSAGE_BY_ID'],
    ...['QUERY_HELD_MESSAGES', 'QUERY_MESSAGE_TIMELINE', 'GET_DEAD_LETTERS'],
  ]
  assert.deepEqual(
    expected.filter((name) => !allowed.includes(name)),
    [],
    'the walk misses these',
  )
})

/** Each writes the call's message, with its last field first. */
const CALLS = {
  QueryRoute: (writer, { topic }) => resource(writer, 1, topic),
  QueryAssignment: (writer, { topic, group }) => resource(resource(writer, 2, group), 1, topic),
  AdoptHolds: (writer, { topic, group }) => resource(resource(writer, 2, group), 1, topic),
  SendMessage: (writer, { topic }) => grpcMessage(writer, topic, [[21, 'a']]),
  ReceiveMessage: (writer, { topic, group }) => {
    const from = writer.time(5, 30_000).int(4, 8).sizeBytes
    resource(resource(writer, 1, topic).wrap(2, from), 1, group)
  },
  AckMessage: (writer, { topic, group, handle }) => {
    for (const id of ['one', 'two']) {
      const from = writer.sizeBytes
      writer.text(2, handle).text(1, id).wrap(3, from)
    }
    resource(resource(writer, 2, topic), 1, group)
  },
  ChangeInvisibleDuration: (writer, { topic, group, handle }) =>
    resource(resource(writer.time(4, 3_600_000).text(3, handle), 2, topic), 1, group),
  ForwardMessageToDeadLetterQueue: (writer, { topic, group, handle }) =>
    resource(resource(writer.text(3, handle), 2, topic), 1, group),
  EndTransaction: (writer, { topic, message }) => {
    const id = `half:${message.queueOffset}:${message.physicalOffset}`
    resource(writer.int(4, 1).text(3, id), 1, topic)
  },
  RecallMessage: (writer, { topic, recallHandle }) =>
    resource(writer.text(2, recallHandle), 1, topic),
  SyncLiteSubscription: (writer, { topic, group }) =>
    resource(resource(writer.text(4, 'a'), 3, group), 2, topic),
  Telemetry: (writer, { topic, group, isProducer }) => {
    resource(writer, 1, topic)
    if (!isProducer) resource(writer.wrap(2, 0), 1, group)
    writer.wrap(isProducer ? 5 : 6, 0).wrap(2, 0)
  },
  Heartbeat: () => {},
  NotifyClientTermination: () => {},
  Cancel: () => {},
}

function grpcMessage(writer, topic, systemTexts, properties = {}) {
  const system = writer.text(4, 'body').sizeBytes
  for (const [field, text] of systemTexts) writer.text(field, text)
  writer.text(3, 'id').wrap(3, system)
  for (const [name, value] of Object.entries(properties)) {
    const from = writer.sizeBytes
    writer.text(2, value).text(1, name).wrap(2, from)
  }
  resource(writer, 1, topic).wrap(1, 0)
}

function callsOf(method) {
  return function* (world) {
    const { recallHandle } = world.timer
    for (const isProducer of [false, true]) {
      for (const naming of namings(world)) {
        const handle = `${receiptOf(world)} ${naming.message.physicalOffset}`
        const values = { ...naming, handle, recallHandle, isProducer }
        // These act on the settings that the client has sent.
        const isAboutClient = method === 'Heartbeat' || method === 'NotifyClientTermination'
        for (const name of isAboutClient ? ['Telemetry', method] : [method]) {
          world.call('shop', name, (writer) => CALLS[name](writer, values), naming.client)
        }
        yield `${method} with ${JSON.stringify(naming)}`
      }
    }
  }
}

test('no gRPC call reaches beyond the permissions of its user', () => {
  const methods = [...GrpcService.calls.keys()]
  assert.deepEqual(Object.keys(CALLS).sort(), methods.sort(), 'add the new call to CALLS')
  assert.deepEqual(methods.map((method) => violation(callsOf(method))).filter(Boolean), [])
})

const sendWith = (code, topic) => (world, properties) =>
  world.ask('shop', code, sendHeader(topic, properties))

/** The ways in which properties enter a message. Each returns the response. */
const CARRIERS = {
  send: sendWith(RequestCode.SEND_MESSAGE_V2, 'Own'),
  retry: sendWith(RequestCode.SEND_MESSAGE_V2, '%RETRY%OwnGroup'),
  'dead letter': (world, properties) => {
    const header = { ...sendHeader('%RETRY%OwnGroup', properties), j: '99' }
    return world.ask('shop', RequestCode.SEND_MESSAGE_V2, header)
  },
  reply: sendWith(RequestCode.SEND_REPLY_MESSAGE_V2, 'Own'),
  batch: (world, properties) =>
    world.ask('shop', RequestCode.SEND_BATCH_MESSAGE, sendHeader('Own'), batchOf(properties)),
  'gRPC property': (world, properties) =>
    world.call('shop', 'SendMessage', (writer) => grpcMessage(writer, 'Own', [], properties)),
  'gRPC text': (world, properties) => {
    const text = `x\u0002${propertiesText(properties)}`
    for (const field of [1, 2, 17, 18, 21]) {
      world.call('shop', 'SendMessage', (writer) => grpcMessage(writer, 'Own', [[field, text]]))
    }
  },
}

function propertiesIn(carry) {
  return function* (world) {
    // Most properties act only together with another one, or when the message is copied.
    const companions = [
      { INNER_MULTI_QUEUE_OFFSET: '1' },
      { TIMER_DELIVER_MS: String(world.dueMs) },
      { DELAY: '1' },
      { TRAN_MSG: 'true' },
    ]
    for (const name of Object.values(PropertyName)) {
      for (const value of ['Vault', 'Vault+id', '%LMQ%Vault', '%LMQ%$VaultLite$a']) {
        for (const companion of companions) {
          const response = carry(world, { ...companion, [name]: value })
          if (response?.ext.msgId !== undefined) copy(world, response.ext, 'TRAN_MSG' in companion)
        }
      }
      yield `the property ${name}`
    }
  }
}

/** Commits the message, and sends it back for a retry. */
function copy(world, { msgId, queueOffset }, isHalf) {
  const offset = String(parseOffsetMessageId(msgId).physicalOffset)
  const half = { commitLogOffset: offset, tranStateTableOffset: queueOffset, commitOrRollback: '8' }
  if (isHalf) world.ask('shop', RequestCode.END_TRANSACTION, { ...half, producerGroup: 'Own' })
  const back = { group: 'OwnGroup', offset, delayLevel: '1' }
  world.ask('shop', RequestCode.CONSUMER_SEND_MSG_BACK, back)
}

for (const [name, carry] of Object.entries(CARRIERS)) {
  test(`no system property reaches beyond the permissions of its user: ${name}`, () => {
    assert.equal(violation(propertiesIn(carry)), undefined)
  })
}

test('the same attempts are noticed where nothing forbids them', () => {
  const codes = [10, 11, 12, 15, 17, 21, 33, 34, 36, 37, 42, 200, 207, 215, 222, 300, 310, 320]
  const more = [323, 324, 325, 345, 370, 401, 200_050, 200_051, 200_052, 200_071, 200_077, 200_151]
  const own = [5002, 5003, 900_010, 900_011, 900_012, 900_013, 900_014]
  const methods = ['SendMessage', 'ReceiveMessage', 'AckMessage', 'EndTransaction', 'Telemetry']
  const attempts = [
    ...[...codes, ...more, ...own].map((code) => [code, requestsWith(code)]),
    ...methods.map((method) => [method, callsOf(method)]),
    ['properties', propertiesIn(CARRIERS.send)],
  ]
  const unnoticed = attempts.filter(([, attempt]) => violation(attempt, false) === undefined)
  assert.deepEqual(
    unnoticed.map(([name]) => name),
    [],
  )
})
