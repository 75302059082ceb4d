/**
 * Permissions for resources that a request reaches without naming them in its header: through a
 * message property, a stored message or another client's id. Invariant: the code which resolves
 * such a resource checks it, before it changes or reveals anything.
 */
import type { Need } from '@ringledger/acl'
import { groupOfRetryOrDlqTopic, isRetryTopic } from '@ringledger/protocol'
import type { Action, DerivedGroups } from '@ringledger/store/state'
import { holdsOthers, UNKNOWN_ORIGIN } from './holding-topics.ts'
import type { BrokerRequest, Caller, Ticket } from './request.ts'

/** What stays valid of a request after its handler has returned. */
export type RequestOrigin = Pick<BrokerRequest, 'code' | 'ticket' | 'caller'>

export interface Authorizer {
  /**
   * Checks a further permission for an admitted request.
   * @throws RequestError
   */
  demand(request: RequestOrigin, need: Need): void
}

/** @throws RequestError when the request's user lacks the permission */
export function authorize(
  request: RequestOrigin,
  need: Need,
  { access }: { readonly access: { readonly gate: Authorizer } | undefined },
): void {
  access?.gate.demand(request, need)
}

interface RevocableAccess {
  readonly gate: Authorizer
  readonly grants: { readonly withdrawnAtMs: number }
}

/**
 * Authorizes a pull or a pop again if permissions may have changed while it waited. Call it before
 * each search for messages. A tool's read has no `group`. @throws RequestError
 */
export function reauthorizeConsumer(
  ticket: Ticket,
  caller: Caller | undefined,
  group: string | undefined,
  topic: string,
  { access }: { readonly access: RevocableAccess | undefined },
): void {
  if (access === undefined) return
  if (ticket.receivedMs !== undefined && ticket.receivedMs > access.grants.withdrawnAtMs) return
  const origin = { code: ticket.code, ticket, caller }
  if (group !== undefined) access.gate.demand(origin, consumerGroupNeed(group, ['Sub']))
  access.gate.demand(origin, topicNeed(topic, ['Sub']))
}

/**
 * A derived consumer group is authorized as its parent. A permission for the name of a lane would
 * otherwise let its user divert the baseline's messages, and inject retries.
 */
export function inheritedNeed(need: Need, derived: Pick<DerivedGroups, 'parentOf'>): Need {
  const name = need.type === 'Group' ? derived.parentOf(need.name) : undefined
  return name === undefined ? need : { ...need, name }
}

/** Marks the need of a read that returns nothing of a message. */
export function metadataNeed(need: Need): Need {
  return { ...need, isMetadata: true }
}

/** A retry topic is authorized as its consumer group. */
export function topicNeed(topic: string, actions: readonly Action[]): Need {
  return isRetryTopic(topic)
    ? consumerGroupNeed(topic, actions)
    : { type: 'Topic', name: topic, actions }
}

/** For a message of `topic` that is read in a system, retry or dead-letter topic. */
export function originNeed(topic: string, actions: readonly Action[]): Need {
  return { type: 'Topic', name: topic, actions, isOrigin: true }
}

/** For a way of reading that does not check the origin of each message. */
export function uncheckedReadNeeds(topic: string, actions: readonly Action[]): Need[] {
  return holdsOthers(topic) ? [originNeed(UNKNOWN_ORIGIN, actions)] : []
}

export function consumerGroupNeed(group: string, actions: readonly Action[]): Need {
  const name = isRetryTopic(group) ? (groupOfRetryOrDlqTopic(group) ?? group) : group
  return { type: 'Group', name, actions }
}
