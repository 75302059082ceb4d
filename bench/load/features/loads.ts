/**
 * Features as applications and operators use them, beside their plain counterparts. Invariant: a
 * load does a fixed amount of work on a topic of its own, and fails if it gets a wrong result.
 */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import type { Client, Received, SendOptions, Topic, TopicDeclaration } from '@ringledger/messaging'
import { mqadminAt } from '../../../test/harness/mqadmin.ts'
import { sqsClient } from '../../../test/harness/sqs-gateway.ts'
import { runCommand } from '../../../test/support/run-command.ts'

export interface Target {
  readonly client: Client
  readonly nameServer: string
  readonly sqsEndpoint: string
  /** Per load of the messaging client. */
  readonly messages: number
}

/** Resolves with its number of messages or commands. */
export type Work = () => Promise<number>

export interface Load {
  /** The label of its plain counterpart, in the same family. */
  readonly plain?: string
  /** Is not timed. */
  prepare(target: Target): Promise<Work>
}

/** Loads by their labels. */
export type Family = Readonly<Record<string, Load>>

const BODY = 'x'.repeat(1_024)
const IN_FLIGHT = 256
const KEYS = 1_000
const HOUR_MS = 3_600_000
const SQS_BATCH = 10
/** An SQS client waits for each batch, so it gets this share of the messages. */
const SQS_SHARE = 0.1
const DEDUPLICATED = { deduplicate: true }
const TRANSACTIONS = { group: 'features', check: () => 'commit' as const }

export const FAMILIES: Readonly<Record<string, Family>> = {
  sends: {
    plain: { prepare: sends(() => ({})) },
    orderKey: { plain: 'plain', prepare: sends((at) => ({ orderKey: keyOf(at) })) },
    id: { plain: 'plain', prepare: sends(() => ({ id: randomUUID() }), DEDUPLICATED) },
    'orderKey and id': {
      plain: 'orderKey',
      prepare: sends((at) => ({ orderKey: keyOf(at), id: randomUUID() }), DEDUPLICATED),
    },
    priority: {
      plain: 'plain',
      prepare: sends((at) => ({ priority: at % 8 }), {
        attributes: { 'message.type': 'PRIORITY' },
      }),
    },
    delayMs: { plain: 'plain', prepare: sends(() => ({ delayMs: HOUR_MS })) },
    transaction: { plain: 'plain', prepare: transactions },
  },
  deliveries: {
    acknowledged: { prepare: deliveries((message) => message.ack()) },
    failed: {
      plain: 'acknowledged',
      prepare: deliveries((message) => message.retry({ delayMs: HOUR_MS })),
    },
  },
  'sqs-sends': sqsFamily((queue) => queue.fill),
  'sqs-receives': sqsFamily(async (queue) => {
    await queue.fill()
    return queue.empty
  }),
  searches: {
    queryMsgByKey: { prepare: search('queryMsgByKey', '-k', 'k0') },
    'queryMsgByTime --key': {
      plain: 'queryMsgByKey',
      prepare: search('queryMsgByTime', '--key', 'k0'),
    },
    'queryMsgByTime --tag': {
      plain: 'queryMsgByKey',
      prepare: search('queryMsgByTime', '--tag', 'oldest'),
    },
  },
  commands: {
    'empty program': { prepare: command(() => runCommand(process.execPath, ['--eval', ''])) },
    'mqadmin topicList': {
      plain: 'empty program',
      prepare: command((target) => mqadminAt(target, ['topicList'])),
    },
  },
}

function keyOf(at: number, keys: number = KEYS): string {
  return `k${at % keys}`
}

async function newTopic({ client }: Target, declaration: TopicDeclaration = {}): Promise<string> {
  const name = randomUUID()
  await client.declare({ topics: { [name]: declaration } })
  return name
}

async function textTopic(target: Target, declaration?: TopicDeclaration): Promise<Topic<string>> {
  return target.client.topic(await newTopic(target, declaration), { valueEncoding: 'utf8' })
}

async function inLanes(count: number, call: (at: number) => Promise<unknown>): Promise<number> {
  let next = 0
  const lane = async (): Promise<void> => {
    while (next < count) await call(next++)
  }
  await Promise.all(Array.from({ length: IN_FLIGHT }, lane))
  return count
}

function sends(
  optionsOf: (at: number) => SendOptions,
  declaration?: TopicDeclaration,
): Load['prepare'] {
  return async (target) => {
    const topic = await textTopic(target, declaration)
    await topic.ready()
    return () => inLanes(target.messages, (at) => topic.send(BODY, optionsOf(at)))
  }
}

async function transactions(target: Target): Promise<Work> {
  const options = { valueEncoding: 'utf8', transactions: TRANSACTIONS } as const
  const topic = target.client.topic(await newTopic(target), options)
  await topic.ready()
  return () => inLanes(target.messages, () => topic.transaction(BODY, () => {}))
}

function deliveries(finish: (message: Received<string>) => Promise<void>): Load['prepare'] {
  return async (target) => {
    const topic = await textTopic(target)
    const group = topic.name
    await target.client.declare({ groups: { [group]: {} } })
    await inLanes(target.messages, () => topic.send(BODY))
    return async () => {
      const finished: Promise<void>[] = []
      for await (const message of topic.receive({ group })) {
        if (finished.push(finish(message)) === target.messages) break
      }
      return (await Promise.all(finished)).length
    }
  }
}

interface SqsQueue {
  readonly fill: Work
  readonly empty: Work
}

function sqsFamily(workOf: (queue: SqsQueue) => Work | Promise<Work>): Family {
  const prepare = (groups: number) => async (target: Target) =>
    await workOf(await sqsQueue(target, groups))
  return {
    standard: { prepare: prepare(0) },
    'FIFO, 1 message group': { plain: 'standard', prepare: prepare(1) },
    'FIFO, 1,000 message groups': { plain: 'standard', prepare: prepare(KEYS) },
  }
}

/** Without message groups, it is a standard queue. */
async function sqsQueue({ sqsEndpoint, messages }: Target, groups: number): Promise<SqsQueue> {
  const sqs = sqsClient(sqsEndpoint)
  const isFifo = groups > 0
  const { QueueUrl } = await sqs.createQueue({
    QueueName: `${randomUUID()}${isFifo ? '.fifo' : ''}`,
    Attributes: isFifo ? { FifoQueue: 'true' } : {},
  })
  const count = SQS_BATCH * Math.ceil((messages * SQS_SHARE) / SQS_BATCH)
  const entryOf = (at: number) => ({
    ...{ Id: `${at}`, MessageBody: BODY },
    ...(isFifo && { MessageGroupId: keyOf(at, groups), MessageDeduplicationId: `${at}` }),
  })
  const fill = async (): Promise<number> => {
    for (let first = 0; first < count; first += SQS_BATCH) {
      const Entries = Array.from({ length: SQS_BATCH }, (_, at) => entryOf(first + at))
      assert.deepEqual((await sqs.sendMessageBatch({ QueueUrl, Entries })).Failed ?? [], [])
    }
    return count
  }
  const empty = async (): Promise<number> => {
    const receive = { QueueUrl, MaxNumberOfMessages: SQS_BATCH, WaitTimeSeconds: 20 }
    for (let left = count; left > 0;) {
      const { Messages = [] } = await sqs.receiveMessage(receive)
      assert.ok(Messages.length > 0, `${left} messages are missing`)
      const Entries = Messages.map(({ ReceiptHandle }, at) => ({ Id: `${at}`, ReceiptHandle }))
      assert.deepEqual((await sqs.deleteMessageBatch({ QueueUrl, Entries })).Failed ?? [], [])
      left -= Entries.length
    }
    return count
  }
  return { fill, empty }
}

/** Finds the oldest message of a topic, with as many pages as that takes. */
function search(...words: string[]): Load['prepare'] {
  return async (target) => {
    const topic = await textTopic(target)
    await inLanes(target.messages, (at) =>
      topic.send(BODY, { keys: [`k${at}`], tag: at === 0 ? 'oldest' : 'newer' }),
    )
    const find = async (page: string[]): Promise<number> => {
      const output = await mqadminAt(target, [...words, '-t', topic.name, '--json', ...page])
      const result = JSON.parse(output)
      const { messages, next } = Array.isArray(result) ? { messages: result, next: null } : result
      if (messages.length > 0) return 1
      assert.ok(next, `${words.join(' ')} finds nothing`)
      return await find(['-e', `${next.endMs}`, '--skip', `${next.skip}`])
    }
    return () => find([])
  }
}

/** Several runs, because Linux counts a child's CPU time in steps of 10 ms. */
function command(run: (target: Target) => Promise<unknown>): Load['prepare'] {
  const runs = 5
  return async (target) => async () => {
    for (let count = 0; count < runs; count++) await run(target)
    return runs
  }
}
