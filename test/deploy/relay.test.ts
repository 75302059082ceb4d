/**
 * The relay.env of `ringledger configure`, run as its systemd unit runs it. The client fetches its
 * route once, so only the group address can bring it to the next leader.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type AuditResult, NOTHING_WRONG } from '../load/checker.ts'
import { missingTools } from '../support/external-tools.ts'
import { CLIENT, Deployment, GROUP_HOST, NAME_SERVERS, RELAYS } from './deployment.ts'
import { noNamespaces } from './namespaces.ts'

const TOPIC = 'Relayed'
const SOME = 'more 200'
/** The senders of a load. */
const IN_FLIGHT = 8

test("with balanced relays, sends resume after a relay or the leader dies, from the client's address", {
  skip: noNamespaces() || missingTools('haproxy', 'curl'),
}, async (context) => {
  const deployment = await Deployment.start(context, 'balanced-relays')
  await deployment.createTopic(TOPIC)
  const load = deployment.client(context, CLIENT.name, 'patient', NAME_SERVERS, TOPIC)
  assert.deepEqual(await load.request(), { master: `${GROUP_HOST}:10901` })
  await load.request(SOME)

  for (const { name } of RELAYS) {
    await deployment.killRelay(name)
    await deployment.startRelay(name)
    await load.request(SOME)
  }
  await deployment.killBroker((await deployment.settled()).name)
  await load.request(SOME)
  const { summary, audit, bornHosts } = await load.request('end')
  context.diagnostic(String(summary))
  // docs/operate/relay.md: "A repeated send may be stored twice"
  const { repeated } = audit as AuditResult
  assert.ok(repeated <= IN_FLIGHT, `${repeated} repeats, but only the sends in flight may be`)
  assert.deepEqual(audit, { ...NOTHING_WRONG, repeated })
  assert.deepEqual(bornHosts, [CLIENT.address])
})
