/**
 * QueryRoute and QueryAssignment. Each queue has all members of its broker as addresses, the leader
 * first, so that a client goes on by itself when one of them dies.
 */
import type { MessageWriter } from '@ringledger/grpc'
import { isReadable, isWriteable, RequestCode } from '@ringledger/protocol'
import type { BrokerRoute } from '../../shared/cluster-questions.ts'
import { nameIn } from '../../shared/grpc/fields.ts'
import { typesOf } from '../../shared/grpc/message-types.ts'
import { GrpcCode, GrpcError, OK } from '../../shared/grpc/status.ts'
import { ownAddress } from '../../shared/own-host.ts'
import { authorize, groupNeed, topicNeed } from '../context/authorize.ts'
import { NODE_JS } from './client-settings.ts'
import {
  type Address,
  addressesFor,
  addressOf,
  forNodeJs,
  readEndpoints,
  writeEndpoints,
} from './endpoints.ts'
import { type GrpcCall, writeResource } from './grpc-call.ts'

const ANY_QUEUE = -1
const Permission = { NONE: 1, READ: 2, WRITE: 3, READ_WRITE: 4 } as const

interface RouteRequest {
  readonly topic: string
  readonly group: string
  /** By which addresses the client came. */
  readonly asked: readonly Address[]
}

interface Broker extends BrokerRoute {
  readonly name: string
  readonly addresses: readonly Address[]
}

export function queryRoute(call: GrpcCall): void {
  const request = readRequest(call, 2)
  authorize(call.request, topicNeed(request.topic, ['Pub', 'Sub', 'Get']), call.context)
  withBrokers(call, request, (brokers) => {
    call.reply(OK, (writer) => {
      for (const broker of [...brokers].reverse()) {
        const { perm, readQueueNums, writeQueueNums } = broker
        const queues = Math.max(readQueueNums, writeQueueNums)
        for (let id = queues - 1; id >= 0; id--) {
          const mayRead = isReadable(perm) && id < readQueueNums
          const mayWrite = isWriteable(perm) && id < writeQueueNums
          writeQueue(writer, 2, { broker, call, topic: request.topic, id, mayRead, mayWrite })
        }
      }
    })
  })
}

/** Any queue of each broker; only a group that consumes in order has to know them. */
export function queryAssignment(call: GrpcCall): void {
  const request = readRequest(call, 3)
  const origin = { ...call.request, code: RequestCode.QUERY_ASSIGNMENT }
  authorize(origin, topicNeed(request.topic, ['Sub']), call.context)
  authorize(origin, groupNeed(request.group, ['Sub']), call.context)
  withBrokers(call, request, (brokers) => {
    const group = call.context.subscriptionGroups.get(request.group)
    const readable = brokers.filter((one) => isReadable(one.perm) && one.readQueueNums > 0)
    if (readable.length === 0) throw new GrpcError(GrpcCode.FORBIDDEN, 'no queue can be read')
    call.reply(OK, (writer) => {
      for (const broker of [...readable].reverse()) {
        const mayWrite = isWriteable(broker.perm)
        const isOrdered = group?.consumeMessageOrderly === true
        const first = isOrdered ? 0 : ANY_QUEUE
        const last = isOrdered ? broker.readQueueNums - 1 : ANY_QUEUE
        for (let id = last; id >= first; id--) {
          const from = writer.sizeBytes
          writeQueue(writer, 1, { broker, call, topic: request.topic, id, mayRead: true, mayWrite })
          writer.wrap(2, from)
        }
      }
    })
  })
}

function readRequest(call: GrpcCall, endpointsField: number): RouteRequest {
  const { fields } = call
  let topic = ''
  let group = ''
  let asked: Address[] = []
  while (fields.next()) {
    if (fields.number === 1) topic = nameIn(fields)
    else if (fields.number === endpointsField) asked = readEndpoints(fields.inside())
    else if (fields.number === 2) group = nameIn(fields)
  }
  return { topic, group, asked }
}

/** What this broker has, it knows better than the name servers. */
function withBrokers(
  call: GrpcCall,
  { topic, asked }: RouteRequest,
  proceed: (brokers: readonly Broker[]) => void,
): void {
  const { context } = call
  const { settings } = context
  const own = context.topics.get(topic)
  const answer = (found: ReadonlyMap<string, BrokerRoute> | undefined): void => {
    const routes = new Map(found)
    if (own !== undefined) {
      const known = routes.get(settings.brokerName)?.members ?? [ownAddress(settings)]
      routes.set(settings.brokerName, { ...own, members: known })
    }
    if (routes.size === 0) {
      throw new GrpcError(GrpcCode.TOPIC_NOT_FOUND, `the topic ${topic} does not exist`)
    }
    const all = [...routes.values()].map(({ members }) => members.map(addressOf))
    proceed(
      [...routes].map(([name, route], place) => {
        const addresses = addressesFor(all[place] as Address[], all, asked)
        const isNodeJs = call.request.ext.language === NODE_JS
        return { ...route, name, addresses: isNodeJs ? forNodeJs(addresses) : addresses }
      }),
    )
  }
  if (settings.nameServers.length === 0) answer(undefined)
  else context.clusterRoutes.find(topic, (route) => call.attempt(() => answer(route)))
}

interface QueueToWrite {
  readonly broker: Broker
  readonly call: GrpcCall
  readonly topic: string
  readonly id: number
  readonly mayRead: boolean
  readonly mayWrite: boolean
}

function writeQueue(writer: MessageWriter, field: number, queue: QueueToWrite): void {
  const { broker, call, topic, id, mayRead, mayWrite } = queue
  const from = writer.sizeBytes
  const config = call.context.topics.get(topic)
  for (const type of [...typesOf(config ?? { attributes: {} })].reverse()) writer.int(5, type)
  const brokerFrom = writer.sizeBytes
  writeEndpoints(writer, 3, broker.addresses).int(2, 0).text(1, broker.name).wrap(4, brokerFrom)
  const readOnly = mayRead ? Permission.READ : Permission.NONE
  const permission = mayWrite ? (mayRead ? Permission.READ_WRITE : Permission.WRITE) : readOnly
  writer.int(3, permission).int(2, id)
  writeResource(writer, 1, topic).wrap(field, from)
}
