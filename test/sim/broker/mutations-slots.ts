/** Deliberate bugs in the slots, cursors and deliveries of pops. */

import { type BrokerMutation, bugsFrom, type Suits } from './mutation-types.ts'

const ALONE: Suits = (seed) => seed.nodes === 1 && seed.usesWebAssembly
const WITH_USERS: Suits = (seed) => ALONE(seed) && seed.hasUsers

const bug = bugsFrom(1, 10)

export const SLOT_MUTATIONS: readonly BrokerMutation[] = [
  bug(
    'popped-not-read-again',
    'a pop lacks the messages that left the arena during its commit',
    /succeeds without messages/,
    ALONE,
    ['service/consuming/pop/popped-messages.ts', 'popped.queues.every(isCopied)', 'true'],
  ),
  bug(
    'popped-not-verified',
    'a consumer gets the bytes that replaced its messages after their checkpoint',
    /another message|no message|message at/,
    ALONE,
    [
      'shared/pop/popped-responses.ts',
      '!copyVerified(queue, sources, bytes, at)',
      '!copyVerified(queue, sources, bytes, at) && false',
    ],
  ),
  bug(
    'popped-by-tag-hash',
    'a consumer gets a message whose tag only has the hash of a subscribed one',
    /despite its filter/,
    WITH_USERS,
    ['service/consuming/pop/pop-scan.ts', 'this.#mustCopy || tags.length > 0', 'this.#mustCopy'],
  ),
  bug(
    'slot-not-revoked',
    'a slot serves a user whose permission was revoked',
    /pops after its permission was revoked/,
    WITH_USERS,
    ['service/access/grants.ts', 'this.onWithdrawn()', 'undefined'],
  ),
  bug(
    'slot-outlives-topic',
    'a slot serves a topic that is no longer readable',
    /pops an unreadable topic/,
    WITH_USERS,
    ['service/access/slot-grants.ts', 'REVOKING.has(kind)', 'false'],
  ),
  bug(
    'long-poll-not-revoked',
    'a waiting pop gets a message after its permission was revoked',
    /outlasts its permission/,
    WITH_USERS,
    ['service/consuming/pop/pop-delivery.ts', 'this.#reauthorize(pop, ticket)', 'undefined'],
  ),
  bug(
    'slots-unbounded',
    'a connection gets any number of slots',
    /slots of a connection are bounded/,
    ALONE,
    ['service/access/slot-grants.ts', 'slots.size >= MAX_SLOTS_PER_CONNECTION', 'false'],
  ),
  bug(
    'cursor-misses-message',
    'a cursor does not mark the queue of a new message',
    /an unread queue is marked/,
    ALONE,
    ['service/consuming/pop/long-polling.ts', 'cursor.marks |= markOf(cursor, queue)', 'undefined'],
  ),
  bug(
    'cursor-misses-retry-topic',
    'a cursor neither reads nor watches a retry topic that was created after it',
    /a cursor has all queues/,
    ALONE,
    ['service/consuming/pop/long-polling.ts', 'cursor.retryTopics.includes(topic)', 'false'],
  ),
]
