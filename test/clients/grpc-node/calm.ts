/**
 * The application of test/calm/programs.ts, for rocketmq-client-nodejs. Its first argument is the
 * directory in which the client is installed.
 */
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { createInterface } from 'node:readline'

const [directory = '', endpoints = ''] = process.argv.slice(2)
const { ConsumeResult, Producer, PushConsumer } = createRequire(join(directory, 'package.json'))(
  'rocketmq-client-nodejs',
)
const write = (...words: unknown[]): void => console.error(new Date(), ...words)
const logger = { debug: () => {}, info: () => {}, warn: write, error: write }
const { ROCKETMQ_ACCESS_KEY: accessKey, ROCKETMQ_SECRET_KEY: accessSecret } = process.env
const sessionCredentials = accessKey ? { accessKey, accessSecret } : undefined
const options = { endpoints, namespace: '', logger, sessionCredentials }
let producer: { send(message: object): Promise<unknown> } | undefined

function say(line: object): void {
  process.stdout.write(`${JSON.stringify(line)}\n`)
}

async function started(client) {
  await client.startup()
  return client
}

async function send(topic: string, isOrdered: boolean, body: string): Promise<void> {
  producer ??= await started(new Producer({ ...options, topic }))
  await producer.send({ topic, body: Buffer.from(body), ...(isOrdered && { messageGroup: 'key' }) })
}

async function consume(topic: string, _isOrdered: boolean, consumerGroup: string): Promise<void> {
  const work = ({ body }: { body: Buffer }): Promise<unknown> => {
    say({ event: 'got', member: consumerGroup, key: `${body}` })
    const workMs = Number(`${body}`.split(':')[1])
    return new Promise((resolve) => setTimeout(resolve, workMs, ConsumeResult.SUCCESS))
  }
  const subscriptions = new Map([[topic, '*']])
  const messageListener = { consume: work }
  await started(new PushConsumer({ ...options, consumerGroup, subscriptions, messageListener }))
}

for await (const line of createInterface({ input: process.stdin })) {
  const [id, command, topic, kind, last] = line.split(' ')
  try {
    await { send, consume }[command](topic, kind === 'ordered', last)
    say({ id })
  } catch (error) {
    say({ id, error: String(error) })
  }
}
process.exit(0)
