/** The messaging client on the name server and the broker of Apache RocketMQ 5.5. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { endProcessesIn } from '../harness/line-process.ts'
import { missingTools } from '../support/external-tools.ts'
import { freePorts } from '../support/ports.ts'
import { ApacheBroker } from '../upgrade/apache-broker.ts'
import { APACHE_USER_SETTINGS, startApacheNameServer } from '../upgrade/live/old-group.ts'
import { range, Site, take, USER_SETTINGS } from './site.ts'
import { messagingSuite } from './suite.ts'

const site = new Site()

// With all tests at once, a cold JVM on a busy host responds so late that messages are redelivered.
describe('on Apache RocketMQ 5.5', { concurrency: 4, skip: missingTools('java', 'mvn') }, () => {
  const directory = mkdtempSync(join(tmpdir(), 'ringledger-messaging-'))
  before(async () => {
    // The broker also listens 2 below and 1 above its port.
    const [port, , , , listenPort] = await freePorts(6)
    const tls = Object.entries(site.tlsSettings).map(([key, value]) => `-D${key}=${value}`)
    await startApacheNameServer(port, join(directory, 'name-server'), false, tls)
    site.nameServer = `127.0.0.1:${port}`
    const settings = {
      ...USER_SETTINGS,
      ...APACHE_USER_SETTINGS,
      brokerName: 'broker-a',
      brokerIP1: '127.0.0.1',
      bindAddress: '127.0.0.1',
      listenPort: String(listenPort),
      namesrvAddr: site.nameServer,
      storePathRootDir: join(directory, 'store'),
      mappedFileSizeCommitLog: String(64 * 1024 * 1024),
      mappedFileSizeConsumeQueue: '200000',
      maxHashSlotNum: '5000',
      maxIndexNum: '20000',
      timerFlushIntervalMs: '60000',
      transactionCheckInterval: '1000',
      transactionTimeOut: '2000',
      transactionCheckMax: '500',
    }
    const broker = await ApacheBroker.start({
      version: '5.5.0',
      settings,
      directory,
      moreJvmOptions: tls,
    })
    site.broker = broker.address
    await broker.registered()
    await site.createShop()
  })
  after(async () => {
    await endProcessesIn(directory)
    rmSync(directory, { recursive: true, force: true })
  })

  messagingSuite(site)

  test('declarations, deliverAt and seek work, and the other operations say that they do not', async (t) => {
    const { client } = await site.connect(t, { credentials: await site.createOwner('own') })
    const [topic, group] = [client.topic('own', { valueEncoding: 'json' }), client.group('own')]
    const declarations = {
      topics: { own: { queues: 2 } },
      groups: { own: { order: 'queue', retries: 2, retryDelaysMs: [100] } },
    }
    for (const _ of range(2)) await client.declare(declarations)
    await topic.send(1, { deliverAt: new Date(Date.now() + 1_000) })
    await take(topic, { group: 'own' }, 1)
    await group.seek('own', new Date(0))
    assert.equal((await take(topic, { group: 'own' }, 1))[0].value, 1)
    for (const call of [
      () => client.declare({ topics: { own: { deduplicate: true } } }),
      () => client.declare({ groups: { own: { order: 'key' } } }),
      () => topic.cancel('a'),
      () => group.lag(),
      () => Array.fromAsync(group.deadLetters()),
    ]) {
      await assert.rejects(call, { code: 'BAD_CONFIG', message: /needs RingLedger's brokers/ })
    }
  })
})
