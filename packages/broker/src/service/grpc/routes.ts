/**
 * QueryRoute and QueryAssignment. Each queue has the group address of its broker group, or else all
 * replicas, leader first, so that a client fails over automatically.
 */

import { framed, GrpcCode, GrpcError, OK, type Proto, type ProtoDraft } from '@ringledger/grpc'
import { isReadable, isWriteable, orderLevelOf, RequestCode } from '@ringledger/protocol'
import { needsWorkaround } from '../../shared/client-workarounds.ts'
import { clientKeyOf } from '../../shared/grpc/call-header.ts'
import { typesOf } from '../../shared/grpc/message-types.ts'
import { metadataNeed, topicNeed } from '../common/context/authorize.ts'
import { provideTopic } from '../consuming/api.ts'
import { type BrokerGroup, withBrokerGroups } from './broker-groups.ts'
import type { GrpcClients } from './clients.ts'
import {
  type Address,
  addressesFor,
  addressOf,
  canonicalAddress,
  endpointsOf,
  forNodeJs,
} from './endpoints.ts'
import { checkTopicName, type GrpcCall } from './grpc-call.ts'
import { interleavedQueues } from './queue-rotation.ts'

const ANY_QUEUE = -1
/** Each queue of the route may repeat them. */
const MAX_ADDRESSES = 64
const MAX_HOSTS_LENGTH = 4_096
const Permission = { NONE: 1, READ: 2, WRITE: 3, READ_WRITE: 4 } as const

interface Broker extends BrokerGroup {
  /** What all of its queues have in common. */
  readonly queue: ProtoDraft<'MessageQueue'>
}

export function queryRoute(call: GrpcCall, clients: GrpcClients): void {
  const request = call.decode('QueryRouteRequest')
  checkTopicName(request.topic.name)
  call.authorize(
    call.request.code,
    metadataNeed(topicNeed(request.topic.name, ['Pub', 'Sub', 'Get'])),
  )
  withBrokers(call, request, (brokers) => {
    if (call.context.settings.development) noteSubscription(call, clients, request.topic.name)
    const messageQueues = interleavedQueues(brokers).map(({ group, id }) => {
      const mayRead = isReadable(group.perm) && id < group.readQueueNums
      const mayWrite = isWriteable(group.perm) && id < group.writeQueueNums
      return { ...group.queue, id, permission: permissionOf(mayRead, mayWrite) }
    })
    call.respond(framed('QueryRouteResponse', { status: OK, messageQueues }))
  })
}

/**
 * A consumer that adds a topic asks only for its route, and may poll it seconds later. A test must
 * wait for it at once. In production this would show false lag, because clients keep asking for the
 * routes of topics that they have dropped.
 */
function noteSubscription(
  { context, request }: GrpcCall,
  clients: GrpcClients,
  topic: string,
): void {
  const { ticket, ext, language, version } = request
  const key = clientKeyOf(ext)
  const client = clients.find(ticket.connectionId, (one) => one.key === key)
  const group = client?.membership.consumer?.name
  if (client === undefined || group === undefined) return
  const { connectionId, id: clientId } = client
  context.consuming.noteRouted({ connectionId, clientId, language, version }, group, topic)
}

/** Assigns "any queue" of each broker group; only orderly consumer groups get individual queues. */
export function queryAssignment(call: GrpcCall): void {
  const request = call.decode('QueryAssignmentRequest')
  call.authorizeConsumer(RequestCode.QUERY_ASSIGNMENT, request.group.name, request.topic.name)
  withBrokers(call, request, (brokers) => {
    const group = call.context.subscriptionGroups.get(request.group.name)
    const readable = brokers.filter((one) => isReadable(one.perm) && one.readQueueNums > 0)
    if (readable.length === 0)
      throw new GrpcError(GrpcCode.FORBIDDEN, 'the topic has no readable queue')
    const assignments = readable.flatMap(({ queue, perm, readQueueNums }) => {
      const permission = permissionOf(true, isWriteable(perm))
      const ids = orderLevelOf(group) ? [...Array(readQueueNums).keys()] : [ANY_QUEUE]
      return ids.map((id) => ({ messageQueue: { ...queue, id, permission } }))
    })
    call.respond(framed('QueryAssignmentResponse', { status: OK, assignments }))
  })
}

function permissionOf(mayRead: boolean, mayWrite: boolean): number {
  if (mayRead) return mayWrite ? Permission.READ_WRITE : Permission.READ
  return mayWrite ? Permission.WRITE : Permission.NONE
}

/** After a switchover, the cached route would send clients to the other site for another 30 s. */
function groupAddressOf(
  { isOwn, groupAddress }: BrokerGroup,
  { context: { role, settings } }: GrpcCall,
): string | undefined {
  const leadsSite = isOwn && role.role === 'leader' && settings.siteName !== ''
  return (leadsSite && groupAddress && settings.groupAddress) || groupAddress
}

function withBrokers(
  call: GrpcCall,
  { topic: { name: topic }, endpoints }: Proto<'QueryRouteRequest'>,
  proceed: (brokers: readonly Broker[]) => void,
): void {
  const asked = endpoints.addresses.slice(0, MAX_ADDRESSES).map(canonicalAddress)
  if (asked.reduce((length, { host }) => length + host.length, 0) > MAX_HOSTS_LENGTH) {
    const problem = `the hosts of the client's endpoints have more than ${MAX_HOSTS_LENGTH} characters`
    throw new GrpcError(GrpcCode.BAD_REQUEST, problem)
  }
  const isKept = call.context.settings.grpcKeepClientEndpoints && asked.length > 0
  const isJoined = needsWorkaround(call.request.ext, 'joinAddresses')
  const onGroups = (groups: readonly BrokerGroup[]): void => {
    if (groups.length === 0) {
      throw new GrpcError(GrpcCode.TOPIC_NOT_FOUND, `the topic ${topic} does not exist`)
    }
    const typed = groups.find(({ messageType }) => messageType !== undefined)
    const acceptMessageTypes = typesOf(typed?.messageType)
    const all = groups.map(({ members }) => members.map(addressOf))
    // Some clients balance over all addresses, and would keep calling a dead replica.
    const named = groups.map((group) => {
      const groupAddress = groupAddressOf(group, call)
      return (groupAddress === undefined ? group.members : [groupAddress]).map(addressOf)
    })
    proceed(
      groups.map((group, place) => {
        const addresses = isKept ? asked : addressesFor(named[place] as Address[], all, asked)
        const endpoints = endpointsOf(isJoined ? forNodeJs(addresses) : addresses)
        const broker = { name: group.name, id: 0, endpoints }
        return { ...group, queue: { topic: { name: topic }, broker, acceptMessageTypes } }
      }),
    )
  }
  provideTopic(call.context, topic, () => withBrokerGroups(call, topic, onGroups))
}
