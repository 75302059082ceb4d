/** Findings about consumer groups: no consumers, lag, limits, and dead letters. */

import { shellWord, visible } from '@ringledger/base'
import type { ConsumerLimit } from '@ringledger/protocol'
import { dlqTopicOf, isSystemGroup } from '@ringledger/protocol'
import { answerOf } from '../../client/fact.ts'
import { amount, durationText } from '../../client/text.ts'
import { variantText } from '../../queries/consumer-groups.ts'
import type { ClusterFacts, ConsumerGroupFacts, Finding } from '../facts/facts.ts'
import { latestOf } from '../facts/group-state.ts'
import { clusterOf, settingCommand, startOrDeleteAdvice } from '../facts/remedy-commands.ts'
import { reportsOf } from '../facts/unchecked.ts'
import { remedyFor } from './limit-findings.ts'
import { groupsWithRejections } from './rejected-clients.ts'

/** Long enough for consumers to restart. */
const IDLE_MS = 5 * 60_000
/** The same threshold as in the Prometheus alert rules. */
const BEHIND_MS = 10 * 60_000
/** The backlog threshold, which also applies if the age of the oldest message is unknown. */
const MANY_WAITING = 10_000
/** Consumer groups with dead letters that get a finding of their own. */
const MAX_NAMED = 200
const SEND_AGAIN =
  'The consumer group is ordered, so let the producer send again what is still needed. Then discard the dead letters'

export function findIdleConsumerGroups(cluster: ClusterFacts): Finding[] {
  const rejected = groupsWithRejections(cluster)
  // Their finding names the baseline.
  const lanes = (cluster.accounts ?? [])
    .filter(({ stranded }) => stranded.some(({ reason }) => reason === 'LANE_NOT_HANDED_BACK'))
    .map(({ group }) => group)
  return cluster.groups
    .filter(({ group, isSqsQueue }) => !isSqsQueue && !lanes.includes(group))
    .filter(
      ({ group, members }) =>
        answerOf(members) === 0 && !isSystemGroup(group) && !rejected.has(group),
    )
    .filter(({ waiting, waitingLater, oldestMs }) => {
      if (oldestMs !== undefined) return oldestMs >= IDLE_MS || waitingLater >= MANY_WAITING
      return waitingLater > waiting || waitingLater >= MANY_WAITING
    })
    .map((facts) => ({
      kind: 'nobodyConsumes',
      problem: `${facts.group} has no consumer: ${backlog(facts)}`,
      advice: startOrDeleteAdvice(cluster, facts.broker, facts.group),
      group: facts.group,
    }))
}

export function findMixedSubscriptions({ mixed }: ClusterFacts): Finding[] {
  return Array.from(mixed ?? [], ([group, variants]) => {
    const topics = Array.from(
      Map.groupBy(variants, ({ topic }) => topic),
      ([topic, list]) => `${visible(topic)}: ${list.map(variantText).join(', ')}`,
    )
    const effect = variants.some(({ waitingQueues }) => waitingQueues)
      ? 'so queues wait at messages that only other consumers want'
      : 'which can stall its queues'
    return {
      kind: 'mixedSubscriptions',
      problem: `${group} has consumers with different subscriptions, ${effect}. ${topics.join('; ')}`,
      advice:
        'unless a deployment is in progress, give each application its own consumer group, or all consumers the same subscriptions',
      group,
    }
  })
}

/** One finding per consumer group, although every replica with its heartbeats reports it. */
export function findSameClientIds({ nodes }: ClusterFacts): Finding[] {
  const findings = new Map<string, Finding>()
  for (const [, shared] of reportsOf(nodes, 'sameClientIds')) {
    for (const { group, clientId, consumers, addresses } of shared) {
      const where = addresses.join(', ')
      findings.set(group, {
        kind: 'sameClientId',
        problem: visible(
          `${group} has ${consumers} consumers with the client id ${clientId} (${where}): each of them consumes the same messages`,
        ),
        advice: 'give each consumer its own instanceName',
        group,
      })
    }
  }
  return [...findings.values()]
}

/** One finding per consumer group, because its remedy changes all broker groups. */
export function findIdleConsumers(facts: ClusterFacts): Finding[] {
  const findings = new Map<string, Finding>()
  for (const node of facts.nodes) {
    const reading = latestOf(node)?.read('idleConsumers')
    for (const idle of reading?.state === 'reported' ? reading.value : []) {
      const { group, clientId, busyClientId, heldCount, heldMs } = idle
      const command = `mqadmin updateSubGroup -c ${shellWord(clusterOf(facts, node.broker))} -g ${shellWord(group)} --attributes +prefetch.limit=20`
      findings.set(group, {
        kind: 'consumerIdle',
        problem: visible(
          `${group}: the consumer ${clientId} has no message from ${node.broker}, while ${busyClientId} has held ${heldCount} for over ${durationText(heldMs / 1_000)}`,
        ),
        advice: `limit each consumer to the number of its threads, so that later jobs go to one that is free. For the clients' default of 20 threads: ${command}`,
        group,
      })
    }
  }
  return [...findings.values()]
}

export function findPopLimits({ nodes }: ClusterFacts): Finding[] {
  return reportsOf(nodes, 'popLimitedGroups').flatMap(([{ broker }, groups]) =>
    groups.map((group) => ({
      kind: 'popLimit',
      problem: `${group} has too many unacknowledged messages at ${broker}: its pops are rejected`,
      advice: `check why its consumers do not acknowledge. If they need so many, raise the limit: ${settingCommand(broker, 'maxOpenPops', '<count>')}`,
      group,
    })),
  )
}

/** By the names that brokers report in `limitedGroups`. */
const EFFECTS: Readonly<Record<ConsumerLimit, string>> = {
  consumers: 'its heartbeats are rejected',
  liteSubscriptions: 'its subscriptions to lite topics are rejected',
  lightQueues: 'its subscriptions to new lite topics are rejected',
}

export function findConsumerLimits(facts: ClusterFacts): Finding[] {
  return reportsOf(facts.nodes, 'limitedGroups').flatMap(([{ broker }, hits]) =>
    hits.map(([group, limit]) => {
      const advice = remedyFor(facts, broker, limit)
      const problem = `${group} has reached a limit at ${broker}: ${EFFECTS[limit]}`
      return { kind: 'consumerLimit', problem, advice, group }
    }),
  )
}

export function findLaggingConsumerGroups({ groups }: ClusterFacts): Finding[] {
  return groups
    .filter(({ group, members, isSqsQueue, oldestMs = 0 }) => {
      return (
        (isSqsQueue || answerOf(members) !== 0) && oldestMs >= BEHIND_MS && !isSystemGroup(group)
      )
    })
    .map((facts) => ({
      kind: 'groupBehind',
      problem: `${facts.group} is lagging${consumersText(facts)}: ${backlog(facts)}`,
      advice: `${facts.isSqsQueue ? 'start or add workers for this SQS queue. Follow its backlog' : 'restart a consumer that hangs, or add consumers. Find the stalled queue'} with: mqadmin consumerProgress -g ${shellWord(facts.group)}`,
      group: facts.group,
    }))
}

function consumersText({ members, isSqsQueue }: ConsumerGroupFacts): string {
  // The connections of an SQS queue are those of gateways.
  return members.kind === 'answered' && !isSqsQueue
    ? ` with ${amount(members.value, 'consumer', 'consumers')}`
    : ''
}

function backlog({ broker, waiting, waitingLater, oldestMs }: ConsumerGroupFacts): string {
  const count = amount(waitingLater, 'message', 'messages')
  const age = oldestMs === undefined ? '' : `, the oldest ${durationText(oldestMs / 1_000)} old`
  const grows = waitingLater > waiting ? ', and growing' : ''
  return `a backlog of ${count} on ${broker}${age}${grows}`
}

export function findDeadLetters({ deadLetters }: ClusterFacts): Finding[] {
  const findings = deadLetters
    .slice(0, MAX_NAMED)
    .map<Finding>(({ group, messages, isOrdered }) => ({
      kind: 'deadLetters',
      problem: `${group} has ${amount(messages, 'dead letter', 'dead letters')}`,
      advice: `list ${messages === 1 ? 'it' : 'them'} with: mqadmin deadLetterList -g ${shellWord(group)}, and correct the cause. ${isOrdered ? SEND_AGAIN : `To deliver again, after later messages: mqadmin resendDeadLetters -g ${shellWord(group)} --yes. To give up`}: mqadmin discardDeadLetters -g ${shellWord(group)} --yes`,
      topic: dlqTopicOf(group),
      group,
    }))
  if (deadLetters.length <= MAX_NAMED) return findings
  const others = amount(deadLetters.length - MAX_NAMED, 'consumer group', 'consumer groups')
  const advice = 'list them with: mqadmin groupSummary --sort deadLetters'
  return [...findings, { kind: 'deadLetters', problem: `dead letters of ${others} more`, advice }]
}
