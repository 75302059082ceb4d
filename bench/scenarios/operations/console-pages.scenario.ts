/**
 * How long each page of the console takes in Chromium, from the navigation in a new tab until it
 * shows its figures. Each of three broker groups has 10,000 topics and 10,000 consumer groups.
 */
import { join } from 'node:path'
import { RequestCode } from '@ringledger/protocol'
import { Admin } from '../../../packages/mqadmin/src/client/admin.ts'
import { inParallel } from '../../../packages/mqadmin/src/client/parallel.ts'
import { allTopics } from '../../../packages/mqadmin/src/queries/queries.ts'
import { sendTo } from '../../../packages/mqadmin/src/queries/send.ts'
import type { RunningConsole } from '../../../test/console/browser.ts'
import { addDeadLetters, type Leader } from '../../../test/console/dead-letter-scene.ts'
import { Cluster } from '../../../test/harness/cluster.ts'
import { eventually } from '../../../test/harness/eventually.ts'
import { median } from '../../reports/median.ts'
import type { Context, Scenario } from '../scenario.ts'

/** In the functions that the browser runs. */
declare const document: { querySelector(selector: string): unknown }

const COUNT = 10_000
const QUEUES = 4
const TOPICS_WITH_MESSAGES = 1_000
const LOADS = 5

export const scenario: Scenario = {
  title: "load times of the console's pages, with 10,000 topics; needs Chromium",
  plots: [],
  parameters: { screenshots: '' },
  run,
}

/** The selector matches once the page has its figures. */
const PAGES: readonly (readonly [name: string, path: string, selector: string])[] = [
  ['cluster', 'cluster', 'tbody tr'],
  ['topics', 'topics', '.list td.number:not(.quiet)'],
  ['topic', 'topics/orders-1', '.list td.number:not(.quiet)'],
  ['consumer-groups', 'groups', '.list td.number'],
  ['consumer-group', 'groups/readers-1', 'td.number'],
  ['dead-letters', 'groups/readers-1/dead-letters', '.excerpt'],
  ['messages', 'messages?topic=orders-1', 'tbody tr'],
  ['message', 'messages?topic=orders-1&by=key&value=order-1', 'section section tbody tr'],
  // `doctor` takes two samples that are 2 s apart.
  ['findings', 'cluster', '.badge'],
]

/** Each consumer group has offsets in all queues of a topic of its own. */
async function fill(admin: Admin, leader: Leader): Promise<void> {
  const ids = Array.from({ length: COUNT }, (_, at) => at)
  const ask = (code: number, body: object): Promise<unknown> =>
    admin.invokeBroker(leader.address, {
      code,
      body: Buffer.from(JSON.stringify(body)),
      timeoutMs: 120_000,
    })
  const groupConfigList = ids.map((id) => ({ groupName: `readers-${id}` }))
  await ask(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST, { groupConfigList })
  const queues = { readQueueNums: QUEUES, writeQueueNums: QUEUES, perm: 6 }
  const topicConfigList = ids.map((id) => ({ topicName: `orders-${id}`, ...queues }))
  await ask(RequestCode.UPDATE_AND_CREATE_TOPIC_LIST, { topicConfigList })
  await inParallel(ids, 1_000, (id) => {
    const commits = Array.from({ length: QUEUES }, (_, queueId) => {
      const ext = {
        consumerGroup: `readers-${id}`,
        topic: `orders-${id}`,
        queueId,
        commitOffset: 0,
      }
      return admin.invokeBroker(leader.address, {
        code: RequestCode.UPDATE_CONSUMER_OFFSET,
        ext,
        timeoutMs: 120_000,
      })
    })
    return Promise.all(commits)
  })
  await inParallel(ids.slice(0, TOPICS_WITH_MESSAGES), 16, (id) => {
    const key = leader.broker === 'TestGroup' ? `order-${id}` : `other-${id}`
    const properties = new Map([
      ['KEYS', key],
      ['TAGS', 'created'],
    ])
    const body = Buffer.from(
      JSON.stringify({ order: id, customer: 'c-17', items: [{ sku: 'A-1' }] }),
    )
    const message = { topic: `orders-${id}`, queueId: 0, bornTimestampMs: Date.now(), flag: 0 }
    return sendTo(admin, leader, { ...message, properties, body })
  })
  const letters = ids.slice(0, 20).map((id) => {
    return { topic: 'orders-1', tag: 'paid', body: JSON.stringify({ order: id, cents: 990 }) }
  })
  await addDeadLetters(admin, leader, 'readers-1', letters)
}

async function measure({ url, browser }: RunningConsole, context: Context): Promise<void> {
  const { screenshots } = context.parameters
  const viewport = { width: 1280, height: 800 }
  const english = await browser.newContext({ viewport, locale: 'en' })
  for (const [name, path, selector] of PAGES) {
    const timesMs: number[] = []
    for (let load = 0; load < (name === 'findings' ? 1 : LOADS); load++) {
      const page = await english.newPage()
      await page.goto(`${url}#/${path}`, { waitUntil: 'commit' })
      const shownMs = (wanted: string): unknown =>
        document.querySelector(wanted) && performance.now()
      timesMs.push(Number(await (await page.waitForFunction(shownMs, selector)).jsonValue()))
      await page.close()
    }
    const [firstMs = 0] = timesMs
    const figures = { firstMs, p50Ms: median(timesMs), maxMs: Math.max(...timesMs) }
    context.point({ group: 'page', at: 0, label: name, figures })
  }
  if (!screenshots) return
  for (const locale of ['en', 'zh-CN']) {
    const localized = await browser.newContext({ viewport, locale })
    for (const [name, path, selector] of PAGES.slice(0, -1)) {
      const page = await localized.newPage()
      await page.goto(`${url}#/${path}`)
      await page.waitForSelector(selector)
      await page.screenshot({
        path: join(screenshots, `${name}-${locale}.png`),
        fullPage: name === 'message',
      })
      await page.close()
    }
  }
}

async function run(context: Context): Promise<void> {
  // Imported late, because listing the benchmarks must not need Playwright.
  const { startConsole } = await import('../../../test/console/browser.ts')
  const first = await Cluster.start({ nodes: 1 })
  const clusters = [first]
  const admin = new Admin({ addresses: [first.nameServer], source: 'option' })
  let running: RunningConsole | undefined
  try {
    for (const name of ['TestGroupB', 'TestGroupC']) {
      clusters.push(await Cluster.start({ nodes: 1, beside: { cluster: first, name } }))
    }
    const filled = clusters.map(async (one) => {
      await fill(admin, { broker: one.name, address: one.addressOf(await one.leader()) })
    })
    await Promise.all(filled)
    const areRegistered = async (): Promise<true | undefined> =>
      (await allTopics(admin)).length > 2 * COUNT || undefined
    await eventually(areRegistered, { what: 'the topics at the name server', limitMs: 120_000 })
    running = await startConsole(first.nameServer)
    await measure(running, context)
  } finally {
    await running?.close()
    await admin.close()
    for (const cluster of clusters.reverse()) await cluster.stop()
  }
}
