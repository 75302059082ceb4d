import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { followerBrokerId } from '../../../../../settings/src/node-settings.ts'
import { MEMBERS_CHANGED } from '../../../shared/core-port-api.ts'
import { popLeader, send } from '../pop/pop-client-fake.ts'

const [GROUP_ADDRESS, OWN_ADDRESS, OTHER_CLIENT] = [7, 8, 9]

/** A leader whose connection `GROUP_ADDRESS` drains. `clients` has a client id for each connection. */
function draining(t, clients = { [GROUP_ADDRESS]: 'a', [OWN_ADDRESS]: 'a' }) {
  const broker = popLeader(t)
  const consumerDataSet = [
    { groupName: 'C', subscriptionDataSet: [{ topic: 'T', subString: '*' }] },
  ]
  for (const [id, clientID] of Object.entries(clients)) {
    const connectionId = Number(id)
    broker.connect(connectionId, '127.0.0.1', connectionId !== OWN_ADDRESS)
    const body = JSON.stringify({ clientID, consumerDataSet })
    assert.equal(broker.request({ code: RequestCode.HEART_BEAT, body, connectionId }).code, 0)
  }
  send(broker, 'one')
  broker.port.deliver((events) => events.onEndLongPolls(GROUP_ADDRESS))
  broker.run()
  const pull = (connectionId, language = 'CPP') => {
    const ext = {
      ...{ consumerGroup: 'C', topic: 'T', queueId: '0', queueOffset: '0', maxMsgNums: '32' },
      ...{ sysFlag: '2', commitOffset: '0', suspendTimeoutMillis: '15000', subVersion: '0' },
    }
    const opaque = broker.post({ code: RequestCode.PULL_MESSAGE, ext, connectionId, language })
    broker.run()
    return () => {
      const response = broker.responseFor(opaque)
      const { suggestWhichBrokerId, nextBeginOffset } = response?.ext ?? {}
      return response && [response.code, Number(suggestWhichBrokerId), Number(nextBeginOffset)]
    }
  }
  const ownId = followerBrokerId(broker.agent.context.settings.dLegerSelfId)
  return { broker, pull, away: [ResponseCode.PULL_RETRY_IMMEDIATELY, ownId, 0] }
}

const BACK = [ResponseCode.PULL_RETRY_IMMEDIATELY, 0, 0]

test("a pull of C++ waits at the replica's own address until its connection has been reset", (t) => {
  const { broker, pull, away } = draining(t)
  assert.deepEqual(pull(GROUP_ADDRESS)(), away)
  const waiting = pull(OWN_ADDRESS)
  for (let step = 0; step < 20; step++) broker.advance(100)
  broker.disconnect(GROUP_ADDRESS)
  broker.advance(100)
  assert.equal(waiting(), undefined, 'the client has time to notice the reset')
  broker.advance(100)
  assert.deepEqual(waiting(), BACK)
})

test('a pull that follows the suggestion late is sent back, and later ones are served', (t) => {
  const { broker, pull } = draining(t)
  pull(GROUP_ADDRESS)
  broker.disconnect(GROUP_ADDRESS)
  const late = pull(OWN_ADDRESS)
  broker.advance(100)
  assert.deepEqual(late(), BACK)
  broker.advance(5_000)
  assert.equal(pull(OWN_ADDRESS)()[0], ResponseCode.SUCCESS)
})

test('a replica that stops sends the waiting pulls back first', (t) => {
  const { broker, pull } = draining(t)
  pull(GROUP_ADDRESS)
  const waiting = pull(OWN_ADDRESS)
  broker.agent.drain()
  broker.run()
  assert.deepEqual(waiting(), BACK)
})

test('a removed replica keeps the waiting pulls until the reset, or until it stops', (t) => {
  for (const stops of [false, true]) {
    const { broker, pull } = draining(t)
    pull(GROUP_ADDRESS)
    const waiting = pull(OWN_ADDRESS)
    broker.port.deliver((events) =>
      events.onMembers(MEMBERS_CHANGED, '', { leads: false, members: [] }),
    )
    broker.advance(500)
    assert.equal(waiting(), undefined)
    if (stops) broker.agent.drain()
    else broker.disconnect(GROUP_ADDRESS)
    broker.run()
    if (!stops) for (let step = 0; step < 2; step++) broker.advance(100)
    assert.deepEqual(waiting(), BACK)
  }
})

test('a queue whose client does not follow the suggestion is held for the drain', (t) => {
  const { pull, away } = draining(t)
  assert.deepEqual([pull(GROUP_ADDRESS)(), pull(GROUP_ADDRESS)()], [away, undefined])
})

test('nobody is sent to an address that a member of its consumer group may not reach', (t) => {
  const { pull } = draining(t, { [GROUP_ADDRESS]: 'a', [OWN_ADDRESS]: 'a', [OTHER_CLIENT]: 'b' })
  assert.equal(pull(GROUP_ADDRESS)(), undefined)
  assert.equal(draining(t, { [GROUP_ADDRESS]: 'a' }).pull(GROUP_ADDRESS)(), undefined)
})

test('other clients and other connections to the group address are served meanwhile', (t) => {
  const { pull } = draining(t, { [GROUP_ADDRESS]: 'a', [OWN_ADDRESS]: 'a', [OTHER_CLIENT]: 'a' })
  pull(GROUP_ADDRESS)
  assert.deepEqual([pull(OTHER_CLIENT)()[0], pull(OWN_ADDRESS, 'GO')()[0]], [0, 0])
})
