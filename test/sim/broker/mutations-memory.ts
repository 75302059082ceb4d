/** Deliberate bugs in the memory budget for clients. */

import { FIRST_MEMORY_SEED } from './limits.ts'
import { type BrokerMutation, bugsFrom, type Suits } from './mutation-types.ts'

const CONNECTION = '../../network/src/connection.ts'
const ALONE: Suits = (seed) => seed.nodes === 1

const bug = bugsFrom(FIRST_MEMORY_SEED, 5)

export const MEMORY_MUTATIONS: readonly BrokerMutation[] = [
  bug(
    'memory-ignored-by-pulls',
    'messages are fetched for a client that reads nothing',
    /bytes of unread responses/,
    ALONE,
    ['service/consuming/pull/pull.ts', 'memory.allowanceOf(ticket)', 'undefined'],
  ),
  bug(
    'memory-kept-after-close',
    'the unread responses of a closed connection stay counted',
    /still counts/,
    ALONE,
    [CONNECTION, 'this.#unread?.add(-this.#unread.sizeBytes)', 'undefined'],
  ),
]
