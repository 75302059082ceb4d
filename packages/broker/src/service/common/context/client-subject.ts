/** Whose request it is: a consumer's or a producer's, and of which consumer group and topic. */
import { groupNameProblem, RequestCode, topicNameProblem } from '@ringledger/protocol'
import type { ClientRole } from '@ringledger/protocol/internal'
import type { BrokerRequest, Ticket } from './request.ts'

/** The requests without which a client gets or stores no message. */
const ROLES: ReadonlyMap<number, ClientRole> = new Map<number, ClientRole>([
  [RequestCode.SEND_MESSAGE, 'producer'],
  [RequestCode.SEND_MESSAGE_V2, 'producer'],
  [RequestCode.SEND_BATCH_MESSAGE, 'producer'],
  [RequestCode.QUERY_ASSIGNMENT, 'consumer'],
  [RequestCode.PULL_MESSAGE, 'consumer'],
  [RequestCode.LITE_PULL_MESSAGE, 'consumer'],
  [RequestCode.POP_MESSAGE, 'consumer'],
  [RequestCode.POP_LITE_MESSAGE, 'consumer'],
  [RequestCode.LITE_SUBSCRIPTION_CTL, 'consumer'],
])

export function clientRoleOf(requestCode: number): ClientRole | undefined {
  return ROLES.get(requestCode)
}

/** `b` is the field's name in the short header of a send. */
export function topicIn({ code, ext }: Pick<BrokerRequest, 'code' | 'ext'>): string | undefined {
  const isShort = code === RequestCode.SEND_MESSAGE_V2 || code === RequestCode.SEND_BATCH_MESSAGE
  return isShort ? ext.b : ext.topic
}

export type ClientNames = Pick<Ticket, 'group' | 'topic'>

/** A client has chosen the names, so only valid ones are kept and shown. */
export function validNames(role: ClientRole, { group = '', topic = '' }: ClientNames): ClientNames {
  return {
    group: role === 'consumer' && groupNameProblem(group) === undefined ? group : undefined,
    topic: topicNameProblem(topic) === undefined ? topic : undefined,
  }
}
