import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { encodeHost, RequestCode } from '@ringledger/protocol'
import { proto } from '../../../grpc/src/rocketmq/schema.ts'
import { GrpcCode } from '../../../grpc/src/rocketmq/status.ts'
import { Tenants } from '../service/access/tenants-fake.ts'
import { readRecallHandle } from '../service/producing/timers/timer-message.ts'
import { originalRequest, SendSignature } from '../sockets/grpc/carried-calls.ts'
import { PlainSends } from '../sockets/grpc/plain-sends.ts'
import { statusIn } from '../sockets/grpc/responses.ts'
import { StoredResponse } from '../sockets/grpc/stored-response.ts'
import { SendWorld, topicOf } from './bulk-world-fake.ts'
import { NOW_MS } from './sends-fake.ts'

const HOSTS = ['10.0.0.1', '10.0.0.2']

function headersOf(username: string, password: string, dateTime: string, signedTime = dateTime) {
  const signature = createHmac('sha1', password).update(signedTime).digest('hex')
  const authorization = `MQv2-HMAC-SHA1 Credential=${username}, SignedHeaders=x, Signature=${signature}`
  return { authorization, dateTime }
}

function requestTo(name: string, body: string, more: object = {}): Buffer {
  const message = {
    topic: { name },
    systemProperties: { messageId: 'id', bornTimestamp: NOW_MS, ...more },
    body: Buffer.from(body),
  }
  return Buffer.from(proto.encode('SendMessageRequest', { messages: [message] }))
}

/** Undefined: the call is not translated. */
function translate(request: Buffer, signature?: Buffer): Buffer | undefined {
  const sends = new PlainSends()
  for (const name of ['Own', 'Vault']) sends.topics.set(name, 1)
  const topic = sends.add(request, 0, request.length, 1, signature)
  return topic && sends.bytes.subarray(0, sends.usedBytes)
}

function fieldsOf({ authorization, dateTime }, signature = new SendSignature()) {
  return signature.fieldsOf({
    header: (name) => (name === 'authorization' ? authorization : dateTime),
  })
}

function worldOf(isProtected: boolean, isGrpc = true): SendWorld {
  const hostOf = (id: number): Buffer => encodeHost(HOSTS[id % 2], 1)
  const world = new SendWorld({ nowMs: NOW_MS, hostOf, isProtected, isGrpc })
  for (const [at, name] of ['Own', 'Vault'].entries()) world.publish(topicOf(name, 4 + at))
  return world
}

/** Changes the user `shop`, or restores it. Returns its password. */
function changeShop(tenants: Tenants, kind: number): string {
  const update = (user: object) =>
    tenants.must('bank', RequestCode.AUTH_UPDATE_USER, { username: 'shop' }, user)
  const allowFrom = (sourceIps: string[]) => {
    const entries = [{ resource: 'Topic:Own', actions: ['Pub'], sourceIps, decision: 'Allow' }]
    const policies = [{ policyType: 'Custom', entries }]
    tenants.must('bank', RequestCode.AUTH_UPDATE_ACL, { subject: 'User:shop' }, { policies })
  }
  const password = kind === 0 ? 'another' : 'shop-password'
  update({ password, userStatus: kind === 1 ? 'disable' : 'enable' })
  allowFrom(kind === 2 ? HOSTS.slice(1) : HOSTS)
  return password
}

test('the module stores a signed call only if the broker thread would, and stores the same', (t) => {
  const tenants = new Tenants()
  t.after(() => tenants.close())
  const { broker } = tenants
  const [world, open, signature] = [worldOf(true), worldOf(false), new SendSignature()]
  broker.port.withdrawGrants = () => void Atomics.add(world.accessChanges, 0, 1)
  broker.port.grantSend = (grant) => world.grants.put({ ...grant, changes: world.accessChanges[0] })
  // The module looks at every call.
  world.grants.doubt = () => {}
  for (const id of [10, 11]) broker.connect(id, HOSTS[id % 2])
  const random = seededRandom(4)
  const pick = (items) => items[randomBetween(random, 0, items.length)]
  let password = 'shop-password'
  let rejected = 0
  for (let step = 0; step < 1_000; step++) {
    if (random() < 0.03) password = changeShop(tenants, randomBetween(random, 0, 5))
    const now = pick(['20260101T000000Z', '20260101T000001Z', '', 'ü'])
    const valid = headersOf('shop', password, now)
    const wrong = [
      headersOf('shop', 'shop-password', now),
      headersOf('shop', password, 'later', now),
      headersOf('bank', password, now),
      headersOf('nobody', password, now),
      { ...valid, authorization: valid.authorization.replace(/.$/, '0') },
      { ...valid, authorization: valid.authorization.slice(0, -2) },
      { ...valid, authorization: '' },
    ]
    const headers = random() < 0.7 ? valid : pick(wrong)
    const request = requestTo(pick(['Own', 'Own', 'Vault']), 'x'.repeat(pick([1, 200])))
    const [fields, connectionId] = [fieldsOf(headers, signature), pick([10, 11])]
    const frame = fields && translate(request, fields)
    if (frame !== undefined) world.receive(connectionId, frame)
    const [left] = world.left.splice(0)
    if (left !== undefined) assert.deepEqual(originalRequest(left, 0, left.length), request)
    const ext = { method: 'SendMessage', ...headers }
    const code = RequestCode.GRPC_CALL_FOR_LEADER
    const response = broker.request({ code, ext, body: request, connectionId })
    const isStored = response.code === 0 && statusIn(response.body).code === GrpcCode.OK
    if (!isStored) rejected += 1
    if (frame === undefined || left !== undefined) continue
    assert.ok(isStored, `step ${step}`)
    open.receive(connectionId, translate(request))
    assert.deepEqual(world.log.end, open.log.end)
  }
  assert.ok(world.taken > 200 && rejected > 200, `${world.taken} taken, ${rejected} rejected`)
})

test('the module takes delayed and priority calls, and a delayed one gets its recall handle', () => {
  const signature = fieldsOf(headersOf('shop', 'secret', 'now'))
  for (const fields of [undefined, signature]) {
    const handles = [{ priority: 2 }, { deliveryTimestamp: NOW_MS + 60_000 }].map((more) => {
      const world = worldOf(fields !== undefined)
      world.grant(1, 'shop', 'secret', ['Own'])
      world.receive(1, translate(requestTo('Own', 'x', more), fields))
      world.commit()
      const stored = new StoredResponse()
      const { bytes } = world.outboxes.get(1)
      assert.ok(stored.read(bytes, 0) && stored.write(bytes, { topic: 'Own' }))
      const { entries } = proto.decode('SendMessageResponse', stored.bytes.subarray(5, stored.end))
      return readRecallHandle(entries[0].recallHandle)?.topic
    })
    assert.deepEqual(handles, [undefined, 'Own'])
  }
})

test('the signature of a gRPC call is worth nothing on a remoting connection', () => {
  const frame = translate(requestTo('Own', 'x'), fieldsOf(headersOf('shop', 'secret', 'now')))
  const taken = [true, false].map((isGrpc) => {
    const world = worldOf(true, isGrpc)
    world.grant(1, 'shop', 'secret', ['Own'])
    world.receive(1, frame)
    return world.taken
  })
  assert.deepEqual(taken, [1, 0])
})

test('a call that another replica has forwarded grants nothing to that replica', (t) => {
  const tenants = new Tenants()
  t.after(() => tenants.close())
  const { broker } = tenants
  const ext = { method: 'SendMessage', ...headersOf('shop', 'shop-password', 'now') }
  const call = { code: RequestCode.GRPC_CALL_FOR_LEADER, ext, body: requestTo('Own', 'x') }
  broker.port.grants = []
  broker.connect(10, HOSTS[0])
  broker.request({ ...call, connectionId: 10, forwardedFrom: HOSTS[1] })
  assert.equal(broker.port.grants.length, 0)
  broker.request({ ...call, connectionId: 10 })
  assert.equal(broker.port.grants.length, 1)
})
