/** Sends one message, for all commands that produce messages. */
import {
  formatProperties,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  SystemTopic,
} from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { AdminError, RejectedError } from '../client/errors.ts'
import { type Broker, leaderOf } from './queries.ts'

export interface NewMessage {
  readonly topic: string
  readonly queueId: number
  readonly bornTimestampMs: number
  readonly flag: number
  readonly properties: ReadonlyMap<string, string>
  readonly body: Buffer
  /** The send fails instead of creating its topic. */
  readonly mustExist?: boolean | undefined
}

const PRODUCER_GROUP = 'PID_SMSC'
const QUEUES_OF_NEW_TOPICS = 4

/** Response codes that mean that the message is stored, with RocketMQ's `SendStatus` names. */
export const STORED: Readonly<Record<number, string>> = {
  [ResponseCode.SUCCESS]: 'SEND_OK',
  [ResponseCode.FLUSH_DISK_TIMEOUT]: 'FLUSH_DISK_TIMEOUT',
  [ResponseCode.FLUSH_SLAVE_TIMEOUT]: 'FLUSH_SLAVE_TIMEOUT',
  [ResponseCode.SLAVE_NOT_AVAILABLE]: 'SLAVE_NOT_AVAILABLE',
}

/** Sends as an application does: to the group address, if there is one. @throws AdminError */
export async function sendAsClient(
  admin: Admin,
  broker: Broker,
  message: NewMessage,
): Promise<RemotingCommand> {
  const { name, groupAddress } = broker
  const leader = leaderOf(broker)
  try {
    return await sendTo(admin, { broker: name, address: groupAddress ?? leader }, message)
  } catch (error) {
    const isSilent = error instanceof AdminError && !(error instanceof RejectedError)
    if (!isSilent || groupAddress === undefined) throw error
    const hint = `that is the group address of ${name}, whose leader is at ${leader}; diagnose it with: mqadmin doctor`
    throw new AdminError(error.message, hint)
  }
}

/** `broker` is the name of the one at `address`. @throws AdminError when it is not stored */
export function sendTo(
  admin: Admin,
  { broker, address }: { readonly broker: string; readonly address: string },
  { topic, queueId, bornTimestampMs, flag, properties, body, mustExist }: NewMessage,
): Promise<RemotingCommand> {
  return admin.invokeBroker(address, {
    code: RequestCode.SEND_MESSAGE_V2,
    // The fields of this request have short names.
    ext: {
      a: PRODUCER_GROUP,
      b: topic,
      // Every broker, also Apache's, creates a topic only from a template that exists.
      c: mustExist ? topic : SystemTopic.AUTO_CREATE_TOPIC_KEY,
      d: QUEUES_OF_NEW_TOPICS,
      e: queueId,
      f: 0,
      g: bornTimestampMs,
      h: flag,
      i: formatProperties(properties),
      j: 0,
      k: false,
      m: false,
      n: broker,
    },
    body,
    accept: Object.keys(STORED).map(Number),
  })
}
