/** resendDeadLetter: resends a dead letter to its consumer group through the retry topic. */
import { PropertyName, retryTopicOf } from '@ringledger/protocol'
import type { Admin } from '../admin.ts'
import type { AdminCommand } from '../command.ts'
import { AdminError } from '../errors.ts'
import type { MessageFacts } from '../messages.ts'
import { leaderOf, writableQueues } from '../queries.ts'
import { sendTo } from '../send.ts'
import { messageById } from './message-query.ts'

interface Options {
  readonly group: string
  readonly msgId: string
}

const DEAD_LETTERS = '%DLQ%'
/** Properties that describe earlier deliveries, or the copy in the dead-letter queue. */
const NOT_KEPT: readonly string[] = [
  PropertyName.MIN_OFFSET,
  PropertyName.MAX_OFFSET,
  PropertyName.DELAY,
  PropertyName.RECONSUME_TIME,
  PropertyName.MAX_RECONSUME_TIMES,
  PropertyName.CLUSTER,
  PropertyName.TRACE_ON,
  PropertyName.MSG_REGION,
]

export const resendDeadLetter: AdminCommand<Options> = {
  name: 'resendDeadLetter',
  summary: 'Resend a dead letter to its consumer group as a new message.',
  options: [
    { flags: '-g, --group <group>', description: 'consumer group name', required: true },
    {
      flags: '-i, --msgId <id>',
      description: 'offset message id of the dead letter',
      required: true,
    },
  ],
  example: 'resendDeadLetter -g please_rename_unique_group_name -i 7F0000010000…',
  async run(admin, { group, msgId }) {
    const letter = await messageById(admin, msgId, `${DEAD_LETTERS}${group}`)
    if (letter.topic !== `${DEAD_LETTERS}${group}`) {
      throw new AdminError(
        `${msgId} is a message of ${letter.topic}, not a dead letter of ${group}`,
      )
    }
    const topic = retryTopicOf(group)
    await send(admin, topic, letter)
    const text = `resent ${letter.messageId} to the consumer group ${group}; it also stays in the dead-letter queue`
    return { json: { group, messageId: letter.messageId }, sections: [{ kind: 'text', text }] }
  },
}

/** Only this consumer group reads its retry topic, so no other one receives a duplicate. */
async function send(admin: Admin, topic: string, letter: MessageFacts): Promise<void> {
  const { body, bodyBase64 = '', properties } = letter
  const [target] = await writableQueues(admin, topic)
  if (target === undefined) throw new AdminError(`no broker accepts messages for ${topic} now`)
  const kept = Object.entries(properties).filter(([name]) => !NOT_KEPT.includes(name))
  const { broker } = target
  await sendTo(
    admin,
    { broker: broker.name, address: leaderOf(broker) },
    {
      topic,
      queueId: 0,
      bornTimestampMs: letter.bornTimestamp,
      flag: letter.flag,
      properties: new Map(kept),
      body: body === undefined ? Buffer.from(bodyBase64, 'base64') : Buffer.from(body),
    },
  )
}
