import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { TestBroker } from '../../broker-agent-fake.ts'

const ELECT = RequestCode.CONTROLLER_ELECT_MASTER
const METADATA = RequestCode.CONTROLLER_GET_METADATA_INFO

/** n0, which leads term 1. */
function leader(t: TestContext): TestBroker {
  const broker = new TestBroker({}).lead()
  t.after(() => broker.close())
  return broker
}

function follow(broker: TestBroker, leaderId: string): void {
  broker.port.deliver((events) => events.onRole('follower', 2, leaderId, 0))
  broker.run()
}

test('the wanted follower becomes leader, and then the request gets a response', (t) => {
  const broker = leader(t)
  const opaque = broker.post({ code: ELECT, ext: { brokerId: '2', clusterName: '' } })
  broker.run()
  assert.deepEqual(broker.port.transfers, [2])
  broker.port.endTransfer(true, 'n1 campaigns in term 2')
  follow(broker, '')
  assert.equal(broker.responseFor(opaque), undefined)
  follow(broker, 'n1')
  const response = broker.responseFor(opaque)
  assert.equal(response?.code, ResponseCode.SUCCESS)
  assert.deepEqual([response?.ext.masterBrokerId, response?.ext.masterEpoch], ['2', '2'])
})

test('a transfer that fails returns the reason, and a second one at the same time is rejected', (t) => {
  const broker = leader(t)
  const opaque = broker.post({ code: ELECT, ext: { brokerId: '2' } })
  broker.run()
  const second = broker.request({ code: ELECT, ext: { brokerId: '3' } })
  assert.equal(second?.code, ResponseCode.CONTROLLER_ELECT_MASTER_FAILED)
  broker.port.endTransfer(false, 'n1 is not connected')
  broker.run()
  const response = broker.responseFor(opaque)
  assert.equal(response?.code, ResponseCode.CONTROLLER_ELECT_MASTER_FAILED)
  assert.match(response?.remark ?? '', /transfer failed: n1 is not connected/)
})

test('it is a failure if another node becomes leader, or none', (t) => {
  const broker = leader(t)
  const wanted = broker.post({ code: ELECT, ext: { brokerId: '2' } })
  broker.run()
  follow(broker, 'n2')
  assert.match(
    broker.responseFor(wanted)?.remark ?? '',
    /n2 became the leader instead of the requested replica/,
  )
  broker.lead(3)
  const unseen = broker.post({ code: ELECT })
  broker.run()
  assert.equal(broker.port.transfers.at(-1), -1, 'any follower')
  broker.advance(3_000)
  assert.match(broker.responseFor(unseen)?.remark ?? '', /no leader was seen/)
})

test('the node that leads already is a success; followers and other groups reject the request', (t) => {
  const broker = leader(t)
  for (const brokerId of ['0', '1']) {
    assert.equal(broker.request({ code: ELECT, ext: { brokerId } })?.code, ResponseCode.SUCCESS)
  }
  for (const ext of [{ brokerName: 'other' }, { clusterName: 'other' }]) {
    const response = broker.request({ code: ELECT, ext: { ...ext, brokerId: '2' } })
    assert.equal(response?.code, ResponseCode.CONTROLLER_BROKER_METADATA_NOT_EXIST)
  }
  assert.equal(broker.request({ code: METADATA })?.ext.isLeader, 'true')
  follow(broker, 'n1')
  for (const code of [ELECT, METADATA]) {
    const response = broker.request({ code, ext: { brokerId: '2' } })
    assert.equal(response?.code, ResponseCode.CONTROLLER_NOT_LEADER)
    assert.match(response?.remark ?? '', /n1/)
  }
  assert.deepEqual(broker.port.transfers, [])
})

test('a follower forwards a request that asks for it, also one for itself', (t) => {
  const broker = leader(t)
  follow(broker, 'n1')
  const request = { code: ELECT, ext: { brokerId: '1', forward: 'true' } }
  const ignored = broker.post(request)
  broker.run()
  broker.advance(3_000)
  assert.match(broker.responseFor(ignored)?.remark ?? '', /n1 has not acted on the forwarded/)
  const opaque = broker.post(request)
  broker.run()
  follow(broker, 'n1')
  assert.deepEqual([broker.port.transfers, broker.responseFor(opaque)], [[1, 1], undefined])
  broker.lead(3)
  const { masterBrokerId, masterEpoch } = broker.responseFor(opaque).ext
  assert.deepEqual([masterBrokerId, masterEpoch], ['1', '3'])
})

test('a request that has expired, or whose sender has given up, starts no transfer', (t) => {
  const broker = leader(t)
  const expiring = () => {
    const { monotonicMs } = broker.request({ code: RequestCode.GET_MEMBERS }).ext
    return {
      code: ELECT,
      ext: { brokerId: '2', expiresAtMonotonicMs: `${Number(monotonicMs) + 100}` },
    }
  }
  const late = expiring()
  broker.advance(100)
  assert.match(broker.request(late)?.remark ?? '', /expired/)
  broker.connect(7)
  broker.post({ code: ELECT, ext: { brokerId: '2' }, connectionId: 7 })
  broker.disconnect(7)
  broker.run()
  assert.deepEqual(broker.port.transfers, [])
  broker.request(expiring())
  assert.deepEqual(broker.port.transfers, [2])
})
