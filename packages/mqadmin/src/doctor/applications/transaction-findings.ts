/** Abandoned transactions: no consumer group has their messages as lag, so no other check sees them. */

import { shellWord } from '@ringledger/base'
import { answerOf } from '../../client/fact.ts'
import { numberText } from '../../client/text.ts'
import { pendingAt } from '../../queries/pending-messages.ts'
import type { AbandonedFacts, ClusterFacts, Finding, NodeFacts } from '../facts/facts.ts'
import type { Inquiry } from '../facts/inquiry.ts'
import { reportsOf } from '../facts/unchecked.ts'

export async function abandonedFacts(
  inquiry: Inquiry,
  leaders: readonly NodeFacts[],
): Promise<AbandonedFacts[]> {
  const found: AbandonedFacts[] = []
  for (const [{ broker, address }, stored] of reportsOf(leaders, 'storedAbandonedTransactions')) {
    if (stored === 0) continue
    const report = answerOf(await inquiry.ask('abandoned transactions', address, pendingAt))
    if (report === undefined) continue
    for (const { topic, kind, messages } of report.counts) {
      if (kind === 'abandoned')
        found.push({ broker, address, topic, messages, isExact: report.isComplete })
    }
  }
  return found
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
