/** Bugs in key order, one for each invariant of docs/design/pop.md. */
import { type Bug, bugSet, type Suits } from '../bug.ts'

const PLAIN: Suits = ({ groups, backup, hasOwnClients, keys }) =>
  groups === 1 && !backup && !hasOwnClients && !keys?.resets

export const KEYS: Bug[] = bugSet('keys', { oracle: 'broker', from: 400_000_000, seeds: 12 }, [
  {
    name: 'key-delivered-twice',
    breaks: 'a key is ready again while a consumer holds it',
    failure: /while a consumer holds/,
    suits: PLAIN,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/order/ordered-queues.ts',
        'visibleAtMsOf(delivery.order, mask)',
        'visibleAtMsOf(delivery.order, mask) - 400',
      ],
    ],
  },
  {
    name: 'key-continues-unacknowledged',
    breaks: 'the next message of a key follows a timeout',
    failure: /is delivered before/,
    suits: PLAIN,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/order/windows.ts',
        'head.window.setBlocked?.(head, false)',
        'head.window.finish?.(head)',
      ],
    ],
  },
  {
    name: 'key-offset-passes',
    breaks: 'the consumer offset follows the look-ahead',
    failure: /the consumer offset \d+ has passed/,
    suits: PLAIN,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/order/windows.ts',
        'this.commit(window.queue, offset)',
        'this.commit(window.queue, window.cursor)',
      ],
      [
        'packages/broker/src/service/consuming/pop/order/windows.ts',
        'window.passTo(this.#offsetOf(window.queue))',
        'window.passTo(offset)',
      ],
    ],
  },
  {
    name: 'key-window-released',
    breaks: 'a new leader lacks the records of acknowledgements above the consumer offset',
    failure: /returns after its acknowledgement/,
    suits: (seed) => PLAIN(seed) && seed.members >= 3,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/records/checkpoint-log.ts',
        'Math.min(next, firstRecord)',
        'next',
      ],
    ],
  },
  {
    name: 'key-wakes-nobody',
    breaks: 'an acknowledgement frees a key without waking a long poll',
    failure: /no long poll is woken/,
    suits: (seed) =>
      PLAIN(seed) && seed.keys?.consumers.every((kind) => kind === 'remoting') === true,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/order/windows.ts',
        'window.size === 0 || this.hasAvailable(window)',
        'false',
      ],
    ],
  },
])
