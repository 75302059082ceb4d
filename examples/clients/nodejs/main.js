// Sends and consumes each type of message once. See docs/develop/nodejs-grpc.md.
import { ConsumeResult, Producer, PushConsumer, SimpleConsumer } from 'rocketmq-client-nodejs'
import definitions from 'rocketmq-client-nodejs/proto/apache/rocketmq/v2/definition_pb.js'

const { COMMIT, ROLLBACK } = definitions.TransactionResolution
const received = new Set()
const allReceived = Promise.withResolvers()
/** Stands for the application's database. */
const payments = new Set()

const options = {
  endpoints: process.env.ROCKETMQ_ENDPOINTS ?? '127.0.0.1:30901',
  namespace: '',
  requestTimeout: 10_000,
}

const producer = new Producer({
  ...options,
  topics: ['NodeEvents', 'NodeOrders', 'NodeReminders', 'NodePayments'],
  maxAttempts: 5,
  checker: { check: async ({ keys }) => (payments.has(keys[0]) ? COMMIT : ROLLBACK) },
})
await producer.startup()

const events = new PushConsumer({
  ...options,
  consumerGroup: 'node-events',
  subscriptions: new Map([
    ['NodeEvents', '*'],
    ['NodeReminders', '*'],
    ['NodePayments', '*'],
  ]),
  messageListener: {
    async consume(message) {
      return (await handle(message)) ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE
    },
  },
})
await events.startup()

const orders = new SimpleConsumer({
  ...options,
  consumerGroup: 'node-orders',
  subscriptions: new Map([['NodeOrders', '*']]),
  awaitDuration: 5_000,
})
await orders.startup()

const body = Buffer.from('hello')
await producer.send({ topic: 'NodeEvents', body, tag: 'greeting', keys: ['event-1'] })

await producer.send({ topic: 'NodeEvents', body: Buffer.from('flaky') })

for (const step of ['created', 'paid', 'shipped']) {
  await producer.send({ topic: 'NodeOrders', body: Buffer.from(step), messageGroup: 'order-42' })
}

await producer.send({ topic: 'NodeReminders', body: Buffer.from('delayed'), delay: 2_000 })

await pay('rolled back', 'payment-1', false)
await pay('committed', 'payment-2', true)

while (!received.has('shipped')) {
  const failedGroups = new Set()
  for (const message of await orders.receive(16, 30_000)) {
    const { messageGroup } = message
    if (!failedGroups.has(messageGroup) && (await handle(message))) await orders.ack(message)
    else failedGroups.add(messageGroup)
  }
}

await allReceived.promise
await Promise.all([events.shutdown(), orders.shutdown(), producer.shutdown()])
// The client leaves timers running.
process.exit()

async function pay(text, key, succeeds) {
  const transaction = producer.beginTransaction()
  await producer.send({ topic: 'NodePayments', body: Buffer.from(text), keys: [key] }, transaction)
  if (succeeds) {
    payments.add(key)
    await transaction.commit()
  } else {
    await transaction.rollback()
  }
}

/** Idempotent. It fails the first delivery of "flaky", to show a retry. */
async function handle(message) {
  const text = message.body.toString()
  if (text === 'flaky' && message.deliveryAttempt === 1) {
    console.log('failed', text)
    return false
  }
  if (!received.has(text)) console.log('received', text)
  if (received.add(text).size === 7) allReceived.resolve()
  return true
}
