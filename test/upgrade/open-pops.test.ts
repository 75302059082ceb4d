/** The last release and Apache's broker take over a store with open pops, and lose none of them. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Cluster } from '../harness/cluster.ts'
import { mqadmin } from '../harness/mqadmin.ts'
import { lacksRelease, releasedCheckout } from '../harness/released.ts'
import { missingTools } from '../support/external-tools.ts'
import { ROOT } from '../support/run-command.ts'
import { ApacheBroker } from './apache-broker.ts'
import { BrokerReader } from './broker-reader.ts'
import { plainSettingsOf, SMALL_FILES } from './node-settings.ts'
import { OpenPops } from './open-pops.ts'

async function assertHasPopsRecord(cluster: Cluster): Promise<void> {
  const { brokerClusterName } = plainSettingsOf(cluster, 'n0', '')
  const reader = await BrokerReader.connect(cluster.addressOf('n0'))
  const records = await reader
    .queue(`rmq_sys_REVIVE_LOG_${brokerClusterName}`, 0)
    .finally(() => reader.close())
  assert.ok(records.some(({ properties }) => properties.get('TAGS') === 'pops'))
}

test('the last release neither repeats nor loses a pop, after a clean stop or a kill', {
  skip: lacksRelease(),
}, async (t) => {
  const older = releasedCheckout()
  let checkout = ROOT
  const cluster = await Cluster.start({ nodes: 1, checkout: () => checkout })
  t.after(() => cluster.stop())
  const change = async (signal: 'SIGTERM' | 'SIGKILL', to: string): Promise<void> => {
    await cluster.kill('n0', signal)
    checkout = to
    await cluster.restart('n0')
  }
  const pops = new OpenPops(cluster)
  await pops.leaveOne()
  await assertHasPopsRecord(cluster)
  await change('SIGTERM', older)
  await pops.giveBack()
  await pops.assertReturned()
  await change('SIGTERM', ROOT)
  await pops.leaveOne()
  await pops.giveBack()
  await pops.assertReturned()

  await pops.leaveOne(10_000)
  await change('SIGKILL', older)
  await pops.assertReturned()
  assert.deepEqual(pops.repeated, [])
})

test("after a rollback, Apache's broker delivers the messages of open pops", {
  skip: missingTools('java', 'mvn'),
}, async (t) => {
  const cluster = await Cluster.start({ nodes: 1, settings: SMALL_FILES })
  let broker: ApacheBroker | undefined
  t.after(async () => {
    await broker?.end('SIGKILL')
    await cluster.stop()
  })
  const pops = new OpenPops(cluster)
  await pops.leaveOne(10_000)
  await assertHasPopsRecord(cluster)
  await cluster.kill('n0', 'SIGTERM')

  const plain = join(cluster.directory, 'plain')
  const config = join(cluster.directory, 'rollback.conf')
  const lines = Object.entries(SMALL_FILES).map((pair) => `${pair.join('=')}\n`)
  writeFileSync(config, lines.join(''))
  await mqadmin(['upgrade', 'rollback', cluster.storeOf('n0'), '--to', plain, '--config', config])
  broker = await ApacheBroker.start({
    version: '5.4.0',
    directory: join(cluster.directory, 'apache'),
    settings: plainSettingsOf(cluster, 'n0', plain),
  })
  await pops.assertReturned(broker.address)
})
