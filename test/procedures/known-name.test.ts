/** Empty replicas and the broker names that real name servers know. */
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { test } from 'node:test'
import { RemotingClient } from '@ringledger/network'
import { KNOWN_BROKERS_NAMESPACE, RequestCode } from '@ringledger/protocol'
import { BrokerNameCheck } from '../../packages/broker/src/process/broker-name-check.ts'
import { REQUEST_TIMEOUT_MS, TestNodes } from '../../packages/broker/src/process/node-fake.ts'
import { testSettings } from '../../packages/broker/src/settings/settings-fake.ts'
import { runNameServer } from '../../packages/name-server/src/index.ts'

const REPLICA = { clusterName: 'c', brokerName: 'Tested', brokerAddr: 'n0:1', haServerAddr: 'n0:2' }
const RECORD = { namespace: KNOWN_BROKERS_NAMESPACE, key: 'Tested' }

async function nameServer(t) {
  const server = await runNameServer({ listenPort: 0, host: '127.0.0.1' })
  const address = `127.0.0.1:${server.port}`
  const client = new RemotingClient({})
  t.after(() => Promise.all([client.close(), server.close()]))
  await client.connect(address)
  const ask = async (code, ext) => {
    assert.equal((await client.request({ code, ext }, REQUEST_TIMEOUT_MS)).code, 0)
  }
  return { server, address, ask }
}

/** The veto after `changes` changes: one for each name server, and one for a limited wait. */
function vetoAfter(changes: number, nameServers, override = {}): Promise<string> {
  const settings = testSettings({ brokerName: 'Tested', nameServers, ...override })
  let left = changes
  return new Promise((resolve) => {
    const check = new BrokerNameCheck(settings, (veto) => {
      if (--left > 0) return
      check.close()
      resolve(veto)
    })
    check.start(0)
  })
}

test('a name is taken by a leader or a group id, but not by a replica that waits', async (t) => {
  const [empty, { address, ask }] = [await nameServer(t), await nameServer(t)]
  const veto = () => vetoAfter(2, [empty.address, address])
  const register = (ext) => ask(RequestCode.REGISTER_BROKER, { ...REPLICA, ...ext })
  await register({ brokerId: 1, siteName: 'east' })
  assert.equal(await veto(), '')
  // Without the record, it responds like Apache's name server, or that of 0.4.0.
  for (const running of [{ brokerId: 0 }, { brokerId: 1, siteName: 'west', groupId: 'a' }]) {
    await register(running)
    await ask(RequestCode.DELETE_KV_CONFIG, RECORD)
    assert.match(await veto(), /already knows/)
  }
  await register({ brokerId: 1, groupId: 'a' })
  await register({ brokerId: 1 })
  assert.match(await veto(), new RegExp(`${address} already knows`))
})

test('a silent name server is awaited for foundingWaitMs, but not by a restored log', async (t) => {
  const [running, stopped] = [await nameServer(t), await nameServer(t)]
  await stopped.server.close()
  const nameServers = [running.address, stopped.address]
  assert.match(await vetoAfter(2, nameServers), new RegExp(`name servers ${stopped.address} to`))
  assert.equal(await vetoAfter(3, nameServers, { foundingWaitMs: 0 }), '')
  const restored = new BrokerNameCheck(testSettings({ nameServers }), assert.fail)
  restored.start(4_096)
  assert.equal(restored.veto, '')
})

test('an emptied broker group starts again only once its name is forgotten', async (t) => {
  const group = new TestNodes()
  t.after(() => group.close())
  const logged = async (text) => {
    while (!group.lines.some((line) => line.includes(text))) await group.nextLine()
  }
  const { address, ask } = await nameServer(t)
  await group.start(1, { nameServers: [address] })
  await logged('registered with name server')
  const [node] = group.nodes
  await group.stop(node)
  rmSync(node.settings.storePathRootDir, { recursive: true })
  const { broker } = await group.restart(node)
  await Promise.race([logged('mqadmin forgetBroker -b Tested'), broker.whenServing])
  assert.equal(broker.status().term, 0)
  await ask(RequestCode.DELETE_KV_CONFIG, RECORD)
  await broker.whenServing
})
