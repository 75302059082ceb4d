/** Former defects, each as the reverse of its fix. Random scripts must find every one. */
import type { SourceEdit } from '../../support/planted-bugs.ts'

export const SEQUENCES_PER_BUG = 200
const SERVICE = 'packages/broker/src/service'

export const BUGS: Readonly<Record<string, SourceEdit>> = {
  'reset-outlives-topic': {
    file: `${SERVICE}/groups/offsets.ts`,
    find: 'if (isDeleted(reset)) this.#resets.delete(reset.topic, reset.group, reset.queueId)',
    replace: ';',
  },
  'update-shrinks-topic': {
    file: 'packages/cli/src/mqadmin/commands/topic-change.ts',
    find: 'topicSettingsAt(admin, one, topic)',
    replace: 'undefined',
  },
  'delayed-into-removed-queue': {
    file: `${SERVICE}/messages/real-queue.ts`,
    find: 'wanted % queues',
    replace: 'wanted',
  },
  'retries-after-switch': {
    file: `${SERVICE}/groups/recent-readers.ts`,
    find: 'sinceMs) >= SWITCHED_AFTER_MS',
    replace: 'sinceMs) >= Infinity',
  },
  'history-loses-retries': {
    file: `${SERVICE}/pop/redelivery.ts`,
    find: 'const source = poppedTopicOf(topic, group)',
    replace: 'const source = undefined',
  },
  'full-disk': {
    file: 'packages/cli/src/commands/configure/configure.ts',
    find: "['cleanFileForciblyEnable', 'false'],",
    replace: '',
  },
  'unread-queues': {
    file: `${SERVICE}/stats/message-accounting.ts`,
    find: 'if (backlog + popped === 0) return',
    replace: 'if (queueId >= context.store.state.topics.get(name)?.readQueueNums) return',
  },
}
