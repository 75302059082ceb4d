/**
 * Transactions without an outcome: no consumer group has their messages as lag, so no other check
 * sees them.
 */

import { shellWord } from '@ringledger/base'
import { answerOf } from '../../client/fact.ts'
import { durationText, numberText } from '../../client/text.ts'
import { pendingAt } from '../../queries/pending-messages.ts'
import type {
  AbandonedFacts,
  ClusterFacts,
  Finding,
  NodeFacts,
  WithoutProducerFacts,
} from '../facts/facts.ts'
import { latestOf } from '../facts/group-state.ts'
import type { Inquiry } from '../facts/inquiry.ts'
import { reportsOf } from '../facts/unchecked.ts'

export async function transactionFacts(
  inquiry: Inquiry,
  leaders: readonly NodeFacts[],
): Promise<Pick<ClusterFacts, 'abandoned' | 'withoutProducer'>> {
  const abandoned: AbandonedFacts[] = []
  const withoutProducer: WithoutProducerFacts[] = []
  for (const [node, stored] of reportsOf(leaders, 'storedAbandonedTransactions')) {
    const { broker, address } = node
    if (stored + (latestOf(node)?.or('openTransactions', 0) ?? 0) === 0) continue
    const report = answerOf(await inquiry.ask('abandoned transactions', address, pendingAt))
    if (report === undefined) continue
    for (const { topic, kind, messages } of report.counts) {
      if (kind === 'abandoned')
        abandoned.push({ broker, address, topic, messages, isExact: report.isComplete })
    }
    for (const open of report.unchecked ?? []) withoutProducer.push({ ...open, broker, address })
  }
  return { abandoned, withoutProducer }
}

export function findTransactionsWithoutProducer({ withoutProducer = [] }: ClusterFacts): Finding[] {
  return withoutProducer.map(
    ({ broker, address, topic, producerGroup, messages, oldestAgeMs }) => ({
      kind: 'transactionsWithoutProducer',
      topic,
      problem:
        `${broker} has ${numberText(messages)} open ${messages === 1 ? 'transaction' : 'transactions'} of ${topic}, ` +
        `up to ${durationText(oldestAgeMs / 1_000)} old, and no producer of ${producerGroup} is connected to its leader to report the outcome`,
      advice:
        `start a producer of ${producerGroup}. If it is retired, run ` +
        `mqadmin abandonedTransactions -b ${shellWord(address)} --abandon ${shellWord(producerGroup)}`,
    }),
  )
}

export function findAbandonedTransactions({ abandoned = [] }: ClusterFacts): Finding[] {
  return abandoned.map(({ broker, address, topic, messages, isExact }) => {
    const command = `mqadmin abandonedTransactions -b ${shellWord(address)}`
    const count = `${isExact ? '' : 'at least '}${numberText(messages)}`
    return {
      kind: 'transactionsAbandoned',
      topic,
      problem:
        `${broker} has abandoned ${count} ${messages === 1 ? 'transaction' : 'transactions'} of ${topic}: ` +
        'no producer reported an outcome, so nothing was delivered',
      advice:
        `start the producer, and then run ${command} -t ${shellWord(topic)} --resume. ` +
        `To give up those of all topics instead: ${command} --discard --yes`,
    }
  })
}
