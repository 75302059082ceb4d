/** Former defects of capacity limits, each as the reverse of its fix. */
import { type Bug, bugSet } from '../bug.ts'

const TEST = 'test/sim/capacity/capacity.test.ts'

export const CAPACITY: Bug[] = bugSet('capacity', { oracle: 'test' }, [
  {
    name: 'limit-at-load',
    breaks: 'a store above a limit does not load',
    failure: /too many rows/,
    test: [TEST, 'users:'],
    edits: [
      [
        'packages/store/src/state/access-tables.ts',
        '  return known.find(isText) ?? (known as Row[])\n}',
        "  return known.length > LIMITS.users.capacity ? 'too many rows' : known\n}\nimport { LIMITS } from '@ringledger/base'",
      ],
    ],
  },
  {
    name: 'rows-in-flight-not-counted',
    breaks: 'concurrent requests pass the limit of a table',
    failure: /requests have passed the limit/,
    test: [TEST, 'users:'],
    edits: [
      [
        'packages/broker/src/service/create-context.ts',
        'store.state.check(record, latest)',
        'store.state.check(record)',
      ],
    ],
  },
  {
    name: 'offsets-in-flight-not-counted',
    breaks: 'concurrent requests pass the limit of consumer offsets',
    failure: /requests have passed the limit/,
    test: [TEST, 'consumerOffsets:'],
    edits: [
      [
        'packages/broker/src/service/consuming/groups/offsets/offsets.ts',
        ' + this.#unstored.size + this.#addedByResets',
        '',
      ],
    ],
  },
  {
    name: 'limit-at-lock-replay',
    breaks: 'a restart drops the locks above the limit',
    failure: /after a restart/,
    test: [TEST, 'queueLocks:'],
    edits: [
      [
        'packages/broker/src/service/consuming/groups/locks.ts',
        'locks.set(keyOf(queue), { queue, ...grant })',
        'if (this.#count < MAX_LOCKS) locks.set(keyOf(queue), { queue, ...grant })',
      ],
    ],
  },
])
