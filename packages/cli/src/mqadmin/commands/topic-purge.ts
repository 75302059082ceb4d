/** purgeTopic: removes the messages that a topic has now, for all of its consumer groups. */
import { asJsonObject, parseJsonBody, RequestCode } from '@ringledger/protocol'
import { Leaders } from '../at-leader.ts'
import { type AdminCommand, OPTION } from '../command.ts'
import { amount } from '../doctor/facts.ts'
import { AdminError, ExitCode } from '../errors.ts'
import { clusterBrokers, missingBrokers, routeOf } from '../queries.ts'
import type { View } from '../view.ts'
import { downNote } from './dead-letters-bulk.ts'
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
    if (yes !== true) return preview(topic, (await topicStatus.run(admin, { topic })).json)
    const { brokers } = await routeOf(admin, topic)
    const leaders = new Leaders(admin)
    const purged: string[] = []
    let messages = 0
    for (const { name } of brokers) {
      const request = { code: RequestCode.PURGE_TOPIC, ext: { topic } }
      const { body } = await leaders.invoke(name, request).catch((error: unknown) => {
        if (!(error instanceof AdminError) || purged.length === 0) throw error
        throw new AdminError(`${topic} was purged only on ${purged.join(', ')}: ${error.message}`)
      })
      messages += Number(asJsonObject(parseJsonBody(body), 'the response').count)
      purged.push(name)
    }
    const unreachable = await missingBrokers(admin, await clusterBrokers(admin))
    const text = `purged ${amount(messages, 'message', 'messages')} of ${topic} (${purged.join(', ')})`
    return {
      json: { topic, messages, changed: true, brokers: purged, unreachable },
      sections: [{ kind: 'text', text }, ...downNote(unreachable)],
      exitCode: unreachable.length === 0 ? ExitCode.OK : ExitCode.FAILURE,
    }
  },
}

function preview(topic: string, status: unknown): View {
  const { queues } = status as { queues: { minOffset: number; maxOffset: number }[] }
  const messages = queues.reduce((sum, queue) => sum + queue.maxOffset - queue.minOffset, 0)
  const text = `${amount(messages, 'message', 'messages')} of ${topic} would be purged; confirm with --yes`
  return {
    json: { topic, messages, changed: false },
    sections: [{ kind: 'text', text }],
    exitCode: ExitCode.FAILURE,
  }
}
