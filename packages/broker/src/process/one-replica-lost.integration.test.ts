/** A majority that restarts without the third replica has never met it, and lacks no feature. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeMessage, RequestCode, signed } from '@ringledger/protocol'
import { REQUEST_TIMEOUT_MS, TestNodes } from './node-fake.ts'

const ROOT = { accessKey: 'root', secretKey: 'root-secret' }

test('two of three replicas that were restarted accept every feature', async (t) => {
  const group = new TestNodes()
  t.after(() => group.close())
  await group.start(3, { electionTimeoutMs: 1_500, stopGraceMs: 0 })
  const stopped = [...group.nodes]
  await Promise.all(stopped.map((node) => group.stop(node)))
  const access = {
    authenticationEnabled: true,
    authorizationEnabled: true,
    authenticationWhitelist: [],
    authorizationWhitelist: [],
    firstUsers: [ROOT],
    innerCredentials: ROOT,
  }
  const survivors = stopped.slice(1).map(({ settings }) => ({ settings: { ...settings, access } }))
  await Promise.all(survivors.map((node) => group.restart(node)))
  const leader = await group.leader()
  const { remoting } = await group.client(leader)
  const ask = async (code, ext, json?) => {
    const body = Buffer.from(json === undefined ? '' : JSON.stringify(json))
    const request = signed({ code, ext, body, version: 493 }, ROOT)
    const response = await remoting.request(request, REQUEST_TIMEOUT_MS)
    assert.equal(response.code, 0, response.remark)
    return response
  }
  const updateGroup = (groupName, attributes, more = {}) =>
    ask(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, { groupName, attributes, ...more })

  await t.test('a user', async () => {
    await ask(RequestCode.AUTH_CREATE_USER, { username: 'anna' }, { password: 'anna-secret' })
    const { body } = await ask(RequestCode.AUTH_GET_USER, { username: 'anna' })
    assert.equal(JSON.parse(body.toString()).username, 'anna')
  })
  await t.test('an SQS queue', () => updateGroup('Queue', { '+sqs.topic': 'started' }))
  await t.test('key order', () =>
    updateGroup('Keys', { '+order.level': 'key' }, { consumeMessageOrderly: true }),
  )
  await t.test('lanes', () => updateGroup('Lanes', { '+lane.property': 'lane' }))
  await t.test('the pops record', async () => {
    const send = { a: 'P', b: 'started', c: 'TBW102', d: '4', e: '0', f: '0', h: '0', i: '' }
    const queue = { consumerGroup: 'G', topic: 'started', queueId: '0' }
    const pop = { maxMsgNums: '1', invisibleTime: '60000', pollTime: '0', initMode: '0' }
    await updateGroup('G', {})
    // A pop gets a `ck` until its queue has an offset in the log.
    await ask(RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, {
      ...queue,
      group: 'G',
      offset: '0',
      timestamp: '0',
      isForce: 'true',
    })
    for (const number of [1, 2]) {
      await ask(RequestCode.SEND_MESSAGE_V2, { ...send, g: String(Date.now()) }, number)
      await ask(RequestCode.POP_MESSAGE, { ...queue, ...pop, bornTime: String(Date.now()) })
    }
    const { body } = await ask(RequestCode.PULL_MESSAGE, {
      ...queue,
      topic: `rmq_sys_REVIVE_LOG_${leader.settings.brokerClusterName}`,
      queueOffset: '0',
      maxMsgNums: '32',
      sysFlag: '4',
      commitOffset: '0',
      suspendTimeoutMillis: '0',
      subscription: 'pops',
      subVersion: '0',
      expressionType: 'TAG',
    })
    assert.match(JSON.stringify([...decodeMessage(body, 0).properties]), /"pops"/)
  })
})
