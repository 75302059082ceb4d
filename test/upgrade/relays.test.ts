/** Relays and replicas of the last release work together with those of this one. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { parseJsonBody, RequestCode } from '@ringledger/protocol'
import { LinkProxy } from '../../packages/engine/src/importer/link-proxy-fake.ts'
import { Cluster, STEADY_LEADER } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { OwnProcess } from '../harness/line-process.ts'
import { mqadmin } from '../harness/mqadmin.ts'
import { ask } from '../harness/name-server.ts'
import { programPath } from '../harness/programs.ts'
import { startLocalRelay, startRelay } from '../harness/relay.ts'
import { lacksRelease, releasedCheckout } from '../harness/released.ts'
import { sendRequest } from '../load/load-message.ts'
import { ROOT } from '../support/run-command.ts'

const ROUTE = { code: RequestCode.GET_ROUTEINFO_BY_TOPIC, ext: { topic: 'T' } }

function sendTo(address) {
  const send = () => ask(address, sendRequest('T', 0, Buffer.from('m')))
  return eventually(send, { what: `a send to ${address}` })
}

async function masterAt(nameServer) {
  return parseJsonBody((await ask(nameServer, ROUTE)).body).brokerDatas[0].brokerAddrs[0]
}

/** Resolves with the relay's status, once it is the master and has passed a send on. */
async function sendThrough({ nameServer }, cluster) {
  const direct = [cluster.addressOf('n0'), cluster.groupAddress]
  const relayed = async () => [await masterAt(nameServer)].find((one) => !direct.includes(one))
  const master = await eventually(relayed, { what: 'a route through the relay' })
  await sendTo(master)
  return parseJsonBody((await ask(master, { code: RequestCode.GET_RELAY_STATUS })).body)
}

function startOldRelay(cluster, nameServer) {
  const group = ['-n', nameServer, '-b', cluster.name, '--listen', cluster.groupAddress]
  return new OwnProcess({
    command: process.execPath,
    args: [programPath('quick-start', releasedCheckout()), 'relay', ...group],
    logPath: join(cluster.directory, 'logs', 'old-relay.log'),
  })
}

test('old and new relays keep their clients through an upgrade and a downgrade', {
  skip: lacksRelease(),
}, async (t) => {
  let checkout = releasedCheckout()
  const cluster = await Cluster.start({
    nodes: 1,
    settings: STEADY_LEADER,
    groupAddress: 'balanced',
    checkout: () => checkout,
  })
  t.after(() => cluster.stop())
  await cluster.createTopic('T')
  const old = startOldRelay(cluster, cluster.nameServer)
  const local = await startLocalRelay(cluster)
  // The relay binds the port only once a name server lists the replica.
  const boundGroupId = () => {
    const look = async () => (await sendThrough(local, cluster)).groupId || undefined
    return eventually(look, { what: 'the group id' })
  }
  const groupId = await boundGroupId()
  for (checkout of [ROOT, releasedCheckout()]) {
    await cluster.kill('n0', 'SIGTERM')
    await cluster.restart('n0')
    await sendTo(cluster.groupAddress)
    assert.equal(await boundGroupId(), groupId)
  }
  await old.end('SIGTERM')
  await startRelay(cluster)
  await sendTo(cluster.groupAddress)
})

test('the tools report an old relay that has lost its name servers', {
  skip: lacksRelease(),
}, async (t) => {
  const cluster = await Cluster.start({ nodes: 1, groupAddress: 'balanced' })
  t.after(() => cluster.stop())
  await cluster.createTopic('T')
  const link = await LinkProxy.open(Number(cluster.nameServer.split(':')[1]))
  const old = startOldRelay(cluster, `127.0.0.1:${link.port}`)
  t.after(() => Promise.all([old.end('SIGTERM'), link.close()]))
  await sendTo(cluster.groupAddress)
  const run = (command) => mqadmin([...command.split(' '), '-n', cluster.nameServer], [0, 1])
  assert.doesNotMatch(await run('doctor'), /the relay at/)

  link.cut()
  const problemOf = async () => {
    const { body } = await ask(cluster.groupAddress, { code: RequestCode.GET_RELAY_STATUS })
    return parseJsonBody(body).nameServerProblem || undefined
  }
  await eventually(problemOf, { what: "the relay's report" })
  for (const command of ['doctor', 'clusterList --relays']) {
    assert.match((await run(command)).replace(/\s+/g, ' '), /no name server responds/)
  }
})
