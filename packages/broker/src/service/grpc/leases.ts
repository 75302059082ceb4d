/**
 * AdoptHolds, which a socket's thread calls for a push consumer that has come from another
 * connection: it gets the receipt handles of that consumer's messages, and renews them from then
 * on. Invariant: a client gets only handles that were delivered to it, and that it may still use.
 */

import { publicNameOf, RequestCode } from '@ringledger/protocol'
import type { AdoptedMessage } from '../../shared/grpc/call-header.ts'
import { afterReads } from '../common/context/after-reads.ts'
import { authorize, consumerGroupNeed, topicNeed } from '../common/context/authorize.ts'
import { RequestError } from '../common/context/request.ts'
import { unitOf } from '../common/context/store-view.ts'
import { namesIn } from '../common/topics/lite-names.ts'
import { poppedTopicOf } from '../common/topics/pop-retry-topics.ts'
import { checkId, type LeasedMessage } from '../consuming/api.ts'
import { withBrokerGroups } from './broker-groups.ts'
import { checkTopicName, type GrpcCall } from './grpc-call.ts'
import { handleText } from './receipts.ts'
import { UNRENEWED_MS } from './receives.ts'

/** Of one response, those that expire first. Ten times what clients prefetch by default. */
const MAX_MESSAGES = 10_000

/** The body is the client's `QueryAssignmentRequest`, or empty. */
export function adoptLeases(call: GrpcCall): void {
  const { context, mayForward } = call
  const topic = call.decode('QueryAssignmentRequest').topic.name
  const hasOneEndpoint = context.settings.grpcKeepClientEndpoints || !context.topics.get(topic)
  if (topic === '' || !mayForward || !hasOneEndpoint) {
    adoptOwn(call)
    return
  }
  checkTopicName(topic)
  call.authorize(RequestCode.QUERY_ASSIGNMENT, topicNeed(topic, ['Sub']))
  withBrokerGroups(call, topic, (groups) => {
    call.forwardToo({ groups: groups.filter(({ isOwn }) => !isOwn).map(({ members }) => members) })
    adoptOwn(call)
  })
}

function adoptOwn(call: GrpcCall): void {
  const { context, operations, request } = call
  const holder = call.holder ?? ''
  const renewer = checkId('the renewer', request.ext.renewer ?? '')
  const withinMs = Number(request.ext.expiresWithinMs ?? Number.POSITIVE_INFINITY)
  const { ticket } = call.origin(RequestCode.POP_MESSAGE)
  operations.pop.whenReplayed(ticket, ({ log: { leases }, prefetch }) => {
    const untilMs = context.clock.monotonicMs() + withinMs
    const mayUse = permissionsOf(call)
    const leased = leases
      .of(holder)
      .filter((one) => one.deadlineMs <= untilMs && mayUse(one))
      .sort((a, b) => a.deadlineMs - b.deadlineMs)
      .slice(0, MAX_MESSAGES)
    if (leased.length > 0)
      prefetch.inherit(call.clientId, leased, context.clock.monotonicMs(), context.clock.wallMs())
    const read = (): AdoptedMessage[] => leased.map((one) => adoptedOf(call, one))
    afterReads(context, ticket, read, (adopted) => {
      for (const { checkpoint } of leased) leases.adopt(holder, checkpoint, renewer)
      call.respond(Buffer.from(JSON.stringify(adopted)), { hasAdopted: 'true' })
      return undefined
    })
  })
}

/** The topic as its consumer knows it. */
function subscribedTopicOf({ topic, group }: LeasedMessage): string {
  return namesIn(topic)?.parent ?? poppedTopicOf(topic, group)
}

function permissionsOf({ context, request }: GrpcCall): (message: LeasedMessage) => boolean {
  const origin = { ...request, code: RequestCode.CHANGE_MESSAGE_INVISIBLETIME }
  const known = new Map<string, boolean>()
  const mayUse = (message: LeasedMessage): boolean => {
    try {
      authorize(origin, consumerGroupNeed(message.group, ['Sub']), context)
      authorize(origin, topicNeed(subscribedTopicOf(message), ['Sub']), context)
      return true
    } catch (error) {
      if (error instanceof RequestError) return false
      throw error
    }
  }
  return (message) => {
    const key = `${message.group} ${message.topic}`
    if (!known.has(key)) known.set(key, mayUse(message))
    return known.get(key) === true
  }
}

function adoptedOf({ context }: GrpcCall, message: LeasedMessage): AdoptedMessage {
  const { clock, settings, store } = context
  const { topic, group, queueId, offset, deadlineMs, sinceMs } = message
  const receipt = { ...message.receipt, invisibleMs: UNRENEWED_MS }
  // Without it the renewals work too, but go on until the first one after the acknowledgement.
  const physicalOffset = unitOf(store.queues.find(topic, queueId), offset)?.physicalOffset ?? 0
  const { brokerName } = settings
  return {
    group: publicNameOf(group),
    topic: subscribedTopicOf(message),
    liteTopic: namesIn(topic)?.liteTopic,
    handle: handleText({ ...message, receipt, brokerName, physicalOffset }, receipt),
    ageMs: Math.round(clock.monotonicMs() - sinceMs),
    leftMs: Math.round(deadlineMs - clock.monotonicMs()),
  }
}
