/**
 * The last release opens a store of this version, however the broker ended. There is one replica,
 * so no peer can repair what the store lacks.
 */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { Cluster } from '../harness/cluster.ts'
import { ask, topicRequest } from '../harness/name-server.ts'
import { lacksRelease, releasedCheckout } from '../harness/released.ts'
import { sendRequest } from '../load/load-message.ts'
import { messagesIn, readTopic } from '../load/read-topic.ts'
import { QUEUES } from '../load/record.ts'
import { ROOT } from '../support/run-command.ts'

const ID = 'n0'
const GROUP = 'G'
const SOURCE_GROUP = 'Source'
const TOPICS = ['Kept', 'Recreated', 'Deleted', 'AlsoDeleted']
/** Several files for each queue, and for the index. */
const SETTINGS = { mappedFileSizeConsumeQueue: '200', maxHashSlotNum: '50', maxIndexNum: '100' }

/** What clients have been promised. */
class Content {
  readonly #address: string
  /** By topic, each as `queue offset key`. */
  readonly #messages = new Map<string, string[]>()
  readonly #offsets = new Map<string, number>()
  #sentCount = 0

  constructor(address: string) {
    this.#address = address
  }

  /** Creates the topic if necessary. */
  async send(topic: string, count: number): Promise<void> {
    const messages = this.#messages.get(topic) ?? []
    if (!this.#messages.has(topic)) await ask(this.#address, topicRequest(topic, QUEUES, ''))
    this.#messages.set(topic, messages)
    for (let at = 0; at < count; at++) {
      const key = `key-${this.#sentCount++}`
      const request = sendRequest(topic, at % QUEUES, Buffer.from(key), `KEYS\x01${key}\x02`)
      const { ext } = await ask(this.#address, request)
      messages.push(`${ext.queueId} ${ext.queueOffset} ${key}`)
    }
  }

  /** A commit is confirmed before it is in the log, but a copy of offsets is not. */
  async commit(offset: number): Promise<void> {
    for (const groupName of [SOURCE_GROUP, GROUP]) {
      const body = Buffer.from(JSON.stringify({ groupName }))
      await ask(this.#address, { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })
    }
    for (const topic of TOPICS) {
      const ext = { consumerGroup: SOURCE_GROUP, topic, queueId: '0', commitOffset: String(offset) }
      await ask(this.#address, { code: RequestCode.UPDATE_CONSUMER_OFFSET, ext })
      this.#offsets.set(topic, offset)
    }
    const ext = { srcGroup: SOURCE_GROUP, destGroup: GROUP }
    await ask(this.#address, { code: RequestCode.CLONE_GROUP_OFFSET, ext })
  }

  async delete(topic: string): Promise<void> {
    await ask(this.#address, { code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic } })
    this.#messages.delete(topic)
    this.#offsets.delete(topic)
  }

  async verify(): Promise<void> {
    const topics = await ask(this.#address, { code: RequestCode.GET_ALL_TOPIC_CONFIG })
    const known = TOPICS.filter((topic) => topics.body.includes(`"${topic}"`))
    assert.deepEqual(new Set(known), new Set(this.#messages.keys()))
    for (const [topic, sent] of this.#messages) {
      const found: string[] = []
      await readTopic(this.#address, topic, ({ queueId, queueOffset, body }) => {
        found.push(`${queueId} ${queueOffset} ${body}`)
      })
      assert.deepEqual(found.toSorted(), sent.toSorted(), topic)
      const keys = sent.map(keyOf)
      const bodies = await Promise.all(keys.map((key) => this.#query(topic, key)))
      assert.deepEqual(bodies.flat(), keys)
    }
    const { body } = await ask(this.#address, { code: RequestCode.GET_ALL_CONSUMER_OFFSET })
    assert.deepEqual(offsetsIn(body.toString()), this.#offsets)
  }

  async #query(topic: string, key: string): Promise<string[]> {
    const times = { beginTimestamp: '0', endTimestamp: String(Number.MAX_SAFE_INTEGER) }
    const ext = { topic, key, maxNum: '32', ...times }
    const { body } = await ask(this.#address, { code: RequestCode.QUERY_MESSAGE, ext })
    return messagesIn(body).map((message) => String(message?.body))
  }
}

function keyOf(message: string): string {
  return message.split(' ')[2]!
}

/** By topic. RocketMQ writes numeric keys without quotes. */
function offsetsIn(json: string): Map<string, number> {
  const all = json.matchAll(new RegExp(`"(\\w+)@${GROUP}":\\s*\\{\\s*"?0"?:\\s*(\\d+)`, 'g'))
  return new Map([...all].map(([, topic, offset]) => [topic!, Number(offset)]))
}

const CASES = [true, false].flatMap((deletes) =>
  (['SIGKILL', 'SIGTERM'] as const).map((signal) => ({ signal, deletes })),
)

describe('the last release has all messages, keys and offsets', { skip: lacksRelease() }, () => {
  for (const { signal, deletes } of CASES) {
    test(`after ${signal}${deletes ? ', right after deletions of topics' : ''}`, async (context) => {
      const released = releasedCheckout()
      let checkout = ROOT
      const cluster = await Cluster.start({
        nodes: 1,
        settings: SETTINGS,
        checkout: () => checkout,
      })
      context.after(async () => {
        if (!context.passed) process.stderr.write(cluster.logs())
        await cluster.stop()
      })
      const content = new Content(cluster.addressOf(ID))
      const restartAs = async (next: string): Promise<void> => {
        await cluster.kill(ID, signal)
        checkout = next
        await cluster.restart(ID)
        await content.verify()
      }
      for (const topic of TOPICS) await content.send(topic, 12 * QUEUES)
      await content.commit(7)
      for (const topic of TOPICS) await content.send(topic, QUEUES)
      if (deletes) {
        for (const topic of TOPICS.slice(1)) await content.delete(topic)
        // Fewer than the old files hold, and none in the last queue.
        await content.send('Recreated', QUEUES - 1)
      }
      await restartAs(released)

      // Files of a deleted topic must not reappear when the older release creates it.
      for (const topic of TOPICS) await content.send(topic, QUEUES - 1)
      await content.verify()
      await restartAs(ROOT)
    })
  }
})
