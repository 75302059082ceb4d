import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { TestBroker } from '../../broker-agent-fake.ts'

const CHANGE = RequestCode.CHANGE_MEMBERS

const MEMBERS = [
  { id: 'n0', address: '10.0.0.1:40911', votes: true, connected: true, behindBytes: 0 },
  { id: 'n3', address: '10.0.0.4:40911', votes: false, connected: true, behindBytes: 7 },
]

function leader(t: TestContext): TestBroker {
  const broker = new TestBroker({ dLegerSelfId: 'n0' }).lead()
  t.after(() => broker.close())
  broker.port.group = { leaderId: 'n0', leads: true, changing: false, members: MEMBERS }
  return broker
}

test('the members are shown as the core thread knows them', (t) => {
  const broker = leader(t)
  const response = broker.request({ code: RequestCode.GET_MEMBERS })
  const { members, leads } = JSON.parse(response?.body.toString() ?? '')
  assert.deepEqual([response?.code, leads, members], [ResponseCode.SUCCESS, true, MEMBERS])
})

test('a change goes to the core thread, and a rejection comes back with its reason', (t) => {
  const broker = leader(t)
  const ext = { change: 'add', id: 'n4', address: '10.0.0.5:40911' }
  assert.equal(broker.request({ code: CHANGE, ext })?.code, ResponseCode.SUCCESS)
  broker.port.membershipRejection = 'another membership change is in progress'
  const rejected = broker.request({ code: CHANGE, ext: { change: 'remove', id: 'n3' } })
  assert.equal(rejected?.code, ResponseCode.SYSTEM_ERROR)
  assert.equal(rejected?.remark, 'another membership change is in progress')
  assert.deepEqual(broker.port.memberChanges, [
    { kind: 'add', id: 'n4', address: '10.0.0.5:40911' },
    { kind: 'remove', id: 'n3' },
  ])
})

test('an unusable change is rejected before anyone is asked', (t) => {
  const broker = leader(t)
  for (const ext of [
    { change: 'add', id: 'n4' },
    { change: 'swap', id: 'n4' },
    { change: 'remove', id: 'server 4' },
    {},
  ]) {
    assert.equal(broker.request({ code: CHANGE, ext })?.code, ResponseCode.INVALID_PARAMETER)
  }
  assert.deepEqual(broker.port.memberChanges, [])
})

test('tools are told the members of the log, and which are learners', (t) => {
  const broker = leader(t)
  const told = () => {
    const response = broker.request({ code: RequestCode.GET_BROKER_RUNTIME_INFO })
    const { table } = JSON.parse(response?.body.toString() ?? '')
    return [table.dLegerPeers, table.dLegerLearners]
  }
  assert.equal(told()[1], undefined)
  broker.port.deliver((events) => events.onMembers(0, '', broker.port.group))
  broker.run()
  assert.deepEqual(told(), ['n0-10.0.0.1:40911;n3-10.0.0.4:40911', 'n3'])
})

test('consumers are redirected by a node that has left its group', (t) => {
  const broker = leader(t)
  const members = (...ids: string[]) => {
    const view = { ...broker.port.group, members: MEMBERS.filter(({ id }) => ids.includes(id)) }
    broker.port.deliver((events) => events.onMembers(0, '', view))
    broker.run()
  }
  members('n3')
  assert.equal(broker.agent.context.role.isDraining, true)
  members('n0', 'n3')
  assert.equal(broker.agent.context.role.isDraining, false)
})
