/** Whose request it is: a consumer's or a producer's, and of which consumer group and topic. */
import {
  type ClientRole,
  codesOfKind,
  groupNameProblem,
  RequestCode,
  SEND_CODES,
  topicNameProblem,
} from '@ringledger/protocol'
import type { BrokerRequest, Ticket } from './request.ts'

const CONSUMING = codesOfKind('pull', 'pop', 'assignment')

/** For the requests without which a client gets or stores no message. */
export function clientRoleOf(requestCode: number): ClientRole | undefined {
  if (SEND_CODES.has(requestCode)) return 'producer'
  return CONSUMING.has(requestCode) ? 'consumer' : undefined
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
