/** purgeTopic: removes the messages that a topic has now, for all of its consumer groups. */
import { asJsonObject, parseJsonBody, RequestCode } from '@ringledger/protocol'
import { changeEach } from '../../client/change.ts'
import { type AdminCommand, OPTION } from '../../client/command.ts'
import { ExitCode } from '../../client/errors.ts'
import { amount } from '../../client/text.ts'
import type { View } from '../../client/view.ts'
import { countsByGroup, type SkippedCounts, skippedView } from '../../queries/accounting.ts'
import { Leaders } from '../../queries/at-leader.ts'
import {
  clusterBrokers,
  missingBrokers,
  respondingAddresses,
  routeOf,
} from '../../queries/queries.ts'
import { downNote } from '../messages/dead-letters-bulk.ts'
import { topicStatus } from './topic-list.ts'

export const purgeTopic: AdminCommand<{ topic: string; yes?: boolean }> = {
  name: 'purgeTopic',
  summary: 'Remove all messages from the queues of a topic, so that no consumer receives them.',
  options: [
    OPTION.topic,
    { flags: '-y, --yes', description: 'confirm; without it, the messages are only counted' },
  ],
  example: 'purgeTopic -t TopicTest --yes',
  async run(admin, { topic, yes }) {
    const { brokers } = await routeOf(admin, topic)
    const addresses = respondingAddresses(brokers)
    if (yes !== true) {
      const backlogs = await countsByGroup(admin, addresses, topic, ({ backlog = 0 }) => backlog)
      return preview(topic, (await topicStatus.run(admin, { topic })).json, backlogs)
    }
    const skippedSoFar = (): Promise<SkippedCounts> =>
      countsByGroup(admin, addresses, topic, ({ skipped = 0 }) => skipped)
    const first = await skippedSoFar()
    const before = new Map(first.counts.map((one) => [one.group, one.messages]))
    const leaders = new Leaders(admin)
    const purged = brokers.map(({ name }) => name)
    let messages = 0
    await changeEach(purged, async (name) => {
      const request = { code: RequestCode.PURGE_TOPIC, ext: { topic } }
      const { body } = await leaders.invoke(name, request)
      messages += Number(asJsonObject(parseJsonBody(body), 'the response').count)
    })
    const second = await skippedSoFar()
    const uncounted = [...new Set([...first.uncounted, ...second.uncounted])]
    const added = second.counts.map((one) => ({
      ...one,
      messages: one.messages - (before.get(one.group) ?? 0),
    }))
    // The difference of two incomplete sums means nothing.
    const skipped = skippedView(uncounted.length === 0 ? added : [], topic, uncounted)
    const unreachable = await missingBrokers(admin, await clusterBrokers(admin))
    const text = `purged ${amount(messages, 'message', 'messages')} of ${topic} (${purged.join(', ')})`
    return {
      json: { topic, messages, changed: true, brokers: purged, unreachable, ...skipped.json },
      sections: [{ kind: 'text', text }, ...skipped.sections, ...downNote(unreachable)],
      exitCode: unreachable.length === 0 ? ExitCode.OK : ExitCode.FAILURE,
    }
  },
}

function preview(topic: string, status: unknown, { counts, uncounted }: SkippedCounts): View {
  const skipped = skippedView(counts, topic, uncounted, 'this would skip')
  const { queues } = status as { queues: { minOffset: number; maxOffset: number }[] }
  const messages = queues.reduce((sum, queue) => sum + queue.maxOffset - queue.minOffset, 0)
  const text = `${amount(messages, 'message', 'messages')} of ${topic} would be purged, except those in flight or in retry; confirm with --yes`
  return {
    json: { topic, messages, changed: false, ...skipped.json, uncounted },
    sections: [{ kind: 'text', text }, ...skipped.sections],
    exitCode: ExitCode.FAILURE,
  }
}
