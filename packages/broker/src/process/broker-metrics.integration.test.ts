import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TestNodes } from './node-fake.ts'

const HOST = '127.0.0.1'

/** Every sample by its name and labels, without those that all have. */
async function scrape(port: number): Promise<Map<string, number>> {
  const text = await (await fetch(`http://${HOST}:${port}/metrics`)).text()
  const samples = new Map<string, number>()
  for (const line of text.split('\n').filter((each) => each !== '' && !each.startsWith('#'))) {
    const [, name, labels = '', value] = /^(\w+)(?:\{(.*)\})? (\S+)$/.exec(line) ?? []
    assert.ok(name, line)
    const own = labels
      .split(',')
      .filter((label) => !/^(cluster|node_type|node_id|member|zone)=/.test(label))
    samples.set(`${name}{${own.join()}}`, Number(value))
  }
  return samples
}

/** Each node has a port of its own, which it names in its log. */
function metricsPort(group: TestNodes, id: string): number {
  const line = group.lines.find((each) => each.startsWith(`${id} info serving metrics at`))
  return Number(/:(\d+)\/metrics/.exec(line ?? '')?.[1])
}

test('an operator sees messages, lag and the state of the group', async (t) => {
  const group = new TestNodes()
  t.after(() => group.close())
  const metrics = {
    host: HOST,
    port: 0,
    isPortNamed: true,
    labels: { zone: 'a' },
    maxSeries: 1_000,
  }
  await group.start(3, { metrics })
  const leader = await group.leader()
  const client = await group.client(leader)
  await client.createTopic('orders')
  for (const body of ['a', 'b', 'c']) await client.store('orders', 0, body)

  const leaderId = leader.settings.dLegerSelfId
  const port = metricsPort(group, leaderId)
  const peers = ['n0', 'n1', 'n2'].filter((id) => id !== leaderId)
  const allConnected = (samples: Map<string, number>): boolean =>
    peers.every((id) => {
      const isConnected = samples.get(`ringledger_peer_connected{peer="${id}"}`) === 1
      return isConnected && samples.get(`ringledger_peer_behind_bytes{peer="${id}"}`) === 0
    })
  let samples = await scrape(port)
  while (!allConnected(samples)) samples = await scrape(port)
  assert.equal(samples.get('ringledger_metrics_complete{}'), 1)
  assert.equal(samples.get('ringledger_role{role="leader"}'), 1)
  assert.equal(samples.get('ringledger_takes_writes{}'), 1)
  assert.equal(samples.get('ringledger_term{}'), leader.broker.status().term)
  assert.ok((samples.get('ringledger_durable_write_seconds_count{}') ?? 0) > 0)
  assert.ok((samples.get('rocketmq_topic_number{}') ?? 0) > 1)
  assert.equal(samples.get('ringledger_send_seconds_count{}'), 3)
  assert.equal(samples.get('ringledger_send_seconds_bucket{le="+Inf"}'), 3)

  const followerPort = metricsPort(group, peers[0] ?? '')
  const follower = await scrape(followerPort)
  assert.equal(follower.get('ringledger_role{role="follower"}'), 1)
  assert.equal(follower.get('ringledger_takes_writes{}'), 0)
  const states = ['ready', 'writable'].map(async (probe) => {
    const responses = [port, followerPort].map((each) => fetch(`http://${HOST}:${each}/-/${probe}`))
    return (await Promise.all(responses)).map(({ status }) => status)
  })
  assert.deepEqual(await Promise.all(states), [
    [200, 200],
    [200, 503],
  ])
})
