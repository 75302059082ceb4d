/** A message that crashes released gRPC push consumers takes no other to the dead-letter queue. */
import assert from 'node:assert/strict'
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { decodeMessage, RequestCode } from '@ringledger/protocol'
import { ClientDriver } from '../harness/client-driver.ts'
import { useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { GRPC_CLIENTS } from '../harness/grpc-clients.ts'
import { GrpcScene } from '../harness/grpc-scene.ts'
import { pullMessages, withClient } from '../harness/queue-reads.ts'
import { missingTools } from '../support/external-tools.ts'

const TOOLS = { go: ['go'], python: ['python3'], nodejs: [], java: ['java', 'mvn'] }
const MODES = {
  unordered: {},
  'queue order': { consumeMessageOrderly: true },
  'key order': { consumeMessageOrderly: true, attributes: { '+order.level': 'key' } },
}
/** The drivers' listeners end their process at the key `crashes`. */
const NAMES = Array.from({ length: 201 }, (_, at) => (at === 5 ? 'crashes' : `good-${at}`))
const LIMIT_MS = 180_000
const cluster = useCluster({ nodes: 1 })
const scene = new GrpcScene(cluster, async () => '')

async function sendAll(client, topic) {
  for (const [at, name] of NAMES.entries()) {
    const i = `KEYS\u0001${name}\u0002UNIQ_KEY\u0001${name}\u0002__SHARDINGKEY\u0001${at % 50}\u0002`
    const ext = { a: 'P', b: topic, c: 'TBW102', d: '2', e: `${at % 2}`, f: '0', g: '1', h: '0', i }
    const request = { code: RequestCode.SEND_MESSAGE_V2, ext, body: Buffer.from(name) }
    assert.equal((await client.request(request, LIMIT_MS)).code, 0)
  }
}

async function deadLettersOf(client, group) {
  const bytes = await pullMessages(client, {
    topic: `%DLQ%${group}`,
    group: 'reader',
    queueId: 0,
    queueOffset: 0,
    maxMessages: 32,
  })
  const names = []
  for (let at = 0; at < bytes.length; at += bytes.readInt32BE(at)) {
    names.push(`${decodeMessage(bytes, at).body}`)
  }
  return names
}

async function isConsumed(client, consumerGroup) {
  const request = { code: RequestCode.GET_MESSAGE_ACCOUNTING, ext: { consumerGroup } }
  const { topics } = JSON.parse(`${(await client.request(request, LIMIT_MS)).body}`)
  return (topics.length > 0 && topics.every(({ waiting }) => waiting === 0)) || undefined
}

async function consumeAll(client, address, language, mode) {
  const { directory } = cluster()
  const names = await scene.newGroupWith('+message.type=FIFO', { ...MODES[mode], retryMaxTimes: 1 })
  await sendAll(client, names.topic)
  const program = GRPC_CLIENTS[language](mkdtempSync(join(directory, language)))
  const drivers = []
  // Each of the message's two attempts ends a process, perhaps before its start has returned.
  while (drivers.length < 3) {
    await drivers.at(-1)?.closed()
    drivers.push(new ClientDriver(program, address, join(directory, 'logs', `${language}.log`)))
    await drivers
      .at(-1)
      .call('push', names)
      .catch((error) => assert.match(error.message, /ended/))
  }
  const what = `${mode}: no message waits`
  await eventually(() => isConsumed(client, names.group), { what, limitMs: LIMIT_MS })
  await drivers[2].kill()
  await drivers[2].closed()
  assert.deepEqual(await deadLettersOf(client, names.group), ['crashes'], mode)
  const seen = new Set(drivers.flatMap(({ deliveries }) => deliveries.map(({ key }) => key)))
  assert.deepEqual(seen.add('crashes'), new Set(NAMES), mode)
}

for (const [language, tools] of Object.entries(TOOLS)) {
  test(`${language}: of 201 messages, only the crashing one becomes a dead letter`, {
    skip: missingTools(...tools),
  }, async () => {
    // A first run builds the client, which would stall the requests of the others.
    GRPC_CLIENTS[language](cluster().directory)
    const address = cluster().addressOf(await cluster().leader())
    await withClient(address, async (client) => {
      const runs = Object.keys(MODES).map((mode) => consumeAll(client, address, language, mode))
      await Promise.allSettled(runs)
      await Promise.all(runs)
    })
  })
}
