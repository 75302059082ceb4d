/** Quotas on real processes: set with `mqadmin`, applied on the fast path, kept by a failover. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode, signed } from '@ringledger/protocol'
import { CLUSTER_NAME, STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { codeOf, GrpcLoadClient, sendRequest } from '../harness/grpc-load.ts'
import { mqadminAt, runMqadmin, signedBy } from '../harness/mqadmin.ts'
import { queueOffset, withClient } from '../harness/queue-reads.ts'

const ADMIN = { accessKey: 'admin', secretKey: 'admin-secret' }
const SHOP = { accessKey: 'shop', secretKey: 'shop-secret' }
const TIMEOUT_MS = 60_000
const BURST = 2_000
const cluster = useCluster({
  nodes: 3,
  settings: {
    ...STEADY_LEADER,
    authenticationEnabled: 'true',
    innerClientAuthenticationCredentials: JSON.stringify(ADMIN),
  },
})
const admin = (...words) => mqadminAt(cluster(), words, ADMIN)

/** Sends all at once. Every send gets a response, and exactly the successes are stored. */
async function burst(topic, user, sendAll = overRemoting) {
  const address = cluster().addressOf(await cluster().leader())
  const endOf = () =>
    withClient(address, (client) => queueOffset(client, RequestCode.GET_MAX_OFFSET, topic, 0), {
      credentials: ADMIN,
    })
  const before = await endOf()
  const rejections = await sendAll(address, topic, user)
  const end = before + BURST - rejections.length
  await eventually(async () => (await endOf()) >= end || undefined, { what: 'the dispatch' })
  assert.equal(await endOf(), end)
  return new Set(rejections)
}

/** The first one brings the grant for the fast path. */
async function repeated(send) {
  return [
    await send(0),
    ...(await Promise.all(Array.from({ length: BURST - 1 }, (_, at) => send(at + 1)))),
  ]
}

async function overRemoting(address, topic, user) {
  const ext = { a: 'P', b: topic, c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0', i: '' }
  const request = signed({ code: RequestCode.SEND_MESSAGE_V2, ext, body: Buffer.from('x') }, user)
  const responses = await withClient(address, (client) =>
    repeated(() => client.request(request, TIMEOUT_MS)),
  )
  return responses
    .filter(({ code }) => code !== ResponseCode.SUCCESS)
    .map(({ code, remark }) => `${code} ${remark.split(' has ')[0]}`)
}

async function overGrpc(address, topic, credentials) {
  const client = await GrpcLoadClient.open(address, 'burst', { credentials })
  const responses = await repeated((at) =>
    client.call('SendMessage', sendRequest(topic, `id${at}`, Buffer.from('x'))),
  ).finally(() => client.close())
  return responses
    .filter((response) => codeOf(response) !== 20_000)
    .map((response) => `${codeOf(response)} ${/the \w+ \w+(?= has )/.exec(response.toString())}`)
}

test('the quotas of a topic and of a user hold, are shown, and survive a failover', async () => {
  const inCluster = ['-c', CLUSTER_NAME]
  await admin('createUser', ...inCluster, '-u', SHOP.accessKey, '-p', SHOP.secretKey)
  for (const topic of ['Logs', 'Orders']) await cluster().createTopic(topic, 1, ADMIN)
  assert.deepEqual(await burst('Orders', SHOP), new Set())
  assert.match(await admin('quotas'), /^shop +TestGroup +send /m)
  await admin('updateTopic', ...inCluster, '-t', 'Logs', '-a', '+quota.send.messages=5')
  assert.match(
    await admin('updateQuota', ...inCluster, '--default', '-a', '+quota.send.bytes=5B'),
    /=5B/,
  )
  const check = async () => {
    assert.deepEqual(await burst('Logs', ADMIN), new Set(['2 the topic Logs']))
    assert.deepEqual(await burst('Orders', SHOP), new Set(['2 the user shop']))
    assert.deepEqual(await burst('Orders', ADMIN), new Set())
    assert.deepEqual(await burst('Logs', ADMIN, overGrpc), new Set(['42900 the topic Logs']))
    assert.deepEqual(await burst('Orders', SHOP, overGrpc), new Set(['42900 the user shop']))
  }
  await check()
  const { rows } = JSON.parse(await admin('quotas', '--heaviest', '0', '--json'))
  const limited = rows.filter(({ rejected }) => rejected > 0)
  assert.deepEqual(
    limited.map((row) => `${row.name} ${row.messageLimit} ${row.byteLimit}`).sort(),
    ['Logs 5 undefined', 'shop undefined 5'],
  )
  const finding = async () => {
    await burst('Logs', ADMIN)
    const { stdout } = await runMqadmin(['doctor', '-n', cluster().nameServer], signedBy(ADMIN))
    return (
      /the topic Logs has reached its send quota .* sends are being rejected/.exec(stdout) ??
      undefined
    )
  }
  await eventually(finding, { what: 'a finding of doctor' })
  await cluster().kill(await cluster().leader(), 'SIGKILL')
  await check()
  const samples = async () =>
    JSON.parse(await admin('throughputHistory', '--json')).samples.find(([, put]) => put > 0)
  await eventually(samples, { what: 'a sample with sends', limitMs: 120_000, pauseMs: 3_000 })
})
