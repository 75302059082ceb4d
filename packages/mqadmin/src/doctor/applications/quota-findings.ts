/** A quota that slows an application down works as intended. One that rejects its sends is a finding. */
import { shellWord } from '@ringledger/base'
import { numberText, sizeText } from '../../client/text.ts'
import { type BrokerUsage, KIND_NAMES } from '../../queries/quota-usage.ts'
import type { ClusterFacts, Finding } from '../facts/facts.ts'
import { attributeCommand, clusterOf } from '../facts/remedy-commands.ts'

const MAX_SHOWN = 10

export function findRejectedSends(facts: ClusterFacts): Finding[] {
  return (facts.throttled ?? [])
    .filter(({ throttling }) => throttling !== 'delayed')
    .slice(0, MAX_SHOWN)
    .map((usage) => ({
      kind: 'quota',
      problem: `${usageText(usage)}: ${usage.throttling === 'dropped' ? 'one-way sends are being dropped' : 'sends are being rejected'}`,
      advice: `slow its producers down, or raise the quota: ${raiseCommand(facts, usage)}. For all limits and their usage: mqadmin quotas`,
      ...(usage.kind === 'topic' && { topic: usage.name }),
    }))
}

/** Only topics and users have quotas on sends. */
function raiseCommand(facts: ClusterFacts, usage: BrokerUsage): string {
  const { broker, kind, name, messageLimit, byteLimit } = usage
  // The quota may have been removed since the last rejection.
  const changeWords = [
    messageLimit === undefined && byteLimit !== undefined ? [] : '+quota.send.messages=<messages>',
    byteLimit === undefined ? [] : '+quota.send.bytes=<bytes>',
  ]
    .flat()
    .join()
  if (kind === 'topic') return attributeCommand(facts, broker, name, changeWords)
  return `mqadmin updateQuota -c ${shellWord(clusterOf(facts, broker))} -u ${shellWord(name)} -a ${changeWords}`
}

export function quotaHint({ throttled = [] }: ClusterFacts): string {
  return throttled
    .filter(({ throttling }) => throttling === 'delayed')
    .slice(0, MAX_SHOWN)
    .map((usage) => `note: ${usageText(usage)}, and is slowed down\n`)
    .join('')
}

function usageText(usage: BrokerUsage): string {
  const { broker, kind, name, direction, messageLimit, byteLimit } = usage
  const limits = [
    messageLimit === undefined
      ? []
      : `${numberText(usage.messageRate)} of ${numberText(messageLimit)} messages/s`,
    byteLimit === undefined ? [] : `${sizeText(usage.byteRate)} of ${sizeText(byteLimit)}/s`,
  ].flat()
  const used = limits.length === 0 ? '' : ` (${limits.join(', ')})`
  return `${broker}: the ${KIND_NAMES[kind]} ${name} has reached its ${direction} quota${used}`
}
