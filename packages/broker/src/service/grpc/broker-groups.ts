/**
 * Finds the broker groups of a topic, and the owner of a key, receipt handle or transaction.
 * Invariant: all replicas of a cluster sort the broker groups by name, so that a key maps to the
 * same queue wherever a message enters.
 */
import { shellWord } from '@ringledger/base'
import { GrpcCode, GrpcError } from '@ringledger/grpc'
import type { KeyRoute } from '@ringledger/hot-path'
import { consistentHash, isWriteable, TopicPerm } from '@ringledger/protocol'
import type { TopicConfig } from '@ringledger/store/state'
import { ownAddress } from '../../shared/addresses/own-host.ts'
import type { BrokerRoute, TopicRoute } from '../../shared/cluster-questions.ts'
import type { Needs } from './context.ts'
import type { GrpcCall } from './grpc-call.ts'

export interface BrokerGroup extends BrokerRoute {
  readonly name: string
  readonly isOwn: boolean
}

/** The last result of `groupsIn` for a topic. Neither a configuration nor a route is ever changed. */
const lastGroups = new WeakMap<TopicConfig, { route: TopicRoute; groups: readonly BrokerGroup[] }>()

/** Calls `proceed` immediately or after a route lookup. An exception becomes the response. */
export function withBrokerGroups(
  call: GrpcCall,
  topic: string,
  proceed: (groups: readonly BrokerGroup[]) => void,
): void {
  const { context } = call
  const onRoute = (route: TopicRoute | undefined): void => {
    call.attempt(() => proceed(groupsIn(route, topic, context)))
  }
  if (context.settings.nameServers.length === 0) onRoute(undefined)
  else context.clusterRoutes.findQuickly(topic, onRoute)
}

/**
 * Like `withBrokerGroups`, for mapping a key. It includes the broker groups that are down, without
 * replicas, and fails the call if the list may be incomplete: a shorter one would move keys.
 */
export function withAllBrokerGroups(
  call: GrpcCall,
  topic: string,
  proceed: (groups: readonly BrokerGroup[]) => void,
): void {
  const { context, request } = call
  const onRoute = (route: TopicRoute | undefined): void => {
    call.attempt(() => proceed(groupsIn(withAbsent(route, topic, context), topic, context)))
  }
  if (context.settings.nameServers.length === 0) withBrokerGroups(call, topic, proceed)
  else context.clusterRoutes.findForKey(topic, onRoute, request.isForwarded)
}

function withAbsent(
  route: TopicRoute | undefined,
  topic: string,
  { clusterRoutes, settings, topics }: Needs<'clusterRoutes' | 'settings' | 'topics'>,
): TopicRoute {
  if (route === undefined) {
    const reason = `no name server has given the route of ${topic}, so the queue of the key is unknown`
    throw new GrpcError(GrpcCode.HA_NOT_AVAILABLE, reason)
  }
  const absent = clusterRoutes.absentFrom(topic)
  if (absent.size === 0) return route
  const all = new Map(route)
  for (const [name, writeQueueNums] of absent) {
    // A replica that has just started may not know its own broker group's topics yet.
    if (name === settings.brokerName && topics.get(topic) !== undefined) continue
    if (writeQueueNums === undefined) throw brokerGroupDown(name, `may have queues of ${topic}`)
    all.set(name, { readQueueNums: 0, writeQueueNums, perm: TopicPerm.WRITE, members: [] })
  }
  return all
}

export function brokerGroupDown(name: string, role: string): GrpcError {
  return new GrpcError(
    GrpcCode.HA_NOT_AVAILABLE,
    `the broker group ${name} is down and ${role}. If it was removed permanently, run: ` +
      `mqadmin forgetBroker -b ${shellWord(name)}`,
  )
}

function groupsIn(
  route: TopicRoute | undefined,
  topic: string,
  { settings, topics }: Needs<'settings' | 'topics'>,
): readonly BrokerGroup[] {
  const config = topics.get(topic)
  const last = config && lastGroups.get(config)
  if (last !== undefined && last.route === route) return last.groups
  const { brokerName } = settings
  const routes = new Map(route)
  if (config !== undefined) {
    // The local configuration is newer, but `wipeWritePerm` changes only the name servers.
    const { members = [ownAddress(settings)], perm = config.perm } = routes.get(brokerName) ?? {}
    const { readQueueNums, writeQueueNums, attributes } = config
    const messageType = attributes['message.type'] ?? ''
    const own = { readQueueNums, writeQueueNums, members, messageType }
    // Other name servers do not mark the group address, and may not list a new topic yet.
    const isRouted = !routes.has(brokerName) || members[0] === settings.groupAddress
    const groupAddress = isRouted ? settings.groupAddress : routes.get(brokerName)?.groupAddress
    routes.set(brokerName, {
      ...own,
      ...(groupAddress && { groupAddress }),
      perm: perm & config.perm,
    })
  }
  const groups = [...routes]
    .map(([name, one]) => ({ ...one, name, isOwn: name === brokerName }))
    .sort((left, right) => (left.name < right.name ? -1 : 1))
  if (config !== undefined && route !== undefined) lastGroups.set(config, { route, groups })
  return groups
}

/**
 * Forwards a call that names another broker group. `unknown`: the status if that broker group does
 * not have the topic. Returns false if the call is for this broker group.
 */
export function forwardToOwner(
  call: GrpcCall,
  topic: string,
  brokerName: string,
  unknown: GrpcCode,
): boolean {
  if (brokerName === call.context.settings.brokerName) return false
  withBrokerGroups(call, topic, (groups) => {
    const owner = groups.find(({ name }) => name === brokerName)
    if (owner === undefined || !call.mayForward) throw noRoute(call, topic, brokerName, unknown)
    call.forward({ groups: [owner.members] })
  })
  return true
}

/** A broker group that restarts has no route for a while, so its clients must be able to retry. */
export function noRoute(
  { context }: GrpcCall,
  topic: string,
  brokerName: string,
  unknown: GrpcCode,
): GrpcError {
  const { clusterRoutes, settings } = context
  const mayReturn = settings.nameServers.length > 0 && clusterRoutes.mayLack(topic, brokerName)
  const code = mayReturn ? GrpcCode.HA_NOT_AVAILABLE : unknown
  return new GrpcError(code, `found no route to the broker group ${brokerName} for ${topic}`)
}

export function acceptsSends({ perm, writeQueueNums }: BrokerRoute): boolean {
  return isWriteable(perm) && writeQueueNums > 0
}

/** Among the queues of all `groups`, the one that RocketMQ's proxy chooses. */
export function queueOfKey(
  key: string,
  groups: readonly BrokerGroup[],
): { readonly group: BrokerGroup; readonly queueId: number } | undefined {
  let queueId = consistentHash(key, queueCountOf(groups))
  for (const group of groups) {
    if (queueId < group.writeQueueNums) return { group, queueId }
    queueId -= group.writeQueueNums
  }
  return undefined
}

/** What the fast path needs to choose the same queue. Undefined: this broker group has none. */
export function keyRouteOf(groups: readonly BrokerGroup[]): KeyRoute | undefined {
  const own = groups.findIndex(({ isOwn }) => isOwn)
  if (own < 0) return undefined
  return { queueCount: queueCountOf(groups), firstQueue: queueCountOf(groups.slice(0, own)) }
}

function queueCountOf(groups: readonly BrokerGroup[]): number {
  return groups.reduce((sum, { writeQueueNums }) => sum + writeQueueNums, 0)
}
