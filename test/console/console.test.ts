import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { RemotingClient } from '@ringledger/network'
import { RequestCode } from '@ringledger/protocol'
import type { Page } from 'playwright-core'
import { popRequest } from '../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import { Admin } from '../../packages/mqadmin/src/client/admin.ts'
import { sendTo } from '../../packages/mqadmin/src/queries/send.ts'
import { Cluster, STEADY_LEADER } from '../harness/cluster.ts'
import { runMqadmin } from '../harness/mqadmin.ts'
import { ask } from '../harness/name-server.ts'
import { missingTools } from '../support/external-tools.ts'
import { type RunningConsole, startConsole } from './browser.ts'
import { addDeadLetters, messagesAt } from './dead-letter-scene.ts'

const MARKUP = '<img src=x onerror="document.title=1">'
const GROUP = 'readers'

let cluster: Cluster
let running: RunningConsole
let page: Page
const faults: string[] = []

describe('the console in a browser', { skip: missingTools('chromium') }, () => {
  before(async () => {
    cluster = await Cluster.start({ nodes: 3, joining: 1, settings: STEADY_LEADER })
    running = await startConsole(cluster.nameServer)
    page = await running.browser.newPage()
    page.on('pageerror', (error) => faults.push(error.message))
    page.on('console', (message) => message.type() === 'error' && faults.push(message.text()))
    // The browser's own message names neither the request nor the cause.
    page.on('response', async (response) => {
      if (response.status() < 500) return
      faults.push(`${response.url()}: ${await response.text().catch(String)}`)
    })
    await page.goto(running.url)
  })

  after(async () => {
    await running?.close()
    await cluster?.stop()
    assert.deepEqual(faults, [])
  })

  function admin(...args: string[]) {
    return runMqadmin([...args, '-n', cluster.nameServer])
  }

  const messageCount = (count: string) =>
    page.locator('.totals div:first-child', { hasText: new RegExp(`^Messages${count}$`) })

  test('the first page shows the members, and transfers leadership', async () => {
    const leader = await cluster.leader()
    const rowOf = (id) => page.getByRole('row').filter({ hasText: `${id} (127.0.0.1)` })
    await rowOf(leader).getByText('leader', { exact: true }).waitFor()
    const other = cluster.runningIds.find((id) => id !== leader)
    await rowOf(other).getByRole('button').click()
    await page.getByRole('dialog').getByRole('button', { name: 'Make leader' }).click()
    await rowOf(other).getByText('leader', { exact: true }).waitFor()
  })

  test('a long list of name servers hides no link, and wraps nothing', async () => {
    const heightOf = async () => (await page.locator('header').boundingBox()).height
    const height = await heightOf()
    const servers = page.locator('header .servers')
    await servers.evaluate((span) => span.append(', name-server.example.com:9876'.repeat(5)))
    const hidden = await page.$$eval('nav a', (links) =>
      links.filter((link) => {
        const { right, top } = link.getBoundingClientRect()
        return !link.contains(document.elementFromPoint(right - 8, top + 8))
      }),
    )
    assert.deepEqual([hidden.length, await heightOf()], [0, height])
  })

  test('the quotas page shows a limit, and the charts load the last hour', async () => {
    await admin('updateTopic', '-c', 'TestCluster', '-t', 'logs', '-a', '+quota.send.bytes=10MiB')
    const history = page.waitForResponse(/throughputHistory/)
    await page.reload()
    assert.ok(Array.isArray((await (await history).json()).samples))
    await page.getByRole('link', { name: 'Quotas' }).click()
    await page.getByRole('row').filter({ hasText: 'logs' }).getByText('10.0 MiB').waitFor()
    await admin('deleteTopic', '-c', 'TestCluster', '-t', 'logs')
  })

  test('a topic is made by keyboard, and a message with markup stays text', async () => {
    await page.getByRole('link', { name: 'Topics' }).click()
    await page.getByRole('button', { name: 'New topic' }).press('Enter')
    await page.keyboard.type('orders')
    await page.keyboard.press('Enter')
    await page.getByRole('link', { name: 'orders' }).click()
    await page.getByRole('button', { name: 'Send a message' }).click()
    await page
      .getByLabel('Message')
      .fill(`{"text":${JSON.stringify(MARKUP)},"id":[9007199254740993,{}]}`)
    await page.getByRole('button', { name: 'Send', exact: true }).click()
    await page.getByRole('button', { name: 'Close' }).click()
    await messageCount('1').waitFor()
    await page.getByRole('link', { name: 'Messages' }).last().click()
    await page.getByRole('button', { name: 'Show' }).click()
    const body = await page.locator('pre').textContent()
    const lines = [
      `"text": ${JSON.stringify(MARKUP)},`,
      '"id": [',
      '  9007199254740993,',
      '  {}',
      ']',
    ]
    assert.equal(body, `{\n  ${lines.join('\n  ')}\n}`)
    await page.getByText('No consumer group reads this topic.').waitFor()
    assert.equal(await page.title(), 'RingLedger console')
  })

  test('a topic is given attributes, and loses them', async () => {
    await cluster.createTopic('metrics', 2)
    await page.goto(`${running.url}/#/topics/metrics`)
    const change = async (attributes: string) => {
      await page.getByRole('button', { name: 'Change' }).click()
      await page.getByLabel('Attributes').fill(attributes)
      await page.getByRole('dialog').getByRole('button', { name: 'Change' }).click()
      await page.getByRole('dialog').waitFor({ state: 'detached' })
    }
    await change('retention.time=12h store.once=true')
    await page.getByText('retention.time=12h store.once=true', { exact: true }).waitFor()
    await change('retention.time=6h')
    await page.getByText('retention.time=6h', { exact: true }).waitFor()
    const { stdout } = await admin('topicStatus', '-t', 'metrics', '--json')
    assert.deepEqual(JSON.parse(stdout).attributes, { 'retention.time': '6h' })
  })

  test('a change keeps the queues that it does not name, and warns of stranded messages', async () => {
    await admin('updateTopic', '-c', 'TestCluster', '-t', 'shrinking', '-r', '4', '-w', '2')
    await admin('sendMessage', '-t', 'shrinking', '-b', 'TestGroup', '-i', '1', '-p', 'unread')
    await page.goto(`${running.url}/#/topics/shrinking`)
    const change = async (label: string, value: string) => {
      await page.getByRole('button', { name: 'Change' }).click()
      await page.getByLabel(label).fill(value)
      await page.getByRole('dialog').getByRole('button', { name: 'Change' }).click()
      await page.getByRole('dialog', { name: 'Change shrinking' }).waitFor({ state: 'detached' })
    }
    await change('Attributes', 'retention.time=6h')
    await page.getByText('retention.time=6h', { exact: true }).waitFor()
    const { stdout } = await admin('topicRoute', '-t', 'shrinking', '--json')
    const [{ readQueueNums, writeQueueNums }] = JSON.parse(stdout).queueDatas
    assert.deepEqual([readQueueNums, writeQueueNums], [4, 2])
    await change('Queues on each broker', '1')
    const warning = page.getByRole('dialog', { name: 'Warning' })
    await warning.getByText(/with 1 stored message\. To undo this: .* -r 4/).waitFor()
    await warning.getByRole('button', { name: 'Close' }).click()
    await warning.waitFor({ state: 'detached' })
    // The topic's own page would keep polling it, and get errors.
    await page.goto(`${running.url}/#/topics`)
    await page.getByRole('button', { name: 'New topic' }).waitFor()
    await admin('deleteTopic', '-c', 'TestCluster', '-t', 'shrinking')
  })

  test('messages of all queues come page by page, and the address has the search', async () => {
    await cluster.createTopic('many', 3)
    for (let at = 0; at < 3; at++) {
      const place = ['-b', 'TestGroup', '-i', String(at)]
      await admin('sendMessage', '-t', 'many', '-p', `body ${at}`, '-k', `key-${at}`, ...place)
    }
    const rows = page.locator('.results tbody tr')
    const texts = async () =>
      (await rows.allTextContents()).map((text) => /body \d/.exec(text)?.[0])
    await page.goto(`${running.url}/#/messages?topic=many`)
    await rows.nth(2).waitFor()
    assert.deepEqual(await texts(), ['body 2', 'body 1', 'body 0'])
    await page.getByLabel('Search mode').selectOption('by key')
    await page.getByLabel('by key').fill('key-1')
    await page.getByRole('button', { name: 'Find' }).click()
    await page.waitForURL(/topic=many&by=key&value=key-1$/)
    await page.reload()
    await page.locator('pre', { hasText: 'body 1' }).waitFor()
    assert.deepEqual(await texts(), ['body 1'])
    assert.equal(await page.getByLabel('Topic').inputValue(), 'many')
    await page.goBack()
    await rows.nth(2).waitFor()
  })

  test('a group is made, changed and deleted, and the dialog has the settings of today', async () => {
    await page.getByRole('link', { name: 'Consumers' }).click()
    await page.getByRole('button', { name: 'New consumer group' }).click()
    await page.getByLabel('Name').fill('billing')
    await page.getByLabel('Retries').fill('3')
    await page.getByRole('button', { name: 'Create' }).click()
    await page.getByRole('link', { name: 'billing' }).click()
    await page.getByRole('button', { name: 'Change' }).click()
    assert.equal(await page.getByLabel('Retries').inputValue(), '3')
    await page.getByLabel('Delivery order').selectOption('ordered (FIFO)')
    await page.getByRole('dialog').getByRole('button', { name: 'Change' }).click()
    await page.getByRole('dialog').waitFor({ state: 'detached' })
    const [{ config }] = JSON.parse(
      (await admin('getConsumerConfig', '-g', 'billing', '--json')).stdout,
    )
    assert.deepEqual([config.retryMaxTimes, config.consumeMessageOrderly], [3, true])
    await page.getByRole('button', { name: 'Delete' }).click()
    await page.getByLabel('If its consumers run').selectOption('force')
    await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click()
    await page.getByRole('heading', { name: 'Consumer groups' }).waitFor()
    await page.getByRole('link', { name: 'billing' }).waitFor({ state: 'detached' })
  })

  test('a dead letter goes back to its group', async () => {
    const sent = await admin('consumeMessage', '-t', 'orders', '--json')
    const [message] = JSON.parse(sent.stdout) as { physicalOffset: number; queueId: number }[]
    const client = new RemotingClient()
    await client.connect(cluster.addressOf(await cluster.leader()))
    const ext = {
      offset: message?.physicalOffset,
      group: GROUP,
      delayLevel: -1,
      originMsgId: 'x',
      originTopic: 'orders',
      unitMode: false,
      maxReconsumeTimes: 16,
    }
    await client.request({ code: RequestCode.CONSUMER_SEND_MSG_BACK, ext }, 10_000)
    await client.close()
    await page.goto(`${running.url}/#/messages?topic=${encodeURIComponent(`%DLQ%${GROUP}`)}`)
    await page.getByRole('button', { name: 'Show' }).click()
    await page.getByRole('button', { name: 'Resend' }).click()
    await page.getByLabel('Consumer type').selectOption('PULL')
    await page.getByRole('dialog').getByRole('button', { name: 'Resend' }).click()
    await page.getByRole('dialog').getByRole('button', { name: 'Close' }).click()
    const again = await admin('consumeMessage', '-t', `%RETRY%${GROUP}`, '--json')
    const [back] = JSON.parse(again.stdout) as {
      body: string
      properties: Record<string, string>
    }[]
    assert.ok(back?.body.includes('onerror'), again.stderr)
    assert.equal(back?.properties.RETRY_TOPIC, 'orders')
  })

  test('dead letters are filtered, resent and discarded, and the warning clears', async (t) => {
    const client = new Admin({ addresses: [cluster.nameServer], source: 'option' })
    t.after(() => client.close())
    const leader = { broker: cluster.name, address: cluster.addressOf(await cluster.leader()) }
    const letters = Array.from({ length: 2_400 }, (_, at) => {
      return { topic: 'many', tag: at % 8 === 0 ? 'rare' : 'common', body: `letter ${at}` }
    })
    await addDeadLetters(client, leader, 'mailer', letters)
    await page.goto(`${running.url}/#/cluster`)
    const warning = page.locator('p', { hasText: 'mailer has 2,400 dead letters' })
    await warning.getByRole('link').click()
    const act = async (button: string, verb: string, outcome: string, pending: string) => {
      await page.getByRole('button', { name: button }).click()
      await page.getByRole('dialog').getByRole('button', { name: verb }).click()
      await page.getByRole('status').getByText(outcome, { exact: true }).waitFor()
      await page.getByRole('heading', { name: `Pending: ${pending}`, exact: true }).waitFor()
    }
    for (const at of [0, 2]) await page.getByRole('checkbox').nth(at).check()
    const chosen = await page.locator('tr:has(:checked) a').allTextContents()
    await act('Discard selected', 'Discard', 'Discarded: 2', '2,398')
    const rare = letters.filter(({ tag, body }) => tag === 'rare' && !chosen.includes(body))
    await page.getByLabel('Tag').fill('rare')
    await page.getByRole('button', { name: 'Filter' }).click()
    const left = (2_398 - rare.length).toLocaleString('en-US')
    await act('Resend matching', 'Resend', `Resent: ${rare.length}`, left)
    const bodies = (all) => all.map(({ body }) => body).sort()
    assert.deepEqual(bodies(await messagesAt(client, leader, '%RETRY%mailer')), bodies(rare))
    await page.getByLabel('Tag').fill('')
    await page.getByRole('button', { name: 'Filter' }).click()
    await act('Discard all', 'Discard', `Discarded: ${left}`, '0')
    assert.doesNotMatch((await admin('doctor')).stdout, /mailer has .* dead letter/)
  })

  test('lists are sorted, searched and paged, and a topic is purged', async () => {
    const leader = cluster.addressOf(await cluster.leader())
    const topicConfigList = Array.from({ length: 60 }, (_, at) => ({ topicName: `zz-${at + 10}` }))
    const body = Buffer.from(JSON.stringify({ topicConfigList }))
    await ask(leader, { code: RequestCode.UPDATE_AND_CREATE_TOPIC_LIST, body })
    await page.goto(`${running.url}/#/topics`)
    const names = () => page.locator('tbody td:first-child').allTextContents()
    await page.getByRole('cell', { name: '2,403' }).waitFor()
    await page.getByRole('button', { name: 'Next' }).click()
    await page.getByText('Page 2 of 2').waitFor()
    assert.equal((await names()).at(-1), 'zz-69')
    await page.getByLabel('Find a topic').fill('ZZ-6')
    await page.getByText('10 of 63').waitFor()
    await page.getByLabel('Find a topic').fill('')
    await page.getByRole('button', { name: 'Messages' }).click()
    await page.reload()
    await page.getByRole('cell', { name: '2,403' }).waitFor()
    assert.deepEqual((await names()).slice(0, 2), ['many', 'orders'])
    await page.getByRole('link', { name: 'many' }).click()
    await messageCount('2,403').waitFor()
    await page.getByRole('button', { name: 'Purge' }).click()
    await page.getByRole('dialog').getByRole('button', { name: 'Purge' }).click()
    await messageCount('0').waitFor()
  })

  test('stranded messages are shown with their remedy, and a deletion counts them', async () => {
    const place = ['-b', cluster.addressOf(await cluster.leader())]
    await admin('updateTopic', ...place, '-t', 'unread', '-r', '1', '-w', '2')
    await admin('updateSubGroup', ...place, '-g', 'reader')
    const offset = { consumerGroup: 'reader', topic: 'unread', queueId: 0, commitOffset: 0 }
    await ask(place[1], { code: RequestCode.UPDATE_CONSUMER_OFFSET, ext: offset })
    const ext = { a: 'P', b: 'unread', c: 'TBW102', d: 2, e: 1, f: 0, g: 1, h: 0 }
    await ask(place[1], { code: RequestCode.SEND_MESSAGE_V2, ext, body: Buffer.from('x') })
    assert.match((await admin('doctor')).stdout, /reader cannot receive up to 1 message of unread/)
    await page.goto(`${running.url}/#/groups/reader`)
    await page.getByText(/^Stranded in unread: up to 1 .* -t unread -r 2$/).waitFor()
    await page.getByRole('button', { name: 'Delete' }).click()
    await page.getByLabel('If its consumers run').selectOption('force')
    await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click()
    await page.getByText('skipped unconsumed messages: up to 1 for reader').waitFor()
    await page.getByRole('button', { name: 'Close' }).click()
  })

  test('a blocked key leads to its message, and is unblocked', async (t) => {
    const client = new Admin({ addresses: [cluster.nameServer], source: 'option' })
    t.after(() => client.close())
    const leader = { broker: cluster.name, address: cluster.addressOf(await cluster.leader()) }
    await cluster.createTopic('parcels', 1)
    await page.goto(`${running.url}/#/groups`)
    await page.getByRole('button', { name: 'New consumer group' }).click()
    await page.getByLabel('Name').fill('shipping')
    await page.getByLabel('Delivery order').selectOption('ordered by key')
    await page.getByRole('button', { name: 'Create' }).click()
    await page.getByRole('link', { name: 'shipping' }).waitFor()
    const message = { topic: 'parcels', queueId: 0, bornTimestampMs: Date.now(), flag: 0 }
    for (const id of ['packed', 'shipped']) {
      const properties = new Map(Object.entries({ UNIQ_KEY: id, __SHARDINGKEY: 'order-42' }))
      await sendTo(client, leader, { ...message, properties, body: Buffer.from(id) })
    }
    // The second pop waits until the first one has timed out.
    for (const invisibleTime of ['100', '3600000']) {
      const poll = { invisibleTime, pollTime: '60000', bornTime: `${Date.now()}` }
      const pop = popRequest({
        consumerGroup: 'shipping',
        topic: 'parcels',
        order: 'true',
        ...poll,
      })
      await client.invokeBroker(leader.address, { ...pop, timeoutMs: 120_000 })
    }
    await page.goto(`${running.url}/#/messages?topic=parcels&by=id&value=shipped`)
    await page.getByRole('cell', { name: 'Blocked since' }).getByRole('link').click()
    await page.locator('pre', { hasText: 'packed' }).waitFor()
    await page.goto(`${running.url}/#/groups/shipping`)
    const row = page.getByRole('row', { name: /^order-42 parcels/ })
    await row.getByRole('button', { name: 'Unblock' }).click()
    await page.getByRole('dialog').getByRole('button', { name: 'Unblock' }).click()
    await row.waitFor({ state: 'detached' })
    const letters = await messagesAt(client, leader, '%DLQ%shipping')
    assert.deepEqual(
      letters.map(({ body }) => body),
      ['packed'],
    )
  })

  test("a standby site's lag, a fenced replica and a witness's time left are readable", async () => {
    const disk = { freeBytes: 1, fullInMs: 108_273 * 60_000 }
    const witness = { id: 'n9', connected: true, behindBytes: 0, release: '9.8.7', disk }
    const json = JSON.parse((await admin('clusterList', '--json')).stdout)
    json[0].status.raftWitnesses = [witness]
    Object.assign(json[1], { standby: true, learner: true, siteName: 'west', behindMs: 11_200 })
    json[1].status.standbyBehindMs = 11_200
    json.push({ ...json[1], id: -1, answers: false, replicating: false, status: undefined })
    Object.assign(json[2], { fenced: true, id: -1, answers: false, status: undefined })
    const other = await running.browser.newPage()
    await other.route(/clusterList/, (route) => route.fulfill({ json }))
    await other.goto(running.url)
    for (const name of [
      /west standby site 12 seconds/,
      /west down at least 11 seconds/,
      /fenced/,
      /full in 75 days 9\.8\.7/,
    ]) {
      await other.getByRole('row', { name }).waitFor()
    }
    await other.close()
  })

  test('a replica that is being added is joining', async () => {
    const leader = cluster.addressOf(await cluster.leader())
    const change = (ext) => ask(leader, { code: RequestCode.CHANGE_MEMBERS, ext })
    await change({ change: 'add', id: 'n3', address: cluster.peerAddressOf('n3') })
    await page.goto(`${running.url}/#/cluster`)
    const row = page.getByRole('row').filter({ hasText: 'n3 (127.0.0.1)' })
    await row.getByText('joining, not connected yet').waitFor()
    await page.getByText('n3 is joining').waitFor()
    assert.equal(await page.getByText('down').count(), 0)
    await cluster.boot('n3')
    await row.getByText('learner').waitFor()
    await cluster.kill('n3', 'SIGTERM')
    await row.getByText('down').waitFor()
    await change({ change: 'remove', id: 'n3' })
  })

  test('the page switches to Chinese, and remembers that', async () => {
    await page.goto(`${running.url}/#/topics`)
    await page.getByRole('button', { name: '中文' }).click()
    await page.getByRole('button', { name: '新建主题' }).waitFor()
    await page.reload()
    await page.getByRole('button', { name: '堆积量' }).waitFor()
    assert.equal(await page.locator('html').getAttribute('lang'), 'zh-CN')
  })
})
