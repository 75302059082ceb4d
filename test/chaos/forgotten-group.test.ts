/** A consumer group that nobody runs any more fills the disk, and an operator follows the tools. */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { startConsole } from '../console/browser.ts'
import { BROKER_NAME, CLUSTER_NAME, Cluster, STEADY_LEADER } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { mqadmin, mqadminAt } from '../harness/mqadmin.ts'
import { ask } from '../harness/name-server.ts'
import { cannotMount, SmallDisks } from '../harness/small-disk.ts'
import { sendRequest } from '../load/load-message.ts'
import { missingTools } from '../support/external-tools.ts'
import { freePorts } from '../support/ports.ts'

const MIB = 1024 * 1024
const RELEASE = `mqadmin deleteSubGroup -c ${CLUSTER_NAME} -g forgotten -r true`
const SETTINGS = {
  ...STEADY_LEADER,
  // Only sizes and times are scaled down.
  ...{ mappedFileSizeCommitLog: String(MIB), maxMessageSize: '131072' },
  ...{ minimumFreeDiskBytes: String(4 * MIB), mappedFileSizeConsumeQueue: '60000' },
  ...{ maxHashSlotNum: '1000', maxIndexNum: '4000' },
  ...{ fileReservedTime: '0', cleanResourceInterval: '300', metricsExporterType: 'PROM' },
}

async function started(context) {
  const disks = new SmallDisks(48 * MIB)
  const ports = await freePorts(3)
  const portOf = (id) => ports[Number(id.slice(1))]
  const cluster = await Cluster.start({
    nodes: 3,
    settings: SETTINGS,
    prepare: (id, store) => {
      disks.mount(store)
      const path = `${store}.conf`
      writeFileSync(path, `${readFileSync(path)}metricsPromExporterPort=${portOf(id)}\n`)
    },
  })
  context.after(async () => {
    if (!context.passed) process.stderr.write(cluster.logs())
    disks.unmount()
    await cluster.stop()
  })
  const leader = await cluster.leader()
  const address = cluster.addressOf(leader)
  await cluster.createTopic('Orders', 1)
  await mqadminAt(cluster, ['updateSubGroup', '-c', CLUSTER_NAME, '-g', 'forgotten'])
  const send = () => ask(address, sendRequest('Orders', 0, Buffer.alloc(100_000)))
  await send()
  const ext = { consumerGroup: 'forgotten', topic: 'Orders', queueId: 0, commitOffset: 1 }
  await ask(address, { code: RequestCode.UPDATE_CONSUMER_OFFSET, ext })
  const metrics = async () =>
    await (await fetch(`http://127.0.0.1:${portOf(leader)}/metrics`)).text()
  return { cluster, send, metrics }
}

async function findings({ nameServer }) {
  return JSON.parse(await mqadmin(['doctor', '--json', '-n', nameServer], [0, 1]))
}

async function assertConsoleNamesIt({ nameServer }) {
  const { url, browser, close } = await startConsole(nameServer)
  try {
    for (const [locale, text] of [
      ['en', /keeps [\d.]+ MiB .* of Orders that forgotten has not consumed\. Its disk is full in/],
      ['zh-CN', /forgotten 尚未消费的 Orders 消息保留了 [\d.]+ MiB .*磁盘将在/],
    ]) {
      const page = await browser.newPage({ locale })
      page.setDefaultTimeout(0)
      await page.goto(url)
      await page.getByText(text).waitFor()
      assert.equal(await page.locator('code').first().textContent(), RELEASE)
      await page.close()
    }
  } finally {
    await close()
  }
}

test('the tools name a forgotten consumer group early, and their command lets sends work again', {
  skip: cannotMount() || missingTools('chromium'),
}, async (context) => {
  const { cluster, send, metrics } = await started(context)
  const pids = () => cluster.ids.map((id) => cluster.pidOf(id))
  const before = pids()
  for (let count = 0; count < 60; count++) await send()

  const series = /^ringledger_retention_kept_bytes\{.*consumer_group="forgotten".*command="(.*?)"/m
  const [, command] = await eventually(async () => series.exec(await metrics()) ?? undefined, {
    what: 'the series of the alert',
  })
  assert.equal(command, RELEASE)
  assert.match(await metrics(), /^ringledger_retention_disk_full_seconds\S* \d/m)
  const early = await findings(cluster)
  assert.ok(!early.some(({ kind }) => kind.startsWith('disk')))
  const { problem, advice } = early.find(({ kind }) => kind === 'logKept')
  assert.match(problem, new RegExp(`^${BROKER_NAME} keeps [\\d.]+ MiB .* forgotten .* is full in`))
  assert.ok(advice.endsWith(RELEASE), advice)
  await assertConsoleNamesIt(cluster)

  const isRejectedFor = ({ message }) => message.includes(RELEASE) || undefined
  await eventually(() => send().then(() => undefined, isRejectedFor), {
    what: 'a rejection that names the command',
    pauseMs: 10,
  })
  const full = (await findings(cluster)).filter(({ kind }) => kind === 'diskFull')
  assert.ok(
    full.length > 0 && full.every((one) => one.advice.endsWith(RELEASE)),
    JSON.stringify(full),
  )

  await mqadminAt(cluster, command.split(' ').slice(1))
  await eventually(send, { what: 'an accepted send' })
  await eventually(async () => (await findings(cluster)).length === 0 || undefined, {
    what: 'a healthy cluster',
  })
  assert.doesNotMatch(await metrics(), /^ringledger_retention_kept_bytes/m)
  assert.deepEqual(pids(), before)
})
