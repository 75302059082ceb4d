import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultTopicConfig } from '@ringledger/store/state'
import { TestBroker } from '../../../broker-agent-fake.ts'

const NAME_SERVERS = ['127.0.0.1:1']

function leader(t, settings = {}): TestBroker {
  const broker = new TestBroker({ nameServers: NAME_SERVERS, ...settings }).lead()
  t.after(() => broker.close())
  broker.agent.context.topics.create(defaultTopicConfig('T', 2), () => {})
  broker.run()
  broker.clusterQuestions.splice(0)
  for (const [at, clientID] of ['a', 'b'].entries()) {
    broker.connect(at + 2)
    const consumer = { groupName: 'G', subscriptionDataSet: [{ topic: 'T' }] }
    const body = JSON.stringify({ clientID, consumerDataSet: [consumer] })
    broker.request({ code: 34, body, connectionId: at + 2 })
  }
  return broker
}

function ask(broker: TestBroker, clientId: string, more = {}): number {
  const question = { topic: 'T', consumerGroup: 'G', strategyName: 'AVG', clientId, ...more }
  const opaque = broker.post({ code: 400, body: JSON.stringify(question) })
  broker.run()
  return opaque
}

/** Undefined while there is no response; null: the client keeps what it has. */
function assigned(broker: TestBroker, opaque: number): string[] | null | undefined {
  const response = broker.responseFor(opaque)
  if (response === undefined) return undefined
  const { messageQueueAssignments: list = null } = JSON.parse(response.body.toString())
  if (list === null) return null
  return list.map(({ messageQueue, mode }) => {
    return `${messageQueue.brokerName} ${messageQueue.queueId} ${mode}`
  })
}

function response(broker: TestBroker, route: readonly (readonly [string, number])[]): void {
  const brokers = route.map(([name, readQueueNums]) => {
    return [name, { readQueueNums, writeQueueNums: readQueueNums, perm: 6, members: [] }] as const
  })
  const routes = new Map([['T', new Map(brokers)]])
  broker.agent.onClusterResponses({ routes, consumers: new Map() })
}

const OTHERS = [
  ['broker-0', 1],
  ['broker-a', 1],
  ['broker-z', 1],
] as const

test('queues of all brokers are divided, in the same order everywhere', (t) => {
  const broker = leader(t)
  const opaques = ['a', 'b', 'stranger'].map((clientId) => ask(broker, clientId))
  assert.equal(assigned(broker, opaques[0]!), undefined, 'the route is asked for first')
  response(broker, OTHERS)
  const lists = opaques.map((opaque) => assigned(broker, opaque))
  // This broker knows its own queues better than the name server.
  const first = ['broker-0 0 PULL', 'broker-a 0 PULL']
  assert.deepEqual(lists, [first, ['broker-a 1 PULL', 'broker-z 0 PULL'], []])
  const everywhere = assigned(broker, ask(broker, 'a', { messageModel: 'BROADCASTING' }))
  assert.equal(everywhere?.length, 4)
})

test('a client that pops does so at every broker', (t) => {
  const broker = leader(t)
  const body = JSON.stringify({ topic: 'T', consumerGroup: 'G', mode: 'POP' })
  assert.equal(broker.request({ code: 401, body })?.code, 0)
  const opaque = ask(broker, 'a')
  response(broker, OTHERS)
  const all = ['broker-0 -1 POP', 'broker-a -1 POP', 'broker-z -1 POP']
  assert.deepEqual(assigned(broker, opaque), all)
})

test('one lookup serves all clients, and is repeated while they want the route', (t) => {
  const broker = leader(t)
  const asked = (): number =>
    broker.clusterQuestions.splice(0).flatMap(({ routes }) => routes).length
  ask(broker, 'a')
  ask(broker, 'b')
  assert.equal(asked(), 1)
  response(broker, OTHERS)
  ask(broker, 'a')
  assert.equal(asked(), 0)
  broker.advance(15_000)
  assert.equal(asked(), 1)
  response(broker, [['broker-z', 2]])
  assert.deepEqual(assigned(broker, ask(broker, 'b')), ['broker-z 0 PULL', 'broker-z 1 PULL'])
  broker.advance(120_000)
  asked()
  broker.advance(60_000)
  assert.equal(asked(), 0)
})

test('while no name server responds, clients keep their queues', (t) => {
  const broker = leader(t)
  const opaque = ask(broker, 'a')
  broker.advance(900)
  assert.equal(assigned(broker, opaque), null)
})

test('without name servers a broker has all queues', (t) => {
  const broker = leader(t, { nameServers: [] })
  assert.deepEqual(assigned(broker, ask(broker, 'a')), ['broker-a 0 PULL'])
  assert.equal(assigned(broker, ask(broker, 'a', { topic: 'None' })), null)
})
