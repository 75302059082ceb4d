/** Registrations with a site, a group id and claims of succession. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { ResponseCode } from '@ringledger/protocol'
import { RawClient } from './raw-client-fake.ts'
import { runNameServer } from './server.ts'

const CLAIMS = JSON.stringify([{ groupId: 'old', endPosition: 7, lastTerm: 1, proof: 'ab' }])
const QUEUES = { readQueueNums: 4, writeQueueNums: 4, perm: 6 }

async function start(t, options = {}) {
  const server = await runNameServer({ listenPort: 0, host: '127.0.0.1', ...options })
  t.after(() => server.close())
  const ask = async (code, ext, body?) => {
    const client = await RawClient.connect(server.port)
    return { client, ...(await client.request({ code, ext, body, language: 'OTHER' })) }
  }
  const placeOf = (node) => ({ brokerName: 'a', clusterName: 'c', brokerAddr: `n${node}:1` })
  return {
    ask,
    placeOf,
    /** With a term, as the leader. */
    register(node, fields, term = 0) {
      const dataVersion = { stateVersion: term, timestamp: 1, counter: 1 }
      const topicConfigSerializeWrapper = {
        dataVersion,
        topicConfigTable: { T: QUEUES, U: QUEUES },
      }
      const ids = { brokerId: term > 0 ? 0 : node + 1, followerId: node + 1 }
      return ask(
        103,
        { ...placeOf(node), ...ids, ...fields },
        Buffer.from(JSON.stringify({ topicConfigSerializeWrapper })),
      )
    },
    route: async () =>
      JSON.parse(`${(await ask(105, { topic: 'T' })).body}`).brokerDatas[0].brokerAddrs,
    listed: async () => JSON.parse(`${(await ask(106, {})).body}`).brokerAddrTable.a,
  }
}

test('the empty replicas of a rebuilt site are listed, but in no route', async (t) => {
  const server = await start(t)
  await server.register(3, { groupId: 'new', siteName: 'west' }, 2)
  await server.register(0, { siteName: 'east' })
  assert.deepEqual(await server.route(), { 0: 'n3:1' })
  assert.deepEqual((await server.listed()).brokerAddrs, { 0: 'n3:1', 1: 'n0:1' })
})

test('a superseded group id leaves the routes whatever its term, also after a restart', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'superseded-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const options = { kvConfigPath: join(directory, 'kv.json') }
  const server = await start(t, options)
  const leader = await server.register(0, { groupId: 'old' }, 9)
  await server.register(1, { groupId: 'old' })
  await server.register(3, { groupId: 'new', supersedes: CLAIMS }, 2)
  await leader.client.closed()
  for (const { register } of [server, await start(t, options)]) {
    const { code, ext } = await register(0, { groupId: 'old' }, 10)
    assert.deepEqual([code, ext.superseded], [ResponseCode.NO_PERMISSION, CLAIMS])
  }
  assert.deepEqual(await server.route(), { 0: 'n3:1' })
})

test('an unsigned claim supersedes nothing', async (t) => {
  const { register, ask, placeOf } = await start(t, { users: [{ accessKey: 'a', secretKey: 'b' }] })
  await register(3, { groupId: 'new', supersedes: CLAIMS }, 2)
  await ask(904, { ...placeOf(0), groupId: 'old', superseded: CLAIMS })
  const saved = await ask(101, { namespace: 'RINGLEDGER_SUPERSEDED', key: 'old' })
  assert.equal(saved.code, ResponseCode.QUERY_NOT_FOUND)
})

test('two group ids are a split brain until one is fenced', async (t) => {
  const { register, ask, placeOf, listed } = await start(t)
  assert.equal((await register(0, { groupId: 'old' }, 9)).ext.splitBrain, undefined)
  assert.equal((await register(3, { groupId: 'new' }, 2)).ext.splitBrain, 'true')
  assert.deepEqual(Object.keys((await listed()).replicas), ['n0:1', 'n3:1'])
  await ask(904, { ...placeOf(0), groupId: 'old', superseded: CLAIMS })
  assert.equal((await register(3, { groupId: 'new' }, 2)).ext.splitBrain, undefined)
  const { brokerAddrs, replicas } = await listed()
  assert.deepEqual([brokerAddrs, replicas['n0:1'].fenced], [{ 0: 'n3:1' }, true])
})

test("routes have the group address of the leader's site, and no standby site", async (t) => {
  const { register, ask, placeOf, route, listed } = await start(t)
  const [east, west] = ['east', 'west'].map((siteName) => ({
    siteName,
    groupId: 'one',
    groupAddress: `${siteName}:1`,
  }))
  await register(3, { ...west, standby: true })
  await register(0, east, 1)
  assert.deepEqual(await route(), { 0: 'east:1', 1: 'n0:1' })
  await register(3, west)
  assert.deepEqual(await route(), { 0: 'east:1', 1: 'n0:1', 4: 'n3:1' })
  await register(3, west, 2)
  await register(0, { ...east, standby: true })
  assert.deepEqual(await route(), { 0: 'west:1', 4: 'n3:1' })

  await ask(104, placeOf(3))
  const { code, ext } = await ask(105, { topic: 'T', absentBeside: 'b' })
  assert.equal(code, ResponseCode.TOPIC_NOT_EXIST)
  assert.match(ext.absentBrokers, /a.+4/, 'other broker groups keep its keys in place')
  assert.deepEqual((await listed()).brokerAddrs, { 1: 'n0:1' })
})
