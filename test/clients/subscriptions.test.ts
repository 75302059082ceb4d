/**
 * Released consumers lose no message before the first start of a consumer group that an operator
 * has created, nor during a deployment that changes their filter.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect } from '@ringledger/messaging'
import { newDriver, newName } from '../harness/client-test.ts'
import { STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { GRPC_CLIENTS } from '../harness/grpc-clients.ts'
import { mqadmin, mqadminAt } from '../harness/mqadmin.ts'
import { defaultJavaClient, goClient } from '../harness/tools.ts'
import { forAll, WaveSender } from '../harness/waves.ts'
import { missingTools } from '../support/external-tools.ts'

const java = (home) => defaultJavaClient('5.5.0', home)
const CLIENTS = [
  { name: 'Java push', command: 'join', program: java },
  { name: 'Java lite pull', command: 'poll', program: java },
  { name: 'Go push', command: 'join', program: goClient },
  { name: 'Java gRPC', command: 'push', program: GRPC_CLIENTS.java },
]
const WAVE_MESSAGES = 4
const skip = missingTools('java', 'mvn', 'go')
const cluster = useCluster({ nodes: 3, groupAddress: 'shared', settings: STEADY_LEADER })

class Application {
  topic = newName('Orders')
  group = newName('billing')

  constructor(context, client, sender) {
    const { directory, groupAddress, nameServer } = cluster()
    const place = { directory, nameServer: client.command === 'push' ? groupAddress : nameServer }
    Object.assign(this, { client, sender, driver: newDriver(context, place, client.program) })
  }

  admin(command, ...words) {
    return mqadminAt(cluster(), [command, ...words])
  }

  send(wave, TAGS = 'T') {
    return this.sender.send(this.topic, wave, WAVE_MESSAGES, { TAGS })
  }

  start(member, more = {}) {
    const { topic, group } = this
    return this.driver.call(this.client.command, { topic, group, member: group + member, ...more })
  }

  keysOf(member = '') {
    const own = this.driver.deliveries.filter((one) => one.member.startsWith(this.group + member))
    return new Set(own.map(({ key }) => key))
  }

  awaitKeys(keys, member = '') {
    const hasAll = () => this.keysOf(member).isSupersetOf(new Set(keys))
    return this.driver.until(`${this.client.name}: ${keys}`, hasAll)
  }
}

async function applications(context) {
  const sender = new WaveSender(context, cluster())
  const all = CLIENTS.map((client) => new Application(context, client, sender))
  await forAll(all, ({ topic }) => cluster().createTopic(topic, 2))
  return all
}

async function failOver() {
  const leader = await cluster().leader()
  await cluster().kill(leader, 'SIGKILL')
  await cluster().leader()
  await cluster().restart(leader)
}

test('a created consumer group starts at its creation, also after a failover', {
  skip,
}, async (context) => {
  const all = await applications(context)
  await forAll(all, async (app) => {
    // A queue that has lost its first message is not recent, as in any cluster of some age.
    await app.send('purged')
    await app.admin('purgeTopic', '-t', app.topic, '--yes')
    app.earlier = await app.send('earlier')
    await app.admin('updateSubGroup', '-c', 'TestCluster', '-g', app.group)
    app.later = await app.send('later')
    await app.admin('updateSubGroup', '-c', 'TestCluster', '-g', app.group, '-r', '5')
    const progress = await app.admin('consumerProgress', '-g', app.group, '-t', app.topic, '--json')
    assert.equal(JSON.parse(progress).diffTotal, WAVE_MESSAGES)
  })
  await failOver()
  await forAll(all, async (app) => {
    await app.start('a', { defaults: true, from: 'last' })
    await app.awaitKeys(app.later)
    assert.deepEqual([...app.keysOf()].sort(), app.later, app.client.name)
    if (app.client.command === 'push') return
    app.group = newName('replaying')
    await app.admin('updateSubGroup', '-c', 'TestCluster', '-g', app.group)
    await app.start('a')
    await app.awaitKeys([...app.earlier, ...app.later])
  })
})

test('a deployment that adds a tag loses nothing, also through a failover', {
  skip,
}, async (context) => {
  const all = await applications(context)
  await forAll(all, async (app) => {
    await app.start('old', { tags: 'paid' })
    await app.awaitKeys(await app.send('first', 'paid'))
    await app.start('new', { tags: 'paid||refund' })
    const hasBoth = async () =>
      /subscriptions differ/.test(await app.admin('consumerConnection', '-g', app.group))
    await eventually(async () => (await hasBoth()) || undefined, {
      what: 'both consumers',
      pauseMs: 1_000,
    })
    app.wanted = await app.send('refund', 'refund')
    await app.send('unwanted', 'audit')
    app.wanted.push(...(await app.send('paid', 'paid')))
  })
  const pulling = all.filter(({ client }) => client.command !== 'push')
  const reportsAll = async () => {
    const report = await mqadmin(['doctor', '-n', cluster().nameServer], [0, 1])
    const waits = ({ group }) => new RegExp(`${group} has .* queues wait at .* waits? for it`)
    return pulling.every((app) => waits(app).test(report)) || undefined
  }
  await eventually(reportsAll, { what: 'the waiting queues in the report', pauseMs: 2_000 })
  await failOver()
  await forAll(all, async (app) => {
    app.wanted.push(...(await app.send('late', 'refund')))
    await app.driver.call('leave', { member: `${app.group}old` })
    await app.awaitKeys(app.wanted)
    const strays = (member, pattern) => [...app.keysOf(member)].filter((key) => pattern.test(key))
    assert.deepEqual(
      [strays('old', /refund|late/), strays('', /unwanted/)],
      [[], []],
      app.client.name,
    )
  })
})

test('messaging consumers with different tags each get their own messages', async (context) => {
  const sender = new WaveSender(context, cluster())
  const [name, group] = [newName('Orders'), newName('billing')]
  await cluster().createTopic(name, 2)
  // One client would reject the second filter.
  const clients = await Promise.all(
    [0, 1].map(() => connect({ nameServers: cluster().nameServer })),
  )
  context.after(() => forAll(clients, (client) => client.close()))
  const got = { paid: [], refund: [], audit: [] }
  const consume = (tag, into = group) => {
    const topic = clients[tag === 'refund' ? 1 : 0].topic(name, { valueEncoding: 'utf8' })
    return topic.consume({ group: into, tags: [tag] }, ({ value }) => void got[tag].push(value))
  }
  const arrive = (tag) => {
    return eventually(async () => got[tag].length >= WAVE_MESSAGES || undefined, {
      what: tag,
      limitMs: 120_000,
    })
  }
  const consumers = [consume('paid'), consume('refund')]
  const look = async () => {
    const report = await mqadmin(
      ['consumerConnection', '-g', group, '-n', cluster().nameServer],
      [0, 1],
    )
    return /subscriptions differ/.test(report) || undefined
  }
  await eventually(look, { what: 'both consumers', pauseMs: 1_000 })
  const sent = {}
  for (const TAGS of Object.keys(got))
    sent[TAGS] = await sender.send(name, TAGS, WAVE_MESSAGES, { TAGS })
  await forAll(['paid', 'refund'], arrive)
  await forAll(consumers, (consumer) => consumer.close())
  for (const tag of ['paid', 'refund']) assert.deepEqual(got[tag].sort(), sent[tag])

  // The connection stays open, so only its goodbye tells the broker that a consumer has gone.
  const next = newName('billing')
  const first = consume('audit', next)
  await arrive('audit')
  await first.close()
  await sender.send(name, 'unwanted', WAVE_MESSAGES, { TAGS: 'audit' })
  got.paid.length = 0
  consume('paid', next)
  await sender.send(name, 'last', WAVE_MESSAGES, { TAGS: 'paid' })
  await arrive('paid')
})
