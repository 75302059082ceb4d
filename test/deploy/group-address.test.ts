/**
 * The keepalived.conf and haproxy.cfg of `ringledger configure`, run by those programs. The client
 * fetches its route once, so only the group address can bring it to the next leader.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NOTHING_WRONG } from '../load/checker.ts'
import { missingTools } from '../support/external-tools.ts'
import { CLIENT, Deployment, GROUP_HOST, NAME_SERVERS } from './deployment.ts'
import { noNamespaces } from './namespaces.ts'

const TOPIC = 'Vanishing'
const SOME = 'more 200'
/** HAProxy must close the connections to a vanished host, so its client needs no short timeout. */
const CLIENT_MODE = { keepalived: 'impatient', haproxy: 'patient' } as const

for (const front of ['keepalived', 'haproxy'] as const) {
  test(`behind ${front}, sends resume at the same address after a host vanishes or a leader dies`, {
    skip: noNamespaces() || missingTools(front, 'curl'),
  }, async (context) => {
    const deployment = await Deployment.start(context, front)
    await deployment.createTopic(TOPIC)
    const words = [CLIENT_MODE[front], NAME_SERVERS, TOPIC]
    const load = deployment.client(context, CLIENT.name, ...words)
    assert.deepEqual(await load.request(), { master: `${GROUP_HOST}:10901` })
    await load.request(SOME)

    const vanished = await deployment.settled()
    deployment.network.cut(vanished.name)
    await load.request(SOME)
    deployment.network.heal(vanished.name)

    await deployment.killBroker((await deployment.settled()).name)
    await load.request(SOME)
    const { summary, audit, bornHosts } = await load.request('end')
    context.diagnostic(String(summary))
    assert.deepEqual(audit, NOTHING_WRONG)
    assert.deepEqual(bornHosts, [CLIENT.address])
  })
}

test('followers forward sends while HAProxy cannot reach the leader', {
  skip: noNamespaces() || missingTools('haproxy', 'curl'),
}, async (context) => {
  const deployment = await Deployment.start(context, 'haproxy')
  await deployment.createTopic(TOPIC)
  const load = deployment.client(context, CLIENT.name, CLIENT_MODE.haproxy, NAME_SERVERS, TOPIC)
  await load.request()
  await load.request(SOME)

  const path = ['balancer', (await deployment.settled()).name]
  deployment.network.setIsolated(path, true)
  await load.request(SOME)
  deployment.network.setIsolated(path, false)

  // The connection is still a forwarded one when its leader dies.
  await deployment.killBroker((await deployment.settled()).name)
  await load.request(SOME)
  const { summary, audit, bornHosts } = await load.request('end')
  context.diagnostic(String(summary))
  assert.deepEqual(audit, NOTHING_WRONG)
  assert.deepEqual(bornHosts, [CLIENT.address])
})
