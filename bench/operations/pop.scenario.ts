/** Pops and acknowledges all messages of a new topic, at any broker with RocketMQ's protocol. */
import { fill } from '../load/fill.ts'
import { popLoad, popResults } from '../load/pop-load.ts'
import { readable } from '../load/pull-load.ts'
import { createTopics } from '../load/topics.ts'
import { sendTemplates } from '../resilience/send-connection.ts'
import { numberParameter, type Scenario } from '../suite/scenario.ts'

const QUEUES = 8

export const scenario: Scenario = {
  title: 'POP at a running broker; each round has a new consumer group, which gets all messages',
  plots: [],
  parameters: {
    address: '',
    broker: '',
    messages: '100000',
    body: '1024',
    consumers: '16',
    batched: 'false',
    pids: '',
  },
  run: async (context) => {
    const { address, broker: brokerName, batched, pids = '' } = context.parameters
    if (!address || !brokerName)
      throw new Error('it needs --with address=HOST:PORT and broker=NAME')
    const consumers = numberParameter(context, 'consumers')
    const topic = `PopLoad-${Date.now().toString(36)}`
    const templates = sendTemplates(topic, numberParameter(context, 'body'), QUEUES)
    await createTopics(address, [topic], QUEUES)
    const messages = await fill(address, templates, numberParameter(context, 'messages'), () => {})
    await readable({ address, topic, queues: QUEUES, connections: 1 }, messages)
    const source = {
      address,
      brokerName,
      topic,
      messages,
      consumers,
      isBatched: batched === 'true',
    }
    const servers = pids.split(',').filter(Boolean).map(Number)
    for (let at = 1; at <= context.rounds; at++) {
      const result = await popLoad({ ...source, group: `${topic}-${at}`, pids: servers })
      context.point({ group: brokerName, at, label: `round ${at}`, figures: popResults([result]) })
    }
  },
}
