// Sends and consumes each type of message with RingLedger's own client. See docs/develop/nodejs.md.
import { tracingChannel } from 'node:diagnostics_channel'
import { connect } from '@ringledger/messaging'

// These stand for a database and a tracer.
const paid = new Set()
const pay = async (id) => paid.add(id)
const currentTraceparent = () => '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01'

const received = new Set()
async function handle(text, { attempt }) {
  if (text === 'flaky' && attempt === 1) {
    console.log('failed flaky')
    throw new Error('the first attempt fails')
  }
  console.log(`received ${text}`)
  if (received.add(text).size === 7) client.close()
}

tracingChannel('ringledger.messaging.send').subscribe({
  start({ properties }) {
    properties.traceparent = currentTraceparent()
  },
})

const client = await connect({ nameServers: process.env.NAMESRV_ADDR ?? '127.0.0.1:9876' })
process.once('SIGTERM', () => client.close())

const events = client.topic('events', { valueEncoding: 'json' })
await events.send({ text: 'hello' }, { tag: 'greeting', keys: ['event-1'] })
await events.send({ text: 'delayed' }, { delayMs: 2_000 })
await events.sendAll([{ text: 'flaky' }])

const orders = client.topic('orders', { valueEncoding: 'utf8' })
const steps = ['created', 'paid', 'shipped']
await Promise.all(steps.map((step) => orders.send(step, { orderKey: 'order-42' })))

const payments = client.topic('events', {
  valueEncoding: 'json',
  transactions: { group: 'checkout', check: ({ id }) => (paid.has(id) ? 'commit' : 'rollback') },
})
await payments.transaction({ text: 'committed' }, ({ id }) => pay(id))

const consumer = events.consume({ group: 'billing', concurrency: 32 }, async (message) => {
  await handle(message.value.text, message)
})

for await (const message of orders.receive({ group: 'shipping', order: 'key' })) {
  await handle(message.value, message)
  message.ack()
}
await consumer.closed
