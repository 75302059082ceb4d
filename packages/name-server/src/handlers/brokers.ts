/**
 * Requests 103, 104, 205, 322, 327, 901 and 904: registration and heartbeats of brokers, and their
 * write permission.
 */

import { parseSuccessions } from '@ringledger/base'
import { parseJsonBody, ResponseCode } from '@ringledger/protocol'
import { readDataVersion, sameDataVersion } from '../data-version.ts'
import { requireAddress, requireName } from '../fields.ts'
import { ORDER_TOPIC_NAMESPACE } from '../kv.ts'
import {
  BROKER_TIMEOUT_MS,
  type Registration,
  readOrigin,
  readRegistration,
} from '../registration.ts'
import { brokerMemberGroup, jsonBody } from '../route-view.ts'
import {
  type Handler,
  type HandlerContext,
  type Reply,
  type Requester,
  SUCCESS,
} from './handler.ts'

/** 103 REGISTER_BROKER */
export const registerBroker: Handler = (request, context, requester) => {
  const registration = readRegistration(request)
  const { brokerName, origin } = registration
  if (origin === undefined) return enter(registration, context, requester)
  supersede(brokerName, request.ext.supersedes, context)
  const succession = context.superseded.find(origin.groupId)
  if (succession !== undefined) {
    const remark = `the group id ${origin.groupId} of ${brokerName} is superseded`
    const ext = { superseded: JSON.stringify([succession]) }
    return { code: ResponseCode.NO_PERMISSION, remark, ext }
  }
  const reply = enter(registration, context, requester)
  if (!context.routes.directory.isSplit(brokerName)) return reply
  return { ...reply, ext: { ...reply.ext, splitBrain: 'true' } }
}

/** Saves the claims, and removes the superseded replicas from the routes. */
function supersede(brokerName: string, claims: string | undefined, context: HandlerContext): void {
  const { routes, superseded, knownBrokers } = context
  for (const claim of parseSuccessions(claims)) {
    superseded.add(brokerName, claim)
    const removed = routes.directory.removeIf(
      ({ origin }) => origin.groupId === claim.groupId && !origin.fenced,
    )
    for (const replica of removed) {
      routes.unregister(replica)
      if (!routes.brokers.has(replica.brokerName)) knownBrokers.gone(replica.brokerName)
      // The replica then registers again at once, and learns of its successor.
      context.disconnect(replica.connectionId, 'its broker group is superseded')
    }
  }
}

function enter(registration: Registration, context: HandlerContext, requester: Requester): Reply {
  const { brokerName, brokerAddr, brokerId, refusedTopics } = registration
  if (refusedTopics > 0) {
    const fields = { brokerName, brokerAddr, refusedTopics }
    context.log(
      'ignored topics with an invalid name or queue count',
      'namesrv.topics_ignored',
      fields,
    )
  }
  const known = context.routes.brokers.get(brokerName)?.addresses.get(brokerId)
  const outcome = context.routes.register(registration, requester.connectionId)
  if (outcome.kind === 'outdated') {
    const fields = { brokerName, brokerAddr, brokerId, holder: known }
    context.log(
      'ignored a registration: another broker holds this id with a newer term',
      'namesrv.registration_outdated',
      fields,
    )
    return registeredReply({}, undefined, registration.replica !== undefined)
  }
  if (outcome.kind === 'incremental-first') {
    return { code: ResponseCode.SYSTEM_ERROR, remark: 'register broker failed' }
  }
  if (known !== brokerAddr) {
    context.log('broker registered', 'namesrv.broker_registered', {
      brokerName,
      brokerAddr,
      brokerId,
      before: known,
    })
  }
  context.knownBrokers.registered(registration)
  const reply = registeredReply(
    outcome,
    orderTopicTable(context),
    registration.replica !== undefined,
  )
  const ext = { ...reply.ext }
  const broker = context.routes.brokers.get(brokerName)
  if (registration.replica?.groupAddress && broker && !context.routes.groupAddressOf(broker)) {
    ext.groupAddressUnused = 'true'
  }
  return { ...reply, ext }
}

function orderTopicTable({ kv, settings }: Parameters<Handler>[1]): Buffer | undefined {
  if (!settings.current.returnOrderTopicConfigToBroker) return undefined
  const topics = kv.list(ORDER_TOPIC_NAMESPACE)
  return topics === undefined ? undefined : jsonBody({ table: Object.fromEntries(topics) })
}

function registeredReply(
  master: { masterAddr?: string; haServerAddr?: string },
  body: Buffer | undefined,
  isReplica: boolean,
): Reply {
  const ext: Record<string, string> = isReplica ? { replicaRouting: 'true' } : {}
  if (master.masterAddr !== undefined) ext.masterAddr = master.masterAddr
  if (master.haServerAddr !== undefined) ext.haServerAddr = master.haServerAddr
  return { code: ResponseCode.SUCCESS, ext, ...(body === undefined ? {} : { body }) }
}

/** 104 UNREGISTER_BROKER */
export const unregisterBroker: Handler = (request, context) => {
  const brokerName = requireName(request.ext, 'brokerName')
  const brokerAddr = requireAddress(request.ext, 'brokerAddr')
  context.routes.unregister({ brokerName, brokerAddr })
  if (!context.routes.brokers.has(brokerName)) context.knownBrokers.gone(brokerName)
  context.log('broker unregistered', 'namesrv.broker_unregistered', { brokerName, brokerAddr })
  return SUCCESS
}

/** 205 WIPE_WRITE_PERM_OF_BROKER */
export const wipeWritePermission: Handler = (request, context) => {
  const brokerName = requireName(request.ext, 'brokerName')
  const wipeTopicCount = context.routes.changeWritePermission(brokerName, false)
  return { code: ResponseCode.SUCCESS, ext: { wipeTopicCount: String(wipeTopicCount) } }
}

/** 327 ADD_WRITE_PERM_OF_BROKER */
export const addWritePermission: Handler = (request, context) => {
  const brokerName = requireName(request.ext, 'brokerName')
  const addTopicCount = context.routes.changeWritePermission(brokerName, true)
  return { code: ResponseCode.SUCCESS, ext: { addTopicCount: String(addTopicCount) } }
}

/** 322 QUERY_DATA_VERSION: whether a broker has to register its topics again. */
export const queryDataVersion: Handler = (request, context) => {
  const brokerName = requireName(request.ext, 'brokerName')
  const brokerAddr = requireAddress(request.ext, 'brokerAddr')
  const asked = readDataVersion(parseJsonBody(request.body))
  const known = context.routes.dataVersionOf(brokerName, brokerAddr)
  const changed = known === undefined || !sameDataVersion(known, asked)
  if (!changed) context.routes.refresh(brokerName, brokerAddr)
  return {
    code: ResponseCode.SUCCESS,
    ext: { changed: String(changed) },
    ...(known === undefined ? {} : { body: jsonBody(known) }),
  }
}

/** 901 GET_BROKER_MEMBER_GROUP */
export const brokerMembers: Handler = (request, context) => {
  const cluster = requireName(request.ext, 'clusterName')
  const brokerName = requireName(request.ext, 'brokerName')
  const group = brokerMemberGroup(context.routes, cluster, brokerName)
  return { code: ResponseCode.SUCCESS, body: jsonBody(group) }
}

/** 904 BROKER_HEARTBEAT. A fenced replica sends it instead of a registration. */
export const brokerHeartbeat: Handler = (request, context, { connectionId }) => {
  const brokerName = requireName(request.ext, 'brokerName')
  const brokerAddr = requireAddress(request.ext, 'brokerAddr')
  if (request.ext.superseded === undefined) {
    context.routes.refresh(brokerName, brokerAddr)
    return SUCCESS
  }
  const origin = { ...readOrigin(request.ext), fenced: true } as const
  supersede(brokerName, request.ext.superseded, context)
  const expiresMs = context.clock.monotonicMs() + BROKER_TIMEOUT_MS
  context.routes.directory.put({ brokerName, brokerAddr, connectionId, expiresMs, origin })
  context.knownBrokers.fenced(brokerName, brokerAddr)
  return SUCCESS
}
