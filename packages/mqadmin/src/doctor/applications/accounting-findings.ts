/**
 * Findings about messages that a consumer group cannot receive, or loses to retention. Invariant:
 * each has a remedy that ends it, so the totals of the past are only a hint.
 */

import { shellWord } from '@ringledger/base'
import { isExpiringSoon, unconsumedIn } from '@ringledger/protocol'
import { amount, durationText } from '../../client/text.ts'
import { countText, messagesText, timeLeftText } from '../../queries/accounting.ts'
import type { Account } from '../../queries/consumer-groups.ts'
import type { ClusterFacts, Finding } from '../facts/facts.ts'
import { configOf } from '../facts/group-state.ts'
import { attributeCommand, settingCommand, startOrDeleteAdvice } from '../facts/remedy-commands.ts'
import { groupsWithRejections } from './rejected-clients.ts'

const MAX_HINTED = 5
const HOUR_MS = 3_600_000

export function findStrandedMessages({ accounts = [] }: ClusterFacts): Finding[] {
  return accounts.flatMap(({ group, topic, broker, stranded, isUpperBound }) =>
    stranded.map(({ messages, cause, remedy }) => ({
      kind: 'messagesStranded',
      problem: `${group} cannot receive ${messagesText(messages, isUpperBound)} of ${topic} on ${broker}: ${cause}`,
      advice: `to deliver them: ${remedy}`,
      topic,
      group,
    })),
  )
}

export function findExpiredMessages(facts: ClusterFacts): Finding[] {
  const rejected = groupsWithRejections(facts)
  return (facts.accounts ?? [])
    .filter(({ newlyExpired }) => newlyExpired > 0)
    .map(({ group, topic, broker, newlyExpired, isUpperBound, consumers }) => ({
      kind: 'messagesExpired',
      problem: `${messagesText(newlyExpired, isUpperBound)} of ${topic} on ${broker} expired before ${group} consumed them`,
      advice: rejected.has(group)
        ? 'give its rejected consumers access'
        : consumers === 0
          ? startOrDeleteAdvice(facts, broker, group)
          : `its consumers are connected, but do not read ${topic} in time: restart those that hang, or add consumers`,
      topic,
      group,
    }))
}

export function findExpiringMessages(facts: ClusterFacts): Finding[] {
  return (facts.accounts ?? [])
    .filter(({ expiry }) => isExpiringSoon(expiry))
    .map((account) => {
      const { group, topic, broker, expiry } = account
      return {
        kind: 'messagesExpireSoon',
        problem: `the oldest message of ${topic} on ${broker} that ${group} has not consumed expires ${timeLeftText(expiry?.leftMs ?? 0)}`,
        advice: `let the consumer group catch up, or ${retentionAdvice(facts, account)}`,
        topic,
        group,
      }
    })
}

/** A topic's own period cannot be raised above the log's, and that of its history is longer. */
function retentionAdvice(facts: ClusterFacts, { broker, topic, expiry }: Account): string {
  const leader = facts.nodes.find((node) => node.broker === broker && node.id === 0)
  const periodMs = expiry?.retentionMs ?? 0
  const beyondLogMs = periodMs - Number(configOf(leader)?.fileReservedTime) * HOUR_MS
  if (expiry?.isOfTopic && beyondLogMs >= 0) {
    return `remove the topic's own retention period: ${attributeCommand(facts, broker, topic, '-retention.time')}`
  }
  const raise = `raise the retention period from ${durationText(periodMs / 1_000)}`
  if (expiry?.isOfQueue) return `${raise}: it is the SQS queue's MessageRetentionPeriod`
  if (!beyondLogMs) return `${raise}: ${settingCommand(broker, 'fileReservedTime', '<hours>')}`
  const attribute = beyondLogMs < 0 ? 'retention.time' : 'tiered.retention.time'
  return `${raise}: ${attributeCommand(facts, broker, topic, `+${attribute}=<hours>h`)}`
}

/** Only a hint: a crashed consumer looks like an application that no longer needs the topic. */
export function unsubscribedHint({ unsubscribed = [] }: ClusterFacts): string {
  const pairs = [...Map.groupBy(unsubscribed, ({ group, topic }) => `${group} in ${topic}`)]
  if (pairs.length === 0) return ''
  const parts = pairs.slice(0, MAX_HINTED).map(([pair, accounts]) => {
    const count = accounts.reduce((sum, one) => sum + unconsumedIn(one), 0)
    const isUpperBound = accounts.some((one) => one.isUpperBound)
    return `${pair} (${countText(count, isUpperBound)})`
  })
  if (pairs.length > MAX_HINTED) parts.push('and others')
  const command = `mqadmin consumerProgress -g ${shellWord(unsubscribed[0]?.group ?? '')}`
  const deletion = `mqadmin deleteGroupOffset -g ${shellWord(unsubscribed[0]?.group ?? '')} -t ${shellWord(unsubscribed[0]?.topic ?? '')} --yes`
  return `hint: no running consumer subscribes to the unconsumed messages of ${parts.join(', ')}\n  start the missing consumers, unless the topic is no longer needed. For details: ${command}\n  to give up a topic and its unconsumed messages: ${deletion}\n`
}

/**
 * The losses that no other finding shows any more, because the consumer group has passed them.
 * Nothing ends these findings, so `doctor` lists them only on request.
 */
export function findPastLosses(facts: ClusterFacts): Finding[] {
  const isCurrent = (group: string, broker: string): boolean =>
    (facts.accounts ?? []).some(
      (one) => one.group === group && one.broker === broker && one.newlyExpired > 0,
    )
  return (facts.missed ?? [])
    .filter(({ group, broker, expired }) => expired > 0 && !isCurrent(group, broker))
    .map(({ group, broker, expired, isUpperBound }) => ({
      kind: 'messagesExpired',
      cause: 'past',
      problem: `${messagesText(expired, isUpperBound)} on ${broker} expired before ${group} consumed them`,
      advice: `for the numbers by topic: mqadmin consumerProgress -g ${shellWord(group)}`,
      group,
    }))
}

/** Empty if no consumer group has missed a message. */
export function missedHint({ missed = [] }: ClusterFacts): string {
  const [worst] = missed
  if (worst === undefined) return ''
  const parts = missed
    .slice(0, MAX_HINTED)
    .map(({ group, broker, expired, skipped, isUpperBound }) => {
      return `${group} on ${broker} (${countText(expired, isUpperBound)} expired, ${countText(skipped, isUpperBound)} skipped)`
    })
  const more =
    missed.length > MAX_HINTED
      ? ` and ${amount(missed.length - MAX_HINTED, 'other', 'others')}`
      : ''
  return `hint: messages were never consumed by ${parts.join(', ')}${more}\n  for the numbers by topic: mqadmin consumerProgress -g ${shellWord(worst.group)}\n`
}
