import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeMessage, formatProperties, RequestCode, ResponseCode } from '@ringledger/protocol'
import { popRequest } from '../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { ask } from '../harness/name-server.ts'
import { pullRequest } from '../harness/pull-request.ts'
import { FORMAT_2_RELEASE, lacksRelease, releasedCheckout } from '../harness/released.ts'
import { ROOT } from '../support/run-command.ts'

/** The retry topic of `shop` on `order`, of `shop_order`, and so of both in that release. */
const SHARED = '%RETRY%shop_order'

function bodiesOf({ body }) {
  const bodies = []
  for (let at = 0; at < body.length; at += body.readInt32BE(at)) {
    bodies.push(decodeMessage(body, at).body.toString())
  }
  return bodies
}

test('a store of format 2 keeps its messages, and each retry reaches only its consumer group', {
  skip: lacksRelease(FORMAT_2_RELEASE),
}, async (context) => {
  let root = releasedCheckout(FORMAT_2_RELEASE)
  const cluster = await Cluster.start({ nodes: 1, checkout: () => root })
  context.after(async () => {
    if (!context.passed) process.stderr.write(cluster.logs())
    await cluster.stop()
  })
  const id = await cluster.leader()
  const succeed = (request) =>
    eventually(
      async () => {
        const response = await ask(cluster.addressOf(id), request)
        return response.code === ResponseCode.SUCCESS ? response : undefined
      },
      { what: `the success of request ${request.code}` },
    )
  const send = (b, body, more = {}) => {
    const i = formatProperties(new Map(Object.entries({ UNIQ_KEY: body, ...more })))
    const ext = { a: 'P', b, c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0', i }
    return succeed({ code: RequestCode.SEND_MESSAGE_V2, ext, body: Buffer.from(body) })
  }
  const pop = (invisibleTime) =>
    succeed(popRequest({ consumerGroup: 'shop', topic: 'order', invisibleTime }))
  const pull = (group, topic) =>
    succeed(pullRequest({ group, topic, queueId: 0, queueOffset: 0, maxMessages: 32 }))

  await cluster.createTopic('order', 1)
  await send('order', 'popped')
  assert.deepEqual(bodiesOf(await pop('100')), ['popped'])
  assert.deepEqual(bodiesOf(await pull('shop_order', SHARED)), ['popped'])
  await send(SHARED, 'pulled', { RETRY_TOPIC: 'other' })
  await cluster.kill(id, 'SIGTERM')
  root = ROOT
  await cluster.restart(id)

  assert.deepEqual(bodiesOf(await pull('reader', 'order')), ['popped'])
  assert.deepEqual(bodiesOf(await pull('shop_order', SHARED)), ['pulled'])
  assert.deepEqual(bodiesOf(await pop('600000')), ['popped'])
})
