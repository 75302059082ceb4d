/** The console does no more, and shows no less, than it says. Two broker groups share each topic. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { connect, Unrecoverable } from '@ringledger/messaging'
import type { Page } from 'playwright-core'
import { popRequest } from '../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import { Admin } from '../../packages/mqadmin/src/client/admin.ts'
import { inParallel } from '../../packages/mqadmin/src/client/parallel.ts'
import { runAdmin } from '../../packages/mqadmin/src/cluster-fake.ts'
import { sendTo } from '../../packages/mqadmin/src/queries/send.ts'
import { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { missingTools } from '../support/external-tools.ts'
import { type RunningConsole, startConsole } from './browser.ts'
import { addDeadLetters, type Leader, messagesAt } from './dead-letter-scene.ts'

const PHONE = { width: 390, height: 800 }
const DESKTOP = { width: 1280, height: 800 }

const clusters = []
let leaders: Leader[]
let running: RunningConsole
let client: Admin
let page: Page
let sentCount = 0

const run = (line) => runAdmin(line.split(' '), { NAMESRV_ADDR: clusters[0].nameServer })

async function admin(line) {
  const { code, out, err } = await run(`${line} --json`)
  assert.equal(code, 0, err)
  return JSON.parse(out)
}

async function createTopic(topic, options = '-r 2 -w 2') {
  await admin(`updateTopic -c TestCluster -t ${topic} ${options}`)
  const isRouted = async () => (await run(`topicRoute -t ${topic} --json`)).out.includes('Second')
  await eventually(async () => (await isRouted()) || undefined, { what: `the route of ${topic}` })
}

function send(topic, body, properties = {}, [leader, queueId] = [0, 0]) {
  const all = new Map(Object.entries({ UNIQ_KEY: `id${sentCount++}`, ...properties }))
  const message = { topic, queueId, bornTimestampMs: Date.now(), flag: 0, properties: all }
  return sendTo(client, leaders[leader], { ...message, body: Buffer.from(body) })
}

const open = (path) => page.goto(`${running.url}/#/${path}`)
const dialog = () => page.getByRole('dialog')
const press = (name, within = page) => within.getByRole('button', { name, exact: true }).click()
const see = (text, within = page) => within.getByText(text).first().waitFor()
const excerpts = () => page.locator('.excerpt').allTextContents()

/** `SCREENSHOTS` names a folder for them. */
async function screenshot(name) {
  if (process.env.SCREENSHOTS)
    await page.screenshot({ path: join(process.env.SCREENSHOTS, `${name}.png`) })
}

/** Confirms the open dialog, and closes it or its notice after it has shown the text. */
async function confirm(action, text, closer = 'Close') {
  await press(action, dialog())
  await see(text, dialog())
  await press(closer, dialog())
}

describe('the console of an operator', { skip: missingTools('chromium') }, () => {
  before(async () => {
    clusters.push(await Cluster.start({ nodes: 1 }))
    clusters.push(
      await Cluster.start({ nodes: 1, beside: { cluster: clusters[0], name: 'Second' } }),
    )
    leaders = clusters.map((one) => ({ broker: one.name, address: one.addressOf('n0') }))
    client = new Admin(
      { addresses: [clusters[0].nameServer], source: 'option' },
      { timeoutMs: 120_000 },
    )
    running = await startConsole(clusters[0].nameServer)
    page = await running.browser.newPage({ viewport: DESKTOP })
  })

  after(async () => {
    await client?.close()
    await running?.close()
    for (const cluster of clusters.toReversed()) await cluster.stop()
  })

  test('a new topic or consumer group with a name that exists changes nothing', async () => {
    await createTopic('wide', '-r 16 -w 16')
    await admin('updateSubGroup -c TestCluster -g ordered -o true -r 3')
    for (const [path, button, name] of [
      ['topics', 'New topic', 'wide '],
      ['groups', 'New consumer group', 'ordered'],
    ]) {
      await open(path)
      await press(button)
      await dialog().getByLabel('Name').fill(name)
      await confirm('Create', 'already exists', 'Cancel')
    }
    assert.equal((await admin('topicStatus -t wide')).queues.length, 32)
    for (const { config } of await admin('getConsumerConfig -g ordered')) {
      assert.deepEqual([config.consumeMessageOrderly, config.retryMaxTimes], [true, 3])
    }
  })

  test('of two concurrent creations, one takes effect on all broker groups', async () => {
    const counts = [3, 5]
    const lines = counts.map(
      (count) => `updateTopic -c TestCluster -t raced -r ${count} -w ${count} --mustBeNew`,
    )
    const codes = (await Promise.all(lines.map(run))).map(({ code }) => code)
    assert.deepEqual(codes.toSorted(), [0, 1])
    const { queues } = await admin('topicStatus -t raced -c TestCluster')
    assert.equal(queues.length, 2 * counts[codes.indexOf(0)])
  })

  test('nothing revives a deleted topic or consumer group', async () => {
    for (const [button, action] of [
      ['Send a message', 'Send'],
      ['Change', 'Change'],
    ]) {
      await createTopic('gone')
      await open('topics/gone')
      await page.reload()
      await press(button)
      await admin('deleteTopic -c TestCluster -t gone')
      await dialog()
        .getByRole('textbox')
        .first()
        .fill(action === 'Send' ? 'x' : 'store.once=true')
      await confirm(action, 'gone no longer exists', 'Cancel')
    }
    await see('no broker has the topic gone')
    assert.equal(await page.getByText("Check the cluster's health").count(), 0)
    await admin('updateSubGroup -c TestCluster -g gone')
    await open('groups/gone')
    await press('Change')
    await admin('deleteSubGroup -c TestCluster -g gone --force')
    await confirm('Change', 'gone no longer exists', 'Cancel')
    await press('Reset offsets')
    await dialog().getByLabel('Topic').fill('wide')
    await dialog().getByLabel('Time').fill('2020-01-01T00:00')
    await confirm('Reset', 'gone does not exist', 'Cancel')
    for (const line of ['topicStatus -t gone -c TestCluster', 'getConsumerConfig -g gone']) {
      assert.equal((await run(line)).code, 1, line)
    }
  })

  test('a change stays on the broker groups that have the topic, and its page shows its permission', async () => {
    await admin(`updateTopic -b ${leaders[1].address} -t partial`)
    await open('topics/partial')
    for (const [permission, note] of [
      ['read only', 'Read only on Second:'],
      ['write only', 'Write only on Second:'],
    ]) {
      await press('Change')
      await dialog().getByLabel('Permission').selectOption(permission)
      await press('Change', dialog())
      await see(note)
    }
    await screenshot('permission')
    assert.equal((await admin('topicRoute -t partial')).queueDatas.length, 1)
  })

  test('a send shows its id and trims its tag, and one that is too large is explained', async () => {
    await open('topics/wide')
    await press('Send a message')
    // Hidden, because its layout would take half a minute.
    const area = dialog().locator('textarea')
    await area.evaluate((one) => {
      one.style.display = 'none'
      one.value = 'x'.repeat(17 * 2 ** 20)
    })
    await press('Send', dialog())
    await see('larger than 16 MiB', dialog())
    await area.evaluate((one) => (one.value = ' hello '))
    await dialog().getByLabel('Tag').fill('paid ')
    await press('Send', dialog())
    const link = page.getByRole('dialog', { name: 'Message stored' }).getByRole('link')
    const id = await link.textContent()
    await screenshot('sent')
    await link.click()
    await dialog().waitFor({ state: 'detached' })
    await page.getByRole('heading', { name: id }).waitFor()
    const [{ tags, body }] = await admin(`queryMsgByUniqueKey -t wide -i ${id}`)
    assert.deepEqual([tags, body], ['paid', ' hello '])
  })

  test('a search by key or tag reaches every match once, in pages', async () => {
    await createTopic('searched')
    const random = seededRandom(147)
    const plan = Array.from({ length: 700 }, (_, at) => {
      return { at, word: at % 7 < 3 ? 'hot' : 'other', place: [random(), random()].map(Math.round) }
    })
    await inParallel(plan, 64, ({ at, word, place }) =>
      send('searched', `${word} ${at}`, { KEYS: `k${at} ${word}`, TAGS: word }, place),
    )
    await send('searched', 'hot later', { KEYS: 'hot', TIMER_DELAY_SEC: '86400' })
    const scanned = async () =>
      (await admin('queryMsgByTime -t searched -m 999 --text hot')).messages
    const all = await eventually(
      async () => {
        const found = await scanned()
        return found.length === 300 ? found : undefined
      },
      { what: 'all messages' },
    )
    const bodies = all.map(({ body }) => body)
    for (const by of ['key', 'tag']) {
      await open(`messages?topic=searched&by=${by}&value=hot`)
      const expected = by === 'key' ? ['hot later', ...bodies] : bodies
      const found = []
      for (;;) {
        await page.getByText(expected[found.length], { exact: true }).waitFor()
        found.push(...(await excerpts()))
        if (found.length >= expected.length) break
        await see('Older messages were not scanned')
        await page.getByRole('link', { name: 'Older' }).click()
      }
      assert.deepEqual(found, expected, by)
      assert.equal(await page.getByRole('link', { name: 'Older' }).count(), 0)
      for (let round = 0; round < 5; round++) {
        const [from, to] = [random(), random()]
          .map((share) => all[Math.floor(share * 300)].storeTimestamp)
          .sort()
        const line = `queryMsgByTime -t searched --${by} hot -s ${from} -m ${1 + Math.floor(random() * 40)}`
        const paged = []
        for (let next = { endMs: to, skip: 0 }; next !== undefined;) {
          const step = await admin(`${line} -e ${next.endMs} --skip ${next.skip}`)
          assert.equal(step.scannedCount, step.messages.length, 'only matches are downloaded')
          paged.push(...step.messages)
          next = step.next
        }
        assert.deepEqual(
          paged,
          all.filter(({ storeTimestamp: ms }) => ms >= from && ms <= to),
          line,
        )
      }
    }
    assert.match((await run('queryMsgByKey -t searched -k hot')).err, /has more than these 64/)
    assert.equal((await admin('queryMsgByKey -t searched -k hot -m 300')).length, 301)
  })

  test('a time range includes its last second, and an id finds only messages of its topic', async () => {
    const [message] = (await admin('queryMsgByTime -t wide')).messages
    const second = new Date(message.storeTimestamp).toISOString().replace(/\.\d+/, '')
    await open(`messages?topic=wide&from=${second}&to=${second}`)
    await see('hello')
    assert.equal((await admin(`queryMsgByTime -t wide -e ${second}`)).messages.length, 1)
    for (const [id, text] of [
      [message.offsetMessageId, 'is a message of wide, not of searched'],
      [`${message.offsetMessageId.slice(0, 16)}00000000FFFFFFFF`, 'no message has the id'],
      ['7F000001000000010000000000000001', 'no message of searched has'],
      ['unknown', 'no message of searched has'],
    ]) {
      await open(`messages?topic=searched&by=id&value=${id}`)
      await see(text)
      assert.equal(await page.getByText("Check the cluster's health").count(), 0)
    }
  })

  test('a new consumer group replays a topic', async (context) => {
    await createTopic('history')
    for (const leader of [0, 1]) await send('history', `old ${leader}`, {}, [leader, 0])
    await admin('updateSubGroup -c TestCluster -g replay')
    await open('groups/replay')
    await press('Reset offsets')
    await dialog().getByLabel('Topic').fill('history')
    await dialog().getByLabel('Time').fill('2020-01-01T00:00')
    await screenshot('reset')
    await press('Reset', dialog())
    await dialog().waitFor({ state: 'detached' })
    const { notes } = await admin('resetOffsetByTime -g unborn -t history -s 0')
    assert.ok(notes.includes('created unborn with default settings'))
    const messaging = await connect({ nameServers: clusters[0].nameServer })
    context.after(() => messaging.close())
    for (const group of ['replay', 'unborn']) {
      const values = new Set()
      for await (const message of messaging
        .topic('history', { valueEncoding: 'utf8' })
        .receive({ group, from: 'last' })) {
        await message.ack()
        if (values.add(message.value).size === 2) break
      }
    }
  })

  test('skip, purge and delete count their losses first, and say what stays', async () => {
    await createTopic('backlog')
    await admin('resetOffsetByTime -g slow -t backlog -s 0')
    const fill = async (count) => {
      for (let at = 0; at < count; at++) await send('backlog', 'x', {}, [at % 2, 0])
    }
    const lossOf = (count) => see(new RegExp(`that slow loses: (up to )?${count}\\.`), dialog())
    await fill(7)
    const pop = {
      consumerGroup: 'slow',
      topic: 'backlog',
      maxMsgNums: '2',
      invisibleTime: '3600000',
    }
    await client.invokeBroker(leaders[0].address, popRequest(pop))
    await open('groups/slow')
    await press('Skip backlog')
    await lossOf(5)
    await screenshot('skip')
    await confirm('Skip', /Still delivered, because they are in flight or in retry: 2\./)
    await press('Skip backlog')
    await dialog().getByLabel('Its retries').selectOption('are dropped')
    await lossOf(2)
    await confirm('Skip', 'dropped 2 messages')
    await fill(3)
    await press('Delete')
    await lossOf(3)
    await open('topics/backlog')
    for (const [button, text] of [
      ['Purge', 'are still delivered'],
      ['Delete', 'cannot be resent'],
    ]) {
      await press(button)
      await lossOf(3)
      await see(text, dialog())
      await screenshot(button)
      await press('Cancel')
    }
    assert.equal((await admin('consumerProgress -g slow')).diffTotal, 3)
  })

  test('a dead letter is resent once, and not after it was discarded', async () => {
    const letters = ['First Letter', 'second'].map((body) => ({ topic: 'wide', tag: 'Paid', body }))
    await addDeadLetters(client, leaders[0], 'mailer', letters)
    const listed = (await admin('deadLetterList -g mailer')).letters
    const resend = async ({ offsetMessageId }, text, closer) => {
      await open(`messages?topic=%25DLQ%25mailer&by=id&value=${offsetMessageId}`)
      await page.getByRole('heading', { name: 'Timeline' }).waitFor()
      await press('Resend')
      await confirm('Resend', text, closer)
    }
    await admin(`discardDeadLetters -g mailer -i ${listed[1].offsetMessageId} --yes`)
    await resend(listed[1], 'already resent or discarded', 'Cancel')
    await resend(listed[0], 'no longer a dead letter')
    await resend(listed[0], 'already resent or discarded', 'Cancel')
    const { skipped } = await admin('skipAccumulatedMessage -g mailer -t %RETRY%mailer --dryRun')
    assert.equal(skipped[0].messages, 1)
    const copies = await messagesAt(client, leaders[0], '%RETRY%mailer')
    assert.deepEqual(
      copies.map(({ body }) => body),
      [listed[0].body],
    )
  })

  test("the dead letters' filters ignore case and spaces, and a letter's detail has its reason", async (context) => {
    await createTopic('mail')
    const messaging = await connect({ nameServers: clusters[0].nameServer, onError() {} })
    context.after(() => messaging.close())
    const topic = messaging.topic('mail', { valueEncoding: 'utf8' })
    for (const body of ['Dear Ann', 'Dear Bob']) await topic.send(body, { tag: 'Urgent' })
    topic.consume({ group: 'post' }, () => Promise.reject(new Unrecoverable('no such mailbox')))
    const isDead = async () => (await admin('deadLetterList -g post')).pending === 2 || undefined
    await eventually(isDead, { what: 'the dead letters' })
    await open('groups/post/dead-letters')
    await see('Dear Bob')
    for (const [label, text] of [
      ['Topic', ' MAIL'],
      ['Tag', 'urgent '],
      ['Body', ' dear ann '],
    ]) {
      await page.getByLabel(label, { exact: true }).fill(text)
    }
    await press('Filter')
    await page.getByText('Dear Bob').waitFor({ state: 'detached' })
    await page.getByRole('link', { name: 'Dear Ann' }).click()
    await page.getByRole('row', { name: /^post moved .* no such mailbox .* resent/ }).waitFor()
    await screenshot('letter')
    await page.goBack()
    await page.getByRole('button', { name: 'Resend matching' }).waitFor()
    assert.deepEqual(await excerpts(), ['Dear Ann'])
  })

  test('filters survive going back and another language, and a dialog does not', async () => {
    for (const [path, isForm] of [
      ['topics', false],
      ['groups', false],
      ['settings', false],
      ['topics/wide/tail', true],
      ['groups/post/dead-letters', true],
    ]) {
      await open(path)
      await page.reload()
      const field = page.locator('main input:not([type=checkbox])').first()
      const flag = page.locator('.row > label [type=checkbox]')
      await field.fill('mail')
      if (isForm) await field.press('Enter')
      if (await flag.count()) await flag.check()
      await page.getByRole('link', { name: 'Quotas' }).click()
      await page.getByRole('heading', { name: 'Quotas' }).waitFor()
      await page.goBack()
      for (const language of ['中文', 'English']) {
        await Promise.all([page.waitForEvent('load'), press(language)])
        assert.equal(await field.inputValue(), 'mail', path)
        if (await flag.count()) assert.ok(await flag.isChecked(), path)
      }
    }
    await open('topics/wide')
    await press('Purge')
    await dialog().waitFor()
    await page.goBack()
    await dialog().waitFor({ state: 'detached' })
  })

  test('a phone shows every value of every table', async () => {
    await page.setViewportSize(PHONE)
    const paths = [
      'cluster',
      'topics',
      'topics/mail',
      'groups',
      'groups/slow',
      'groups/post/dead-letters',
      'messages?topic=searched',
      'settings',
    ]
    for (const path of paths) {
      await open(path)
      await page.reload()
      await page.locator('td[data-label]').first().waitFor()
      await screenshot(`phone-${path.replace(/\W/g, '-')}`)
      const hidden = await page.$$eval('td, button', (all) =>
        all
          .filter((one) => one.getBoundingClientRect().right > innerWidth)
          .map((one) => one.textContent),
      )
      assert.deepEqual(hidden, [], path)
    }
  })
})
