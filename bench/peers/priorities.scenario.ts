/**
 * Compares with Apache RocketMQ in which order messages of ten priorities come that all wait. The
 * result is the share of pairs of messages that come in the right order: the higher priority first.
 */
import { msgQueueId, PropertyName } from '@ringledger/protocol'
import { fill } from '../load/fill.ts'
import { popLoad } from '../load/pop-load.ts'
import { readable } from '../load/pull-load.ts'
import { createTopics } from '../load/topics.ts'
import { sendTemplate } from '../resilience/send-connection.ts'
import type { Context, Scenario } from '../suite/scenario.ts'
import { POP_SERVERS, type PopServer } from './pop-servers.ts'

const TOPIC = 'Priorities'
const PRIORITIES = 10
const BODY_BYTES = 100
const MESSAGES = 100_000
const QUICK_MESSAGES = 1_000
const CONSUMERS = 16

export const scenario: Scenario = {
  title: 'Apache RocketMQ 5.5.0: the order of waiting messages of ten priorities',
  plots: [],
  run: async (context) => {
    const shares = new Map<string, number>()
    for (const [name, start] of Object.entries(POP_SERVERS)) {
      context.show(name)
      const server = await start(PRIORITIES)
      try {
        shares.set(name, await measure(name, server, context))
      } finally {
        await server.stop()
      }
    }
    const [ours = Number.NaN, theirs = Number.NaN] = shares.values()
    context.ratio('pairs in the right order, RingLedger / Apache', ours / theirs)
  },
}

async function measure(name: string, server: PopServer, context: Context): Promise<number> {
  const { address } = server
  await createTopics(address, [TOPIC], PRIORITIES, '+message.type=PRIORITY')
  const templates = Array.from({ length: PRIORITIES }, (_, priority) =>
    sendTemplate({
      topic: TOPIC,
      queues: PRIORITIES,
      // The broker must move each message to the queue of its priority.
      queueId: 0,
      bodyBytes: BODY_BYTES,
      properties: `${PropertyName.PRIORITY}\u0001${priority}\u0002`,
    }),
  )
  const wanted = context.quick ? QUICK_MESSAGES : MESSAGES
  const messages = await fill(address, templates, wanted, () => {})
  await readable({ address, topic: TOPIC, queues: PRIORITIES, connections: 1 }, messages)
  const come: number[] = []
  const onMessage = (bytes: Buffer, at: number): void => void come.push(msgQueueId(bytes, at))
  const source = { ...server, topic: TOPIC, group: 'priorities', isBatched: true, messages }
  await popLoad({ ...source, consumers: CONSUMERS, onMessage })
  const inOrderShare = shareInOrder(come)
  const label = `${CONSUMERS} consumers`
  context.point({ group: name, at: CONSUMERS, label, figures: { inOrderShare } })
  return inOrderShare
}

/** Of all pairs with different priorities, those whose higher one came first. */
export function shareInOrder(priorities: readonly number[]): number {
  const before = new Array<number>(PRIORITIES).fill(0)
  let right = 0
  let pairs = 0
  for (const priority of priorities) {
    for (const [other, count] of before.entries()) {
      if (other > priority) right += count
      if (other !== priority) pairs += count
    }
    before[priority] = (before[priority] ?? 0) + 1
  }
  return right / pairs
}
