/** Resend, unblock and the deletion of a consumer group, while a consumer of each kind runs. */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { connect } from '@ringledger/messaging'
import { parseOffsetMessageId, RequestCode } from '@ringledger/protocol'
import type { Page } from 'playwright-core'
import { Admin } from '../../packages/mqadmin/src/client/admin.ts'
import { runAdmin } from '../../packages/mqadmin/src/cluster-fake.ts'
import { sendTo } from '../../packages/mqadmin/src/queries/send.ts'
import { newDriver } from '../harness/client-test.ts'
import { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { GRPC_CLIENTS, QUICK_RETRIES } from '../harness/grpc-clients.ts'
import { sqsClient, startGateway } from '../harness/sqs-gateway.ts'
import { javaClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'
import { type RunningConsole, startConsole } from './browser.ts'

/** The gRPC driver fails a message as often as its key says. */
const POISON = 'order-0-fails100000'
const BEHIND = 'order-1-fails0'
const LETTER = 'letter-0-fails0'
const MARKER = 'marker-0-fails0'

let cluster: Cluster
let running: RunningConsole
let client: Admin
let page: Page

const run = (line) => runAdmin(line.split(' '), { NAMESRV_ADDR: cluster.nameServer })

async function admin(line) {
  const { code, out, err } = await run(`${line} --json`)
  assert.equal(code, 0, err)
  return JSON.parse(out)
}

async function declare(name, isOrdered = true) {
  await admin(`updateTopic -c TestCluster -t ${name} -r 1 -w 1 -a +message.type=FIFO`)
  const retries = `-r 100000 -p ${JSON.stringify(QUICK_RETRIES)}`
  const order = isOrdered ? ' -o true --attributes +order.level=key' : ''
  await admin(`updateSubGroup -c TestCluster -g ${name} ${retries}${order}`)
  const isRouted = async () => (await run(`topicRoute -t ${name}`)).code === 0 || undefined
  await eventually(isRouted, { what: `the route of ${name}` })
}

/** Each starts a consumer of a topic and a consumer group `name`, and returns a view of its deliveries. */
const KINDS = {
  async remoting(context, name) {
    await declare(name, false)
    const driver = newDriver(context, cluster, (home) => javaClient('5.5.1', home))
    await driver.call('join', { topic: name, group: name, member: name })
    return () => driver.deliveries.map(({ key }) => key)
  },
  async grpc(context, name) {
    await declare(name)
    const place = { directory: cluster.directory, nameServer: cluster.addressOf('n0') }
    const driver = newDriver(context, place, GRPC_CLIENTS.java)
    await driver.call('push', { topic: name, group: name, member: name })
    return () => driver.deliveries.map(({ key }) => key)
  },
  async messaging(context, name) {
    await declare(name)
    const messaging = await connect({ nameServers: cluster.nameServer, onError() {} })
    context.after(() => messaging.close({ timeoutMs: 0 }))
    const values = []
    const consumer = messaging
      .topic(name, { valueEncoding: 'utf8' })
      .consume({ group: name }, ({ value }) => {
        values.push(value)
        if (value === POISON) throw new Error('poison')
      })
    await consumer.ready
    return () => values
  },
  async sqs(context, name) {
    const sqs = sqsClient((await startGateway(cluster)).endpoint)
    const { QueueUrl } = await sqs.createQueue({
      QueueName: `${name}.fifo`,
      Attributes: { FifoQueue: 'true' },
    })
    const values = []
    const receive = async () => {
      while (!context.signal.aborted) {
        const { Messages = [] } = await sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 1 })
        for (const { Body, ReceiptHandle } of Messages) {
          values.push(Body)
          if (Body !== POISON) await sqs.deleteMessage({ QueueUrl, ReceiptHandle })
          // The second delivery stays in flight, so the page lists the key all the time.
          else if (values.filter((one) => one === POISON).length === 1)
            await sqs.changeMessageVisibility({ QueueUrl, ReceiptHandle, VisibilityTimeout: 1 })
        }
      }
    }
    // It ends when its queue is deleted.
    receive().catch((error) => context.diagnostic(error.name))
    return () => values
  },
}

function send(topic, name) {
  const [key] = name.split('-')
  const properties = new Map(
    Object.entries({ UNIQ_KEY: `${topic}-${name}`, KEYS: name, __SHARDINGKEY: key }),
  )
  const leader = { broker: cluster.name, address: cluster.addressOf('n0') }
  const message = { topic, queueId: 0, bornTimestampMs: Date.now(), flag: 0, properties }
  return sendTo(client, leader, { ...message, body: Buffer.from(name) })
}

const open = (path) => page.goto(`${running.url}/#/${path}`)
const dialog = () => page.getByRole('dialog')
const press = (name, within = page) => within.getByRole('button', { name, exact: true }).click()

/** The consumer gets a dead letter once more, however often Resend is pressed. */
async function resend(name, delivered) {
  const { ext } = await send(name, LETTER)
  await delivered(LETTER)
  const offset = parseOffsetMessageId(ext.msgId).physicalOffset
  const back = {
    code: RequestCode.CONSUMER_SEND_MSG_BACK,
    ext: { offset, group: name, delayLevel: -1 },
  }
  await client.invokeBroker(cluster.addressOf('n0'), back)
  await open(`groups/${name}/dead-letters`)
  await page.getByRole('link', { name: LETTER }).click()
  for (const [text, closer] of [
    ['no longer a dead letter', 'Close'],
    ['already resent', 'Cancel'],
  ]) {
    await press('Resend')
    await press('Resend', dialog())
    await dialog().getByText(text).waitFor()
    await press(closer, dialog())
    await delivered(LETTER, 2)
  }
}

const letterBodies = async (name) =>
  (await admin(`deadLetterList -g ${name}`)).letters.map(({ body }) => body)

/** These consumers keep their order themselves, so the broker has no key to unblock. */
async function rejectUnblock(name) {
  const { code, err } = await run(`unblockKey -g ${name} -t ${name} -b ${cluster.name} -i 0 -o 0`)
  assert.equal(code, 1, err)
  await page.getByRole('heading', { name: 'Order and retries' }).waitFor()
  assert.equal(await page.getByRole('button', { name: 'Unblock' }).count(), 0)
  assert.deepEqual(await letterBodies(name), [])
}

async function unblock(name, delivered, countOf) {
  for (const one of [POISON, BEHIND]) await send(name, one)
  await delivered(POISON, 2)
  await press('Unblock')
  assert.equal(countOf(BEHIND), 0)
  await press('Unblock', dialog())
  await delivered(BEHIND)
  assert.deepEqual(await letterBodies(name), [POISON])
}

async function remove(name, delivered, countOf) {
  await press('Delete')
  await press('Delete', dialog())
  await dialog().getByRole('alert').getByText('cannot be deleted while its consumers run').waitFor()
  await send(name, MARKER)
  await delivered(MARKER)
  // After a forced deletion, the consumer may get old messages again.
  assert.equal(countOf(LETTER), 2)
  await dialog().getByLabel('If its consumers run').selectOption('force')
  await press('Delete', dialog())
  await page.getByRole('heading', { name: 'Consumer groups' }).waitFor()
  assert.deepEqual(await letterBodies(name), [])
}

describe('the console with running consumers', {
  skip: missingTools('chromium', 'java', 'mvn'),
}, () => {
  before(async () => {
    cluster = await Cluster.start({ nodes: 1 })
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

  for (const [name, start] of Object.entries(KINDS)) {
    test(name, async (context) => {
      const deliveries = await start(context, name)
      const countOf = (wanted) => deliveries().filter((one) => one === wanted).length
      const delivered = (wanted, times = 1) =>
        eventually(async () => countOf(wanted) >= times || undefined, {
          what: `${times} of ${wanted}`,
          limitMs: 120_000,
        })
      await resend(name, delivered)
      await open(`groups/${name}`)
      await (name === 'remoting' ? rejectUnblock(name) : unblock(name, delivered, countOf))
      await remove(name, delivered, countOf)
    })
  }
})
