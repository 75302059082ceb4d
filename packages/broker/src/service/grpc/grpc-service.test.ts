import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { test } from 'node:test'
import { GrpcCode } from '@ringledger/grpc'
import { DRAIN_LIMIT_MS } from '@ringledger/network/shared'
import { defaultTopicConfig } from '@ringledger/store/state'
import { TestBroker } from '../broker-agent-fake.ts'
import * as lite from '../consuming/lite/lite-client-fake.ts'
import {
  acknowledging,
  at,
  call,
  grpcLeader,
  oneMessage,
  postCall,
  readMessage,
  receiving,
  resource,
  responseTo,
} from './grpc-client-fake.ts'

const OK = 20_000
const NOTHING = 40_401
const FAILED = 50_001

/** Body, handle and attempt of each message that was received. */
function received(messages) {
  return messages.flatMap((message) => {
    const [bytes] = message.get(2) ?? []
    if (bytes === undefined) return []
    const one = readMessage(bytes)
    return [{ body: at(one, 4), handle: at(one, 3, 12), attempt: at(one, 3, 16), message: one }]
  })
}

/** A group begins with what comes after its first call. */
function begin(broker) {
  const opaque = postCall(broker, 'ReceiveMessage', receiving())
  broker.run()
  return opaque
}

test('a message is sent, received as it was sent, and acknowledged', (t) => {
  const broker = grpcLeader(t)
  const waiting = begin(broker)
  assert.equal(responseTo(broker, waiting), undefined)
  const [sent] = call(broker, 'SendMessage', oneMessage('hello'))
  assert.deepEqual([at(sent, 1, 1), at(sent, 2, 1, 1), at(sent, 2, 2)], [OK, OK, 'hello'])
  const response = responseTo(broker, waiting)
  assert.equal(at(response[0], 1, 1), OK)
  const [{ body, handle, attempt, message }] = received(response)
  assert.deepEqual([body, attempt], ['hello', 1])
  assert.deepEqual([at(message, 2, 1), at(message, 2, 2)], ['colour', 'red'])
  assert.deepEqual([at(message, 3, 1), at(message, 3, 2), at(message, 3, 3)], ['A', 'key', 'hello'])
  const [acknowledged] = call(broker, 'AckMessage', acknowledging([handle]))
  assert.deepEqual([at(acknowledged, 1, 1), at(acknowledged, 2, 2)], [OK, handle])
  broker.advance(60_000)
  const [nothing] = later(broker)
  assert.equal(at(nothing, 1, 1), NOTHING)
})

test('messages that are acknowledged together are done, and only they', (t) => {
  const broker = grpcLeader(t)
  responseTo(broker, begin(broker))
  broker.advance(6_000)
  const bodies = ['a', 'b', 'c', 'd', 'e', 'f']
  for (const body of bodies) call(broker, 'SendMessage', oneMessage(body))
  const all = received(call(broker, 'ReceiveMessage', receiving()))
  assert.deepEqual(all.map(({ body }) => body).sort(), bodies)
  const kept = all.find(({ body }) => body === 'c')
  const handles = all.filter((one) => one !== kept).map(({ handle }) => handle)
  const wrong = ['no receipt', `${handles[0]}x`]
  const [response] = call(broker, 'AckMessage', acknowledging([...handles, ...wrong]))
  assert.equal(at(response, 1, 1), 30_000)
  const results = response.get(2).map(readMessage)
  assert.deepEqual(
    results.map((result) => [at(result, 1), at(result, 2), at(result, 3, 1)]),
    [
      ...handles.map((handle) => ['id', handle, OK]),
      ...wrong.map((handle) => ['id', handle, 40_013]),
    ],
  )
  broker.advance(40_000)
  assert.deepEqual(
    received(later(broker)).map(({ body }) => body),
    ['c'],
  )
})

/** The response to a call that waits for as long as it may. */
function later(broker) {
  const opaque = begin(broker)
  broker.advance(6_000)
  return responseTo(broker, opaque)
}

test('an unacknowledged message is redelivered, with its attempts, and then goes to the dead letters', (t) => {
  const broker = grpcLeader(t)
  begin(broker)
  const config = { ...broker.agent.context.subscriptionGroups.get('G'), retryMaxTimes: 1 }
  broker.request({ code: 200, body: JSON.stringify(config) })
  call(broker, 'SendMessage', oneMessage('bad'))
  broker.advance(40_000)
  const [again] = received(later(broker))
  assert.deepEqual([again.body, again.attempt], ['bad', 2])
  broker.advance(40_000)
  assert.deepEqual(received(later(broker)), [])
  const dead = broker.agent.context.store.queues.maxOffset('%DLQ%G', 0)
  assert.equal(dead, 1)
})

test('a push consumer waits for a short while, unless thousands do', (t) => {
  const broker = grpcLeader(t)
  const waiting = postCall(broker, 'ReceiveMessage', receiving({ isRenewed: true }))
  broker.run()
  broker.advance(2_500)
  assert.equal(at(responseTo(broker, waiting)[0], 1, 1), NOTHING)
  const many = Array.from({ length: 400 }, () => {
    return postCall(broker, 'ReceiveMessage', receiving({ isRenewed: true }))
  })
  broker.run()
  broker.advance(2_500)
  assert.equal(at(responseTo(broker, many.at(0))[0], 1, 1), NOTHING)
  assert.equal(responseTo(broker, many.at(-1)), undefined)
  broker.advance(2_500)
  assert.equal(at(responseTo(broker, many.at(-1))[0], 1, 1), NOTHING)
})

test('a message that was renewed again and again is done by its first handle, also at the next leader', (t) => {
  const broker = grpcLeader(t)
  const waiting = begin(broker)
  call(broker, 'SendMessage', oneMessage('long'))
  const [{ handle }] = received(responseTo(broker, waiting))
  for (let renewal = 0; renewal < 3; renewal++) {
    broker.advance(20_000)
    call(broker, 'ChangeInvisibleDuration', (writer) => {
      writer.time(4, 60_000).text(3, handle)
      resource(resource(writer, 2, 'T'), 1, 'G')
    })
  }
  broker.follow(2)
  broker.lead(3)
  const [acknowledged] = call(broker, 'AckMessage', acknowledging([handle]))
  assert.equal(at(acknowledged, 1, 1), OK)
  broker.advance(100_000)
  assert.deepEqual(received(later(broker)), [])
})

test('a later time makes a message return later, and gives a new handle', (t) => {
  const broker = grpcLeader(t)
  const waiting = begin(broker)
  call(broker, 'SendMessage', oneMessage('slow'))
  const [{ handle }] = received(responseTo(broker, waiting))
  const [changed] = call(broker, 'ChangeInvisibleDuration', (writer) => {
    writer.time(4, 100_000).text(3, handle)
    resource(resource(writer, 2, 'T'), 1, 'G')
  })
  const renewed = at(changed, 2)
  assert.equal(at(changed, 1, 1), OK)
  assert.notEqual(renewed, handle)
  broker.advance(60_000)
  assert.deepEqual(received(later(broker)), [])
  const [acknowledged] = call(broker, 'AckMessage', acknowledging([renewed]))
  assert.equal(at(acknowledged, 1, 1), OK)
  broker.advance(100_000)
  assert.deepEqual(received(later(broker)), [])
})

test('messages of one group are in one queue, the one that the proxy takes', (t) => {
  const broker = grpcLeader(t, {}, { readQueueNums: 8, writeQueueNums: 8 })
  const queues = ['a', 'order-17', 'order-18'].map((group) => {
    const places = [0, 1].map((n) => {
      call(broker, 'SendMessage', oneMessage(`${group}${n}`, { group, type: 2 }))
      return [0, 1, 2, 3, 4, 5, 6, 7].map((id) => {
        return broker.agent.context.store.queues.maxOffset('T', id)
      })
    })
    return places[1].findIndex((count, id) => count === places[0][id] + 1)
  })
  // Guava's Hashing.consistentHash(group.hashCode(), 8).
  assert.deepEqual(queues, [0, 3, 1])
})

test('a transaction is ended with the id that its send returned', (t) => {
  const broker = grpcLeader(t, {}, { readQueueNums: 1, writeQueueNums: 1 })
  const ids = ['yes', 'no'].map((body) => {
    const [sent] = call(broker, 'SendMessage', oneMessage(body, { type: 4 }))
    return at(sent, 2, 3)
  })
  const { queues } = broker.agent.context.store
  assert.equal(queues.maxOffset('T', 0), 0)
  for (const [place, transactionId] of ids.entries()) {
    const [ended] = call(broker, 'EndTransaction', (writer) => {
      resource(writer.int(4, place + 1).text(3, transactionId), 1, 'T')
    })
    assert.equal(at(ended, 1, 1), OK)
  }
  broker.run()
  assert.equal(queues.maxOffset('T', 0), 1)
})

test('settings come from the group and the request alone', (t) => {
  const broker = grpcLeader(t)
  const [response] = call(broker, 'Telemetry', (writer) => {
    const subscription = writer.sizeBytes
    resource(writer, 1, 'G').wrap(6, subscription)
    writer.int(1, 2).wrap(2, 0)
  })
  const settings = readMessage(response.get(2)[0])
  assert.deepEqual([at(response, 1, 1), at(settings, 1), at(settings, 6, 1, 2)], [OK, 2, 'G'])
  assert.deepEqual([at(settings, 3, 1), at(settings, 6, 4)], [17, 32])
  assert.equal(broker.agent.context.consumers.of('G').clientIds[0], 'client')
})

test('a route has each queue with the address of its broker, or that by which the client came', (t) => {
  const broker = grpcLeader(t)
  const ask = (host, port) =>
    call(broker, 'QueryRoute', (writer) => {
      const address = writer.int(2, port).text(1, host).sizeBytes
      writer.wrap(2, 0).int(1, 1).wrap(2, 0)
      assert.ok(address > 0)
      resource(writer, 1, 'T')
    })[0]
  const known = ask('127.0.0.1', 20_911)
  assert.equal(known.get(2).length, 2)
  const addressIn = (route) => {
    const address = [4, 3, 2]
    return [at(route, 2, ...address, 1), at(route, 2, ...address, 2)]
  }
  assert.deepEqual(addressIn(known), ['127.0.0.1', 20_911])
  assert.deepEqual(addressIn(ask('10.1.1.1', 31_000)), ['10.1.1.1', 31_000])
  assert.equal(addressIn(ask('h'.repeat(4_096), 1))[0].length, 4_096)
  assert.equal(at(ask('h'.repeat(4_097), 1), 1, 1), 40_000, 'each queue would repeat it')
})

for (const [when, siteName, own] of [
  ['', '', { members: ['10.0.0.9:1', '10.0.0.1:2'] }],
  [
    ', also right after a switchover',
    'west',
    { members: ['10.0.2.9:1'], groupAddress: '10.0.2.9:1' },
  ],
]) {
  test(`a route names each broker group by its group address alone${when}`, (t) => {
    const broker = grpcLeader(t, { siteName, nameServers: ['ns:1'], groupAddress: '10.0.0.9:1' })
    const queues = { readQueueNums: 2, writeQueueNums: 2, perm: 6 }
    const route = new Map([
      [broker.agent.context.settings.brokerName, { ...queues, ...own }],
      ['zz', { ...queues, members: ['10.0.1.9:1', '10.0.1.1:2'], groupAddress: '10.0.1.9:1' }],
    ])
    const opaque = postCall(broker, 'QueryRoute', (writer) => resource(writer, 1, 'T'))
    broker.run()
    broker.agent.onClusterResponses({ routes: new Map([['T', route]]), consumers: new Map() })
    broker.run()
    const hosts = responseTo(broker, opaque)[0]
      .get(2)
      .map((queue) =>
        String(queue)
          .match(/10\.0\.\d\.\d/g)
          .join(),
      )
    assert.deepEqual(hosts, ['10.0.0.9', '10.0.1.9', '10.0.0.9', '10.0.1.9'])
  })
}

for (const isBusy of [false, true]) {
  const thread = isBusy ? 'a busy' : 'an idle'
  test(`on ${thread} thread, a forwarded send with a key fails before its drain ends`, (t) => {
    const broker = grpcLeader(t, { nameServers: ['ns:1'] })
    const { settings, store } = broker.agent.context
    const send = (forwardedFrom?: string) => {
      const message = oneMessage('x', { group: 'key', type: 2 })
      const opaque = postCall(broker, 'SendMessage', message, { hop: 'first' }, forwardedFrom)
      broker.run()
      return opaque
    }
    const [forwarded, direct] = [send('10.0.0.7:1'), send()]
    broker.advance(600)
    assert.equal(responseTo(broker, forwarded), undefined)
    broker.clock.advance(DRAIN_LIMIT_MS / 2 - 600)
    const codeOf = (opaque) => at(responseTo(broker, opaque)[0], 1, 1)
    if (!isBusy) {
      broker.run()
      assert.equal(codeOf(forwarded), GrpcCode.HA_NOT_AVAILABLE)
    }
    broker.clock.advance(DRAIN_LIMIT_MS / 2)
    const own = { readQueueNums: 2, writeQueueNums: 2, perm: 6, members: ['10.0.0.1:1'] }
    const routes = new Map([['T', new Map([[settings.brokerName, own]])]])
    broker.agent.onClusterResponses({ routes, consumers: new Map() })
    broker.run()
    if (isBusy) assert.equal(codeOf(forwarded), GrpcCode.HA_NOT_AVAILABLE)
    assert.equal(codeOf(direct), OK)
    assert.equal(store.queues.maxOffset('T', 0) + store.queues.maxOffset('T', 1), 1)
  })
}

test('calls that are wrong or unknown say so', (t) => {
  const broker = grpcLeader(t)
  const codeOf = (method, write) => at(call(broker, method, write)[0], 1, 1)
  assert.equal(
    codeOf('PullMessage', () => {}),
    50_100,
  )
  assert.equal(
    codeOf('SendMessage', () => {}),
    40_016,
  )
  assert.equal(codeOf('SendMessage', oneMessage('x', { topic: '../x' })), 40_002)
  assert.equal(
    codeOf('QueryRoute', (writer) => resource(writer, 1, 'Nowhere')),
    40_402,
  )
  assert.equal(codeOf('AckMessage', acknowledging(['no receipt'])), 40_013)
  assert.equal(
    codeOf('SendMessage', (writer) => writer.raw(Buffer.of(0x0a, 0x7f))),
    40_000,
  )
})

/** As RocketMQ 5's clients sign: only the time of the call. */
function signedBy(accessKey, secretKey) {
  const dateTime = '20261224T101010Z'
  const signature = createHmac('sha1', secretKey).update(dateTime).digest('hex').toUpperCase()
  const credential = `Credential=${accessKey}/region/service`
  const signed = `SignedHeaders=x-mq-date-time, Signature=${signature}`
  return { dateTime, authorization: `MQv2-HMAC-SHA1 ${credential}, ${signed}` }
}

test('a protected broker takes calls of its users, and of nobody else', (t) => {
  const access = {
    authenticationEnabled: true,
    authorizationEnabled: false,
    authenticationWhitelist: [],
    authorizationWhitelist: [],
    firstUsers: [{ accessKey: 'root', secretKey: 'secret' }],
  }
  const broker = new TestBroker({ access }).lead()
  t.after(() => broker.close())
  broker.agent.context.topics.create(defaultTopicConfig('T', 2), () => {})
  broker.run()
  const codeOf = (ext) => {
    const opaque = postCall(broker, 'SendMessage', oneMessage('hello'), ext)
    broker.run()
    const response = broker.responseFor(opaque)
    return response.code === 0 ? 'sent' : `${response.code} ${response.remark}`
  }
  assert.equal(codeOf(signedBy('root', 'secret')), 'sent')
  assert.equal(codeOf(signedBy('root', 'wrong')), '16 check signature failed.')
  assert.equal(codeOf(signedBy('nobody', 'secret')), '16 check signature failed.')
  assert.equal(codeOf({}), '16 username cannot be null.')
})

/** The commands that the broker has sent on the telemetry stream. */
function commands(broker) {
  return broker.frames().flatMap(({ command }) => {
    return command.code === 900_001 ? [readMessage(command.body.subarray(5))] : []
  })
}

const CHECKS = { transactionTimeOut: 1_000, transactionCheckInterval: 1_000 }

/** A client of the topic T. */
function produce(broker, clientId = 'client') {
  const write = (writer) => {
    const publishing = writer.sizeBytes
    resource(writer, 1, 'T').wrap(5, publishing)
    writer.int(1, 1).wrap(2, 0)
  }
  call(broker, 'Telemetry', write, { clientId })
}

function consume(broker, clientId = 'client') {
  const write = (writer) => {
    const subscription = writer.sizeBytes
    resource(writer, 1, 'G').wrap(6, subscription)
    writer.int(1, 2).wrap(2, 0)
  }
  call(broker, 'Telemetry', write, { clientId })
}

test('clients of one process may share a connection, and each gets only its own messages', (t) => {
  const broker = grpcLeader(t, CHECKS)
  produce(broker, 'producer')
  consume(broker, 'consumer')
  call(broker, 'SendMessage', oneMessage('open', { type: 4 }), { clientId: 'producer' })
  const asked = () => {
    broker.advance(3_000)
    return broker
      .frames()
      .filter(({ command }) => command.code === 900_001)
      .map(({ command }) => command.ext.clientId)
  }
  assert.deepEqual([...new Set(asked())], ['producer'])
  call(broker, 'NotifyClientTermination', () => {}, { clientId: 'producer' })
  assert.deepEqual(asked(), [])
  assert.equal(broker.agent.context.consumers.of('G').clientIds[0], 'consumer')
})

test('a producer is asked how its transaction ended, and ends it', (t) => {
  const broker = grpcLeader(t, CHECKS)
  produce(broker)
  call(broker, 'SendMessage', oneMessage('open', { type: 4 }))
  broker.advance(3_000)
  const [command] = commands(broker)
  const [recovery] = command.get(5).map(readMessage)
  assert.deepEqual([at(recovery, 1, 4), at(recovery, 1, 1, 2)], ['open', 'T'])
  const [ended] = call(broker, 'EndTransaction', (writer) => {
    resource(writer.int(5, 2).int(4, 1).text(3, at(recovery, 2)), 1, 'T')
  })
  assert.equal(at(ended, 1, 1), OK)
  broker.run()
  const { queues } = broker.agent.context.store
  assert.equal(queues.maxOffset('T', 0) + queues.maxOffset('T', 1), 1)
})

test('a follower asks the producers connected to it about open transactions', (t) => {
  const broker = grpcLeader(t, CHECKS)
  const [open, ended] = ['open', 'ended'].map((body) => {
    return at(call(broker, 'SendMessage', oneMessage(body, { type: 4 }))[0], 2, 3)
  })
  call(broker, 'EndTransaction', (writer) => resource(writer.int(4, 2).text(3, ended), 1, 'T'))
  broker.follow(2)
  produce(broker)
  broker.advance(3_000)
  const asked = commands(broker).map((command) => at(readMessage(command.get(5)[0]), 2))
  assert.deepEqual(asked, [open])
  broker.disconnect(1)
  broker.advance(3_000)
  assert.deepEqual(commands(broker), [])
})

test("a follower's check-backs do not coincide with the new leader's", (t) => {
  const broker = grpcLeader(t, CHECKS)
  call(broker, 'SendMessage', oneMessage('open', { type: 4 }))
  broker.follow(2)
  broker.advance(3_000)
  produce(broker)
  assert.deepEqual(commands(broker), [])
  broker.advance(CHECKS.transactionCheckInterval - 1)
  assert.equal(commands(broker).length, 1)
})

test('a follower asks about an open transaction although its clock is behind', (t) => {
  const broker = grpcLeader(t, CHECKS)
  call(broker, 'SendMessage', oneMessage('open', { type: 4 }))
  broker.follow(2)
  broker.clock.jump(-3_600_000)
  produce(broker)
  // The age counts from the first round that sees the transaction.
  broker.advance(CHECKS.transactionCheckInterval)
  assert.deepEqual(commands(broker), [])
  broker.advance(3_000)
  assert.equal(commands(broker).length, 1)
})

test('a call that the client cancels takes no message from the others', (t) => {
  const broker = grpcLeader(t)
  const waiting = ['first', 'second'].map((callName) => {
    const opaque = postCall(broker, 'ReceiveMessage', receiving(), { callName })
    broker.run()
    return opaque
  })
  call(broker, 'Cancel', () => {}, { callName: 'first' })
  call(broker, 'SendMessage', oneMessage('hello'))
  const [none, one] = waiting.map((opaque) => received(responseTo(broker, opaque)))
  assert.deepEqual(none, [])
  assert.deepEqual([one[0].body, one[0].attempt], ['hello', 1])
})

test('a cancelled receive of lite topics ends at once, and the next one gets the message', (t) => {
  const broker = lite.leader(t)
  lite.subscribe(broker, 'client', ['chat'])
  const [first, second] = ['first', 'second'].map((callName) =>
    postCall(broker, 'ReceiveMessage', receiving({ topic: 'P' }), { callName }),
  )
  broker.run()
  call(broker, 'Cancel', () => {}, { callName: 'first' })
  assert.deepEqual([responseTo(broker, first), responseTo(broker, second)], [[], undefined])
  lite.send(broker, 'chat', 'hello')
  const [{ body, attempt }] = received(responseTo(broker, second))
  assert.deepEqual([body, attempt], ['hello', 1])
})

test('an administrator sees the threads of a client, only on request', (t) => {
  const broker = grpcLeader(t)
  consume(broker)
  const ext = { consumerGroup: 'G', clientId: 'client', jstackEnable: 'false' }
  const plain = JSON.parse(String(broker.request({ code: 307, ext }).body))
  assert.deepEqual([plain.jstack, plain.mqTable, commands(broker)], [undefined, {}, []])
  const opaque = broker.post({ code: 307, ext: { ...ext, jstackEnable: 'true' } })
  broker.run()
  const nonce = at(commands(broker)[0], 6, 1)
  call(broker, 'Telemetry', (writer) => writer.text(2, 'main: waits').text(1, nonce).wrap(3, 0))
  assert.equal(JSON.parse(String(broker.responseFor(opaque).body)).jstack, 'main: waits')
})

test('messages come by their priority, and say it', (t) => {
  const broker = grpcLeader(t, {}, { attributes: { 'message.type': 'PRIORITY' } })
  const [nothing] = later(broker)
  assert.equal(at(nothing, 1, 1), NOTHING)
  for (const priority of [0, 1]) {
    const [sent] = call(broker, 'SendMessage', oneMessage(`p${priority}`, { type: 6, priority }))
    assert.equal(at(sent, 1, 1), OK)
  }
  const messages = received(responseTo(broker, begin(broker)))
  assert.deepEqual(
    messages.map(({ body, message }) => [body, at(message, 3, 6), at(message, 3, 22)]),
    [
      ['p1', 6, 1],
      ['p0', 6, 0],
    ],
  )
})

test("an empty poll of Go's push consumer never ends with 'not found'", (t) => {
  const broker = grpcLeader(t)
  const statusOf = (isRenewed, ext) => {
    const opaque = postCall(broker, 'ReceiveMessage', receiving({ isRenewed }), ext)
    broker.run()
    broker.advance(5_000)
    return at(responseTo(broker, opaque)[0], 1, 1)
  }
  assert.equal(statusOf(true, { language: 'GO' }), OK)
  assert.equal(statusOf(false, { language: 'GO' }), NOTHING)
  assert.equal(statusOf(true, { language: 'JAVA' }), NOTHING)
  assert.equal(statusOf(true, { language: 'GO', timeoutMs: '300' }), FAILED)
  broker.agent.drain()
  assert.equal(statusOf(true, { language: 'GO' }), FAILED)
})

test("a reader of another consumer group's dead letters has attempts of its own", (t) => {
  const topic = '%DLQ%billing'
  const broker = grpcLeader(t, {}, { topicName: topic })
  const receive = () => postCall(broker, 'ReceiveMessage', receiving({ topic }))
  const attempts = (opaque) => received(responseTo(broker, opaque)).map(({ attempt }) => attempt)
  const first = receive()
  broker.run()
  const ext = { a: 'P', b: topic, c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0', j: '17' }
  assert.equal(broker.request({ code: 310, ext, body: 'dead' }).code, 0)
  assert.deepEqual(attempts(first), [1])
  broker.advance(40_000)
  const second = receive()
  broker.run()
  assert.deepEqual(attempts(second), [2])
})
