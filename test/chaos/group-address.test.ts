/**
 * Two protected broker groups are reached only by their group addresses, while leaders are killed,
 * stopped and replaced at random, and old segments are deleted. `SEED` repeats the faults of a run,
 * `ROUNDS` makes it longer.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readdirSync, utimesSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { seededRandom } from '@ringledger/base'
import {
  decodeMessage,
  encodeCommand,
  hostText,
  parseOffsetMessageId,
  RequestCode,
  signed,
} from '@ringledger/protocol'
import { CLUSTER_NAME, Cluster, type ClusterOptions } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { startLoadBalancer } from '../harness/load-balancer.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { ask, routeOf, runtimeInfo } from '../harness/name-server.ts'
import { KEYED_QUEUES, KeyedLoad } from '../load/keyed-load.ts'
import { loadBody, sendRequest } from '../load/load-message.ts'

const SEED = Number(process.env.SEED ?? Math.floor(Math.random() * 2 ** 31))
const ROUNDS = Number(process.env.ROUNDS ?? 4)
const TOPIC = 'Orders'
const GROUP = 'shop-group'
const ADMIN = { accessKey: 'admin', secretKey: 'admin-secret' }
/** Each may send from one address only. */
const LOCAL = { accessKey: 'local', secretKey: 'local-secret', host: '127.0.0.1' }
const REMOTE = { accessKey: 'remote', secretKey: 'remote-secret', host: '10.1.2.3' }
const SOME = 30
const SETTINGS = {
  authenticationEnabled: 'true',
  authorizationEnabled: 'true',
  initAuthenticationUser: JSON.stringify({ username: 'admin', password: ADMIN.secretKey }),
  innerClientAuthenticationCredentials: JSON.stringify({ accessKey: 'node', secretKey: 'secret' }),
  mappedFileSizeCommitLog: String(1024 * 1024),
  maxMessageSize: '65536',
  maxHashSlotNum: '500',
  maxIndexNum: '2000',
  fileReservedTime: '1',
  cleanFileForciblyEnable: 'true',
  cleanResourceInterval: '300',
}

async function start(t: TestContext, options: Omit<ClusterOptions, 'nodes'>): Promise<Cluster> {
  const cluster = await Cluster.start({ nodes: 3, ...options })
  t.after(async () => {
    if (!t.passed) process.stderr.write(cluster.logs())
    await cluster.stop()
  })
  return cluster
}

async function createUsers(cluster: Cluster): Promise<void> {
  const mqadmin = (words: string) =>
    mqadminAt(cluster, [...words.split(' '), '-c', CLUSTER_NAME], ADMIN)
  for (const { accessKey, secretKey, host } of [LOCAL, REMOTE]) {
    await mqadmin(`createUser -u ${accessKey} -p ${secretKey}`)
    const resources = `Topic:${TOPIC},Group:${GROUP}`
    await mqadmin(`createAcl -s User:${accessKey} -r ${resources} -a Pub,Sub -d Allow -i ${host}`)
  }
}

function hasRoute(cluster: Cluster, wanted: Record<string, string>): Promise<true> {
  const isWanted = async () =>
    isDeepStrictEqual(await routeOf(cluster.nameServer, TOPIC, cluster.name), wanted) || undefined
  return eventually(isWanted, { what: `the route ${JSON.stringify(wanted)}` })
}

/** Apache's tools show a message as consumed only if its store host is the master of the routes. */
function storesAs(master: string): Promise<true> {
  const hasMaster = async () => {
    const { ext } = await ask(master, sendRequest(TOPIC, 0, Buffer.from('x')))
    const { address, port, physicalOffset } = parseOffsetMessageId(ext.msgId ?? '')
    const view = { topic: TOPIC, offset: String(physicalOffset) }
    const { body } = await ask(master, { code: RequestCode.VIEW_MESSAGE_BY_ID, ext: view })
    const hosts = [`${address}:${port}`, hostText(decodeMessage(body, 0).storeHost)]
    return hosts.every((host) => host === master) || undefined
  }
  return eventually(hasMaster, { what: `the store host ${master}` })
}

function ownAddresses(cluster: Cluster, ids: readonly string[]): Record<string, string> {
  return Object.fromEntries(ids.map((id) => [Number(id.slice(1)) + 1, cluster.addressOf(id)]))
}

/** Deletes, on every replica, the segments that the consumer has passed. */
async function expire(cluster: Cluster, load: KeyedLoad): Promise<void> {
  const filesOf = (id: string): string[] => {
    const directory = join(cluster.storeOf(id), `dledger-${id}`, 'data')
    return readdirSync(directory)
      .sort()
      .map((name) => join(directory, name))
  }
  while (cluster.ids.some((id) => filesOf(id).length < 4)) await load.progress(SOME)
  const old = cluster.ids.map((id) => filesOf(id).slice(0, -2))
  await load.progress(SOME)
  const longAgo = new Date(Date.now() - 2 * 3_600_000)
  for (const path of old.flat()) utimesSync(path, longAgo, longAgo)
  const deletion = signed({ code: RequestCode.DELETE_EXPIRED_COMMITLOG }, ADMIN)
  const hasDeleted = async (id: string): Promise<true | undefined> => {
    await ask(cluster.addressOf(id), deletion)
    return (
      Number((await runtimeInfo(cluster.addressOf(id), ADMIN)).commitLogMinOffset) > 0 || undefined
    )
  }
  for (const id of cluster.ids) await eventually(() => hasDeleted(id), { what: `${id} deletes` })
}

/** Each returns with all replicas running, after the load has made progress without one. */
const FAULTS: Record<string, (cluster: Cluster, load: KeyedLoad) => Promise<void>> = {
  'kill the leader': async (cluster, load) =>
    lose(cluster, load, await cluster.leader(), 'SIGKILL'),
  'stop the leader': async (cluster, load) =>
    lose(cluster, load, await cluster.leader(), 'SIGTERM'),
  'kill a follower': async (cluster, load) => {
    const leader = await cluster.leader()
    await lose(cluster, load, cluster.ids.find((id) => id !== leader)!, 'SIGKILL')
  },
  'transfer leadership': async (cluster, load) => {
    const request = { code: RequestCode.CONTROLLER_ELECT_MASTER, ext: { brokerId: '-1' } }
    const transfer = async () =>
      ask(cluster.addressOf(await cluster.leader()), signed(request, ADMIN))
    await eventually(transfer, { what: 'a transfer' })
    await load.progress(SOME)
  },
}

async function lose(cluster: Cluster, load: KeyedLoad, id: string, signal): Promise<void> {
  await cluster.kill(id, signal)
  await load.progress(SOME)
  await cluster.restart(id)
}

test('no acknowledged message is lost or reordered, and clients keep their addresses', async (t) => {
  t.diagnostic(`SEED=${SEED}`)
  const shared = await start(t, { groupAddress: 'shared', settings: SETTINGS })
  const balanced = await start(t, {
    groupAddress: 'balanced',
    beside: { cluster: shared, name: 'Balanced' },
    settings: { ...SETTINGS, threads: 'separate', proxyProtocolFrom: '127.0.0.1' },
  })
  const spread = seededRandom(SEED + 1)
  t.after(await startLoadBalancer(balanced, () => `n${Math.floor(spread() * 3)}`, REMOTE.host))
  await createUsers(shared)
  const sides = [
    { cluster: shared, user: LOCAL, stranger: REMOTE },
    { cluster: balanced, user: REMOTE, stranger: LOCAL },
  ]
  const run = async ({ cluster, user, stranger }, at: number): Promise<void> => {
    const random = seededRandom(SEED + 2 + at)
    const { nameServer, groupAddress: address } = cluster
    await cluster.createTopic(TOPIC, KEYED_QUEUES, ADMIN)
    await hasRoute(cluster, { 0: address, ...ownAddresses(cluster, cluster.ids) })
    const load = new KeyedLoad({ nameServer, address, topic: TOPIC, credentials: user }, GROUP)
    t.after(() => load.end())
    const names = Object.keys(FAULTS)
    const expiresAt = Math.floor(random() * (ROUNDS - 1))
    for (let round = 0; round < ROUNDS; round++) {
      await load.progress(SOME)
      if (round === expiresAt) await expire(cluster, load)
      const name = round % 2 === 1 ? names[0]! : names[Math.floor(random() * names.length)]!
      t.diagnostic(`${cluster.name}: ${name} after ${load.record.count} messages`)
      await FAULTS[name]!(cluster, load)
    }
    await load.verify()
    assert.doesNotMatch([...load.record.failures.keys()].join('\n'), /^code 16 /m)
    // A former leader forwards the sends that it still gets, and is then their born host.
    const forwarded = load.bornHosts.filter((host) => host !== user.host)
    assert.deepEqual(
      forwarded.filter((host) => host !== LOCAL.host),
      [],
    )
    assert.ok(forwarded.length < load.bornHosts.length / 2, `${forwarded.length} were forwarded`)
    const foreign = signed(sendRequest(TOPIC, 0, loadBody(0, 0, 0)), stranger)
    await assert.rejects(ask(address, foreign), /code 16 /)
  }
  await Promise.all(sides.map(run))
})

test('paused replicas block neither the group address nor the clients of the others', async (t) => {
  const cluster = await start(t, { groupAddress: 'shared' })
  await cluster.createTopic(TOPIC, KEYED_QUEUES)
  const whole = { 0: cluster.groupAddress, ...ownAddresses(cluster, cluster.ids) }
  const paused = await cluster.leader()
  await storesAs(cluster.groupAddress)
  await cluster.kill(paused, 'SIGSTOP')
  const hasOwnAddress = async () => {
    const route = await routeOf(cluster.nameServer, TOPIC, cluster.name)
    return route[0] === cluster.addressOf(await cluster.leader()) || undefined
  }
  await eventually(hasOwnAddress, { what: "a route with the new leader's own address" })
  await storesAs(cluster.addressOf(await cluster.leader()))
  await cluster.kill(paused, 'SIGCONT')
  await hasRoute(cluster, whole)
  await storesAs(cluster.groupAddress)

  // To this follower, paused peers are a partition in which the name server keeps the leader.
  const leader = await cluster.leader()
  const [cutOff, other] = cluster.ids.filter((id) => id !== leader) as [string, string]
  const client = connect(Number(cluster.addressOf(cutOff).split(':')[1]), '127.0.0.1')
  t.after(() => client.destroy())
  client.write(encodeCommand({ code: RequestCode.GET_BROKER_CONFIG, opaque: 1, flag: 0 }))
  await once(client, 'data')
  const failure = once(client, 'error')
  for (const id of [other, leader]) await cluster.kill(id, 'SIGSTOP')
  await hasRoute(cluster, { 0: cluster.groupAddress, ...ownAddresses(cluster, [leader, other]) })
  assert.equal((await failure)[0].code, 'ECONNRESET')
  for (const id of [other, leader]) await cluster.kill(id, 'SIGCONT')
  await hasRoute(cluster, whole)
})
