/** resendDeadLetter: resends a dead letter to its consumer group through the retry topic. */

import { PropertyName, retryTopicOf } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import type { AdminCommand } from '../../client/command.ts'
import { AdminError, NotFoundError } from '../../client/errors.ts'
import { UnsupportedError } from '../../queries/at-leader.ts'
import { type DeadLetter, DeadLetterQueue } from '../../queries/dead-letter-queue.ts'
import type { MessageFacts } from '../../queries/messages.ts'
import { leaderOf, writableQueues } from '../../queries/queries.ts'
import { sendTo } from '../../queries/send.ts'
import { CONSUME_MODE } from './dead-letters-bulk.ts'
import { messageById } from './message-query.ts'

interface Options {
  readonly group: string
  readonly msgId: string
  readonly consumeMode?: string
}

const DEAD_LETTERS = '%DLQ%'
/** Properties that describe earlier deliveries, or the copy in the dead-letter queue. */
const NOT_KEPT: readonly string[] = [
  PropertyName.MIN_OFFSET,
  PropertyName.MAX_OFFSET,
  PropertyName.DELAY,
  PropertyName.RECONSUME_TIME,
  PropertyName.MAX_RECONSUME_TIMES,
  PropertyName.TRANSACTION_PREPARED,
  PropertyName.CLUSTER,
  PropertyName.TRACE_ON,
  PropertyName.MSG_REGION,
]

export const resendDeadLetter: AdminCommand<Options> = {
  name: 'resendDeadLetter',
  summary: 'Resend one pending dead letter to its consumer group; also works with Apache RocketMQ.',
  options: [
    { flags: '-g, --group <group>', description: 'consumer group name', required: true },
    {
      flags: '-i, --msgId <id>',
      description: 'offset message id of the dead letter',
      required: true,
    },
    CONSUME_MODE,
  ],
  example: 'resendDeadLetter -g please_rename_unique_group_name -i 7F0000010000…',
  async run(admin, { group, msgId, consumeMode }, progress) {
    const letter = await messageById(admin, msgId, `${DEAD_LETTERS}${group}`)
    if (letter.topic !== `${DEAD_LETTERS}${group}`) {
      throw new AdminError(
        `${msgId} is a message of ${letter.topic}, not a dead letter of ${group}`,
      )
    }
    const queue = new DeadLetterQueue(admin, group)
    const isRemoved = await resendPending(queue, letter, consumeMode)
    const warnings = queue.checkResend()
    for (const warning of warnings) progress?.write(`warning: ${warning}\n`)
    if (!isRemoved) await send(admin, retryTopicOf(group), letter)
    const rest = isRemoved ? '' : '; the dead-letter queue is unchanged'
    const text = `resent ${letter.messageId} to the consumer group ${group}${rest}`
    const json = { group, messageId: letter.messageId, isRemoved }
    return {
      json: { ...json, ...(warnings.length > 0 && { warnings }) },
      sections: [{ kind: 'text', text }],
    }
  },
}

/** False on Apache's brokers, which cannot remove a dead letter. @throws AdminError */
async function resendPending(
  queue: DeadLetterQueue,
  letter: MessageFacts,
  consumeMode: string | undefined,
): Promise<boolean> {
  let pending: DeadLetter | undefined
  try {
    pending = await queue.find(letter)
  } catch (error) {
    if (error instanceof UnsupportedError) return false
    throw error
  }
  const subject = `the dead letter ${letter.messageId}`
  if (pending === undefined) {
    throw new NotFoundError(`${subject} was already resent or discarded, so nothing was delivered`)
  }
  queue.checkResend()
  if ((await queue.resend([pending], consumeMode)) > 0) return true
  throw new NotFoundError(
    `${subject} has just left its queue, so it was not resent again`,
    'another command, or an attempt of this one before a failover, has resent or discarded it',
  )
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
