/** Findings about ordered consumer groups: blocked keys and readers, and a key that fills its window. */

import { shellWord, visible } from '@ringledger/base'
import type { FullWindow } from '@ringledger/protocol'
import { answerOf } from '../../client/fact.ts'
import { amount, durationText } from '../../client/text.ts'
import { blockageText, fullWindowText, unblockCommand } from '../../queries/blocked-keys.ts'
import type { BlockedReport } from '../../queries/consumer-groups.ts'
import type { ClusterFacts, Finding } from '../facts/facts.ts'
import { clusterOf } from '../facts/remedy-commands.ts'

/** Long enough for a few retries. The alert rules have the same threshold. */
const BLOCKED_MS = 5 * 60_000
/** A broadcast is mostly of use only while it is recent. */
const READER_BLOCKED_MS = 60_000
/** A burst of one key that is consumed sooner is no problem. */
const HOT_MS = 60_000

/** Without a consumer nothing is delivered anyway, which `nobodyConsumes` reports. */
export function findBlockedKeys({ groups }: ClusterFacts): Finding[] {
  return groups.flatMap(({ group, broker, members, blocked, isSqsQueue }) => {
    // A worker of an SQS queue may take 12 h for its job.
    const oldest = blocked?.keys.find(({ attempts }) => !isSqsQueue || attempts > 1)
    if (!blocked || !oldest || oldest.blockedMs < BLOCKED_MS || answerOf(members) === 0) return []
    const { topic, blockedMs, attempts, waitingCount, level } = oldest
    const history = `first delivered ${durationText(blockedMs / 1_000)} ago, ${amount(attempts, 'attempt', 'attempts')}, ${amount(waitingCount, 'message waits', 'messages wait')}`
    const others =
      blocked.count > 1
        ? `. ${amount(blocked.count - 1, `more ${level} is`, `more ${level}s are`)} blocked`
        : ''
    return {
      kind: 'keyBlocked',
      problem: `${group}: ${blockageText(oldest)} of ${topic} on ${broker} (${history})${others}`,
      advice: `correct the consumer that fails or hangs on it, or move the message to the dead-letter queue: ${unblockCommand(oldest)}. List all with: mqadmin consumerProgress -g ${shellWord(group)}`,
      group,
    }
  })
}

export function findBlockedReaders(facts: ClusterFacts): Finding[] {
  return facts.groups.flatMap(({ group, broker, readers = [] }) =>
    readers.flatMap(({ topic, blocked }) => {
      if (blocked === undefined || blocked.blockedMs < READER_BLOCKED_MS) return []
      const { clientId, queueId, offset, blockedMs, attempts, waitingCount } = blocked
      const history = `first delivered ${durationText(blockedMs / 1_000)} ago, ${amount(attempts, 'delivery', 'deliveries')}, ${amount(waitingCount, 'message waits', 'messages wait')}`
      return {
        kind: 'readerBlocked',
        problem: visible(
          `${group}: the message at offset ${offset} blocks queue ${queueId} of ${topic} on ${broker} for the broadcasting consumer ${clientId} (${history})`,
        ),
        advice: `correct the consumer that fails or hangs on it. To drop failing messages sooner, lower the retry limit, which a running push consumer may learn 5 min later: mqadmin updateSubGroup -c ${shellWord(clusterOf(facts, broker))} -g ${shellWord(group)} -r 2`,
        group,
      }
    }),
  )
}

export function findHotKeys({ groups }: ClusterFacts): Finding[] {
  return groups.flatMap(({ group, members, oldestMs = 0, blocked }) => {
    if (!blocked || oldestMs < HOT_MS || answerOf(members) === 0) return []
    return blocked.fullWindows.map((window) => ({
      kind: 'hotKey',
      problem: `${group}: ${fullWindowText(window)}`,
      advice: hotKeyAdvice(window, blocked),
      group,
    }))
  })
}

function hotKeyAdvice(window: FullWindow, { keys, count }: BlockedReport): string {
  const blocking = keys.find(({ topic, queueId, offset }) => {
    return topic === window.topic && queueId === window.queueId && offset === window.offset
  })
  if (blocking !== undefined) {
    return `correct the consumer that fails or hangs on the key's first message, or move that message to the dead-letter queue: ${unblockCommand(blocking)}`
  }
  // The key may be one of those that the list omits.
  if (count > keys.length)
    return `first correct the consumers, which fail or hang on ${amount(count, 'key', 'keys')}`
  return 'more consumers do not help, because a key gets one message at a time: make the handler faster, or let the producer split the key into several message groups'
}
