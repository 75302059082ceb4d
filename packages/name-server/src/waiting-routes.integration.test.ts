import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { test } from 'node:test'
import { RawClient } from './raw-client-fake.ts'
import { runNameServer } from './server.ts'

const TOPICS = Object.fromEntries(
  ['Orders', 'Bills'].map((topic) => [
    topic,
    { perm: 6, readQueueNums: 4, writeQueueNums: 4, topicSysFlag: 0 },
  ]),
)

/** Calls what waits when the test says so. */
class ManualTimers extends EventEmitter {
  callbacks = new Set()
  after(_delayMs, callback) {
    this.callbacks.add(callback)
    this.emit('after')
    return () => this.callbacks.delete(callback)
  }
  fire() {
    for (const callback of [...this.callbacks]) callback()
  }
}

async function startGroup(t) {
  const timers = new ManualTimers()
  const server = await runNameServer({ listenPort: 0, host: '127.0.0.1', timers })
  t.after(() => server.close())
  const [leader, follower, client] = await Promise.all(
    [0, 1, 2].map(() => RawClient.connect(server.port)),
  )
  for (const one of [leader, follower, client]) t.after(() => one.close())
  await register(leader, 1, 0, 1)
  await register(follower, 2, 2, 1)
  return { timers, leader, follower, client }
}

function register(broker, node, brokerId, term) {
  const dataVersion = { stateVersion: term, timestamp: 1, counter: 1 }
  const ext = {
    brokerName: 'RaftNode00',
    clusterName: 'RaftCluster',
    brokerAddr: `127.0.0.1:3091${node}`,
    haServerAddr: '',
    brokerId: String(brokerId),
  }
  const wrapper = { dataVersion, topicConfigTable: TOPICS }
  const body = Buffer.from(JSON.stringify({ topicConfigSerializeWrapper: wrapper }))
  return broker.request({ code: 103, ext, body })
}

function routeOf(client, topic = 'Orders') {
  return client.request({ code: 105, ext: { topic } })
}

async function leaderGone({ leader, client }) {
  await leader.close()
  // The name server has seen it once the list of brokers says so; other requests do not wait.
  for (;;) {
    const { body } = await client.request({ code: 106 })
    if (!body.toString().includes('30911')) return
  }
}

test('a route waits for the new leader of its group', async (t) => {
  const group = await startGroup(t)
  const { follower, client } = group
  assert.match((await routeOf(client)).body.toString(), /"0":"127.0.0.1:30911"/)
  await leaderGone(group)
  const waiting = routeOf(client)
  await register(follower, 2, 0, 2)
  assert.match((await waiting).body.toString(), /"0":"127.0.0.1:30912"/)
  assert.match((await routeOf(client)).body.toString(), /"0":"127.0.0.1:30912"/)
})

test('a route without a leader is given when none is found in time', async (t) => {
  const group = await startGroup(t)
  const { timers, client } = group
  await leaderGone(group)
  const isHeld = once(timers, 'after')
  const waiting = routeOf(client)
  await isHeld
  timers.fire()
  assert.match((await waiting).body.toString(), /"2":"127.0.0.1:30912"/)
})
