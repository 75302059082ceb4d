/** The deprecated failover alias, with the namesrv.conf of a cluster that already has it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ClientDriver } from '../harness/client-driver.ts'
import { newDriver, newName, QUEUES } from '../harness/client-test.ts'
import { STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { ConsumerGroup } from '../harness/group.ts'
import { LiveProducer } from '../harness/live-producer.ts'
import { javaClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'

const TOPIC = 'Aliased'
const MEMBERS = ['m1', 'm2']
/** Clients with this interval never fetch a route again automatically. */
const NEVER_MS = 3_600_000

const cluster = useCluster({
  nodes: 3,
  settings: STEADY_LEADER,
  nameServerSettings: { standInEnable: 'true' },
})

/**
 * A consumer that takes more than 500 ms to tell the name server its consumer group gets the null
 * address only with its next route, which these consumers would never fetch.
 */
async function fetchNullAddress(driver: ClientDriver, member: string): Promise<void> {
  await eventually(
    async () => {
      const { names } = await driver.call('retryRoute', { member })
      return String(names).includes('~none') || undefined
    },
    { what: `a null address in the retry route of ${member}` },
  )
}

test('with the failover alias, clients resume that never fetch another route', {
  skip: missingTools('java', 'mvn'),
}, async (context) => {
  assert.match(cluster().logOf('namesrv'), /standInEnable=true is deprecated/)
  await cluster().createTopic(TOPIC, QUEUES)
  const clients = []
  for (const version of ['5.5.1', '4.9.4'] as const) {
    const driver = newDriver(context, cluster(), (home) => javaClient(version, home))
    const group = newName('aliased-group')
    const options = { topic: TOPIC, group, queues: QUEUES, join: { pollMs: NEVER_MS } }
    const members = new ConsumerGroup(cluster(), driver, options)
    await members.join(...MEMBERS)
    await members.settled()
    for (const member of MEMBERS) await fetchNullAddress(driver, `${group}-${member}`)
    clients.push({ driver, members })
  }
  // Paced, so that the consumers have no backlog to work off on a slow machine.
  const values = { topic: TOPIC, mode: 'sync', pollMs: NEVER_MS, pauseMs: 10 }
  const producers = clients.map(({ driver }) => new LiveProducer({ driver, values, round: 200 }))
  await Promise.all(producers.map((producer) => producer.more(200)))
  await cluster().kill(await cluster().leader(), 'SIGKILL')
  await cluster().leader()
  await Promise.all(producers.map((producer) => producer.more(200)))
  const sent = await Promise.all(producers.map((producer) => producer.stop()))
  for (const { members } of clients) await members.got(sent.flat())
})
