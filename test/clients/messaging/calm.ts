/** The application of test/calm/programs.ts, for `ringledger/messaging` with TLS. */
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '@ringledger/messaging'

const { ROCKETMQ_ACCESS_KEY: accessKey, ROCKETMQ_SECRET_KEY: secretKey } = process.env
const client = await connect({
  nameServers: process.argv[2],
  credentials: accessKey ? { accessKey, secretKey } : undefined,
  tls: { rejectUnauthorized: false },
  onError: (error) => console.error(new Date(), error),
})

function say(line: object): void {
  process.stdout.write(`${JSON.stringify(line)}\n`)
}

const topics = new Map()

function topicOf(name: string) {
  if (!topics.has(name)) topics.set(name, client.topic(name, { valueEncoding: 'utf8' }))
  return topics.get(name)
}

function send(topic: string, isOrdered: boolean, body: string): Promise<unknown> {
  return topicOf(topic).send(body, { orderKey: isOrdered ? 'key' : undefined })
}

function consume(topic: string, _isOrdered: boolean, group: string): void {
  topicOf(topic).consume({ group }, ({ value }) => {
    say({ event: 'got', member: group, key: value })
    return sleep(Number(value.split(':')[1]))
  })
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
