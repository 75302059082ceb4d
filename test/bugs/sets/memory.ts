/** Bugs in the memory budget for clients. */
import { type Bug, bugSet, type Suits } from '../bug.ts'

const ALONE: Suits = (seed) => seed.nodes === 1

export const MEMORY: Bug[] = bugSet('memory', { oracle: 'broker', from: 20_000, seeds: 5 }, [
  {
    name: 'memory-ignored-by-pulls',
    breaks: 'messages are fetched for a client that reads nothing',
    failure: /bytes of unread responses/,
    suits: ALONE,
    edits: [
      [
        'packages/broker/src/service/consuming/pull/pull.ts',
        'memory.allowanceOf(ticket)',
        'undefined',
      ],
    ],
  },
  {
    name: 'memory-kept-after-close',
    breaks: 'the unread responses of a closed connection stay counted',
    failure: /still counts/,
    suits: ALONE,
    edits: [
      [
        'packages/network/src/connection.ts',
        'this.#unread?.add(-this.#unread.sizeBytes)',
        'undefined',
      ],
    ],
  },
])
