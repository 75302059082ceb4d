/** What a developer looks at, on one broker without authentication. */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import {
  changeTimeRequest,
  poppedIn,
  popRequest,
} from '../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import { Admin } from '../../packages/mqadmin/src/client/admin.ts'
import { runAdmin } from '../../packages/mqadmin/src/cluster-fake.ts'
import { sendTo } from '../../packages/mqadmin/src/queries/send.ts'
import { Cluster } from '../harness/cluster.ts'
import { missingTools } from '../support/external-tools.ts'
import { type RunningConsole, startConsole } from './browser.ts'

let cluster: Cluster
let running: RunningConsole
let client: Admin
let page: import('playwright-core').Page

function send(topic, body, queueId = 0, properties = {}) {
  const leader = { broker: cluster.name, address: cluster.addressOf('n0') }
  const content = { body: Buffer.from(body), properties: new Map(Object.entries(properties)) }
  return sendTo(client, leader, {
    topic,
    queueId,
    bornTimestampMs: Date.now(),
    flag: 0,
    ...content,
  })
}

async function admin(line) {
  const { code, out, err } = await runAdmin(line.split(' '), { NAMESRV_ADDR: cluster.nameServer })
  assert.equal(code, 0, err)
  return out
}

const open = (path) => page.goto(`${running.url}/#/${path}`)
const press = (name) => page.getByRole('button', { name }).click()
const see = (text) => page.getByText(text, { exact: true }).waitFor()

describe('the console of a developer', { skip: missingTools('chromium') }, () => {
  before(async () => {
    cluster = await Cluster.start({ nodes: 1 })
    for (const topic of ['orders', 'parcels', 'large', 'mixed']) await cluster.createTopic(topic, 2)
    client = new Admin(
      { addresses: [cluster.nameServer], source: 'option' },
      { timeoutMs: 120_000 },
    )
    running = await startConsole(cluster.nameServer)
    page = await running.browser.newPage()
  })

  after(async () => {
    await client?.close()
    await running?.close()
    await cluster?.stop()
  })

  test('nothing asks for a sign-in', async () => {
    await open('users')
    await page.getByText('without authentication').waitFor()
    assert.equal(await page.getByText('Sign in').count(), 0)
  })

  test('the live tail shows each message once, counts what it skips, and is bounded', async () => {
    const groups = await admin('groupList --json')
    const bodies = () => page.locator('.excerpt').allTextContents()
    await send('orders', 'earlier')
    await open('topics/orders')
    await page.getByRole('link', { name: 'Live tail' }).click()
    await see('earlier')
    await send('orders', '<b>later</b>', 1)
    await see('<b>later</b>')
    assert.deepEqual(await bodies(), ['<b>later</b>', 'earlier'])
    for (let round = 1; round <= 4; round++) {
      await press('Pause')
      await page.getByRole('button', { name: 'Resume' }).waitFor()
      await send('orders', `quiet ${round}`, 1)
      await Promise.all(Array.from({ length: 59 }, (_, at) => send('orders', `${round}.${at}`)))
      await press('Resume')
      await see(`Not shown, to keep up with the topic: ${10 * round}`)
      await see(`quiet ${round}`)
    }
    const shown = await bodies()
    assert.deepEqual([shown.length, new Set(shown).size], [200, 200])
    await page.goto(
      await page
        .getByRole('link', { name: 'Show' })
        .first()
        .evaluate((a) => a.href),
    )
    assert.equal(await page.locator('pre').textContent(), shown[0])
    assert.equal(await admin('groupList --json'), groups)
  })

  test('the search and the live tail filter, and say how much they scanned', async () => {
    const bodies = () => page.locator('.excerpt').allTextContents()
    const sendUsual = (count) =>
      Promise.all(Array.from({ length: count }, () => send('mixed', 'usual', 0, { TAGS: 'new' })))
    await send('mixed', 'Order 7 is paid', 1, { TAGS: 'paid', KEYS: 'a o-7', region: 'east' })
    await sendUsual(120)
    await open('messages?topic=mixed')
    await page.getByLabel('Text in the body').fill('order 7')
    await page.getByLabel('Property: name or name=value').fill('region=east')
    await press('Find')
    await see('Messages scanned: 121. The time range has no older message.')
    assert.deepEqual(await bodies(), ['Order 7 is paid'])

    await open('topics/mixed')
    await page.getByRole('link', { name: 'Live tail' }).click()
    await page.getByLabel('Tag', { exact: true }).fill('paid')
    await press('Filter')
    await see('Messages scanned: 121')
    await press('Pause')
    await page.getByRole('button', { name: 'Resume' }).waitFor()
    await send('mixed', 'Order 8 is paid', 1, { TAGS: 'paid' })
    for (let round = 0; round < 11; round++) await sendUsual(100)
    await press('Resume')
    await see('Messages scanned: 1,121')
    await see('Not scanned, to keep up with the topic: 101. They may include matches.')
    assert.deepEqual(await bodies(), ['Order 8 is paid', 'Order 7 is paid'])
  })

  test('a step of the tail reads few large messages, and returns only excerpts', async () => {
    for (let at = 0; at < 6; at++) await send('large', 'x'.repeat(2 ** 20))
    const step = (data, headers = { 'x-ringledger-console': '1' }) =>
      page.request.post(`${running.url}/api/tail`, { data, headers })
    const response = await step({
      topic: 'large',
      cursor: { 'TestGroup/0': 0, 'TestGroup/1': 'x' },
    })
    const { messages, skippedCount, cursor } = await response.json()
    assert.deepEqual([messages.length, skippedCount], [4, 2])
    assert.deepEqual(cursor, { 'TestGroup/0': 6, 'TestGroup/1': 0 })
    assert.ok((await response.text()).length < 2_000)
    for (const data of [
      'null',
      { topic: 'large', cursor: 'x' },
      { topic: 'large', cursor, tag: 1 },
    ])
      assert.equal((await step(data)).status(), 400)
    assert.equal((await step({ topic: 'large', cursor }, {})).status(), 403)
  })

  test('a failing key is flagged in the list, and explained by its consumer group and message', async () => {
    const policy = '{"type":"CUSTOMIZED","customizedRetryPolicy":{"next":[500,90000]}}'
    const order = '-o true --attributes +order.level=key'
    await admin(`updateSubGroup -c TestCluster -g shipping -r 5 -p ${policy} ${order}`)
    await admin('updateSubGroup -c TestCluster -g billing')
    await send('parcels', '{"parcel":42}', 0, { UNIQ_KEY: 'packed', __SHARDINGKEY: 'order-42' })
    const invoke = (request) => client.invokeBroker(cluster.addressOf('n0'), request)
    const poll = { invisibleTime: '3600000', pollTime: '60000', bornTime: `${Date.now()}` }
    const pop = popRequest({ consumerGroup: 'shipping', topic: 'parcels', order: 'true', ...poll })
    for (const invisibleMs of [100, 7_200_000]) {
      const [popped] = poppedIn(await invoke(pop), 'parcels')
      await invoke(changeTimeRequest(popped, invisibleMs, { consumerGroup: 'shipping' }))
    }
    await open('groups')
    await page.getByRole('link', { name: '1 blocked' }).waitFor()
    await page
      .getByRole('row', { name: /^shipping/ })
      .getByRole('link', { name: '1 blocked' })
      .click()
    await page.getByRole('row', { name: /^ordered by key 5 500 ms, 90 seconds/ }).waitFor()
    await see('Unblock')
    await open('messages?topic=parcels&by=id&value=packed')
    await see('Events')
    await page.getByRole('row', { name: /shipping delivery failed 1/ }).waitFor()
    const headings = await page.getByRole('heading', { level: 2 }).allTextContents()
    assert.deepEqual(headings.slice(0, 3), ['packed', 'Body', 'Timeline'])
  })
})
