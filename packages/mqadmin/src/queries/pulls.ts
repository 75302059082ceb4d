/** Pulls messages from one queue, without joining a consumer group or changing its offsets. */
import { PullSysFlag, READER_GROUP, RequestCode, ResponseCode } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { type MessageFacts, readMessages } from './messages.ts'

/** The most that brokers return per pull; they return fewer when reading from disk. */
export const MESSAGES_PER_PULL = 32

export interface ReadableQueue {
  readonly topic: string
  /** The address of a broker that has the queue. */
  readonly address: string
  readonly queueId: number
}

export interface Pulled {
  readonly messages: MessageFacts[]
  /** The offset for the next pull; unchanged at the end of the queue. */
  readonly next: number
}

/** Pulls once, without long polling. */
export async function pull(
  admin: Admin,
  { topic, address, queueId }: ReadableQueue,
  queueOffset: number,
  maxMsgNums: number,
  consumerGroup: string = READER_GROUP,
): Promise<Pulled> {
  const response = await admin.invokeBroker(address, {
    code: RequestCode.PULL_MESSAGE,
    ext: {
      consumerGroup,
      topic,
      queueId,
      queueOffset,
      maxMsgNums,
      sysFlag: PullSysFlag.SUBSCRIPTION,
      commitOffset: 0,
      suspendTimeoutMillis: 0,
      subscription: '*',
      subVersion: 0,
      expressionType: 'TAG',
    },
    accept: [
      ResponseCode.PULL_NOT_FOUND,
      ResponseCode.PULL_RETRY_IMMEDIATELY,
      ResponseCode.PULL_OFFSET_MOVED,
    ],
  })
  const found = response.code === ResponseCode.SUCCESS
  return {
    messages: found ? readMessages(response.body) : [],
    next: Number(response.ext.nextBeginOffset ?? queueOffset),
  }
}
