/** Bugs in the prepared requests, cursors and deliveries of pops. */
import { type Bug, bugSet, type Suits } from '../bug.ts'

const ALONE: Suits = (seed) => seed.nodes === 1 && seed.usesWebAssembly
const WITH_USERS: Suits = (seed) => ALONE(seed) && seed.hasUsers

export const SLOTS: Bug[] = bugSet('slots', { oracle: 'broker', seeds: 10 }, [
  {
    name: 'popped-not-read-again',
    breaks: 'a pop lacks the messages that left the arena during its commit',
    failure: /succeeds without messages/,
    suits: ALONE,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/delivery/popped-messages.ts',
        'popped.queues.every(isCopied)',
        'true',
      ],
    ],
  },
  {
    name: 'popped-not-verified',
    breaks: 'a consumer gets the bytes that replaced its messages after their checkpoint',
    failure: /another message|no message|message at/,
    suits: ALONE,
    edits: [
      [
        'packages/broker/src/shared/pop/popped-responses.ts',
        '!copyVerified(queue, packer, bytes, at)',
        '!copyVerified(queue, packer, bytes, at) && false',
      ],
    ],
  },
  {
    name: 'popped-by-tag-hash',
    breaks: 'a consumer gets a message whose tag only has the hash of a subscribed one',
    failure: /despite its filter/,
    suits: WITH_USERS,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/delivery/pop-scan.ts',
        'this.#mustCopy || selector.hasTags',
        'this.#mustCopy',
      ],
    ],
  },
  {
    name: 'slot-not-revoked',
    breaks: 'a prepared request serves a user whose permission was revoked',
    failure: /pops after its permission was revoked/,
    suits: WITH_USERS,
    edits: [['packages/broker/src/service/access/grants.ts', 'this.onWithdrawn()', 'undefined']],
  },
  {
    name: 'slot-outlives-topic',
    breaks: 'a prepared request serves a topic that is no longer readable',
    failure: /pops an unreadable topic/,
    suits: WITH_USERS,
    edits: [
      ['packages/broker/src/service/access/prepared-requests.ts', 'REVOKING.has(kind)', 'false'],
    ],
  },
  {
    name: 'long-poll-not-revoked',
    breaks: 'a waiting pop gets a message after its permission was revoked',
    failure: /outlasts its permission/,
    suits: WITH_USERS,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/delivery/pop-delivery.ts',
        'this.#reauthorize(pop, ticket)',
        'undefined',
      ],
    ],
  },
  {
    name: 'slots-unbounded',
    breaks: 'a connection gets any number of prepared requests',
    failure: /prepared requests of a connection are bounded/,
    suits: ALONE,
    edits: [
      [
        'packages/broker/src/service/access/prepared-requests.ts',
        'requests.size >= MAX_PREPARED_PER_CONNECTION',
        'false',
      ],
    ],
  },
  {
    name: 'cursor-misses-message',
    breaks: 'a cursor does not mark the queue of a new message',
    failure: /an unread queue is marked/,
    suits: ALONE,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/delivery/long-polling.ts',
        'cursor.marks |= markOf(cursor, queue)',
        'undefined',
      ],
    ],
  },
  {
    name: 'cursor-misses-retry-topic',
    breaks: 'a cursor neither reads nor watches a retry topic that was created after it',
    failure: /a cursor has all queues/,
    suits: ALONE,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/delivery/long-polling.ts',
        'cursor.retryTopics.includes(topic)',
        'false',
      ],
    ],
  },
])
