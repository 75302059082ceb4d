/** Deliberate bugs in key order, one for each invariant of docs/design/pop.md. */

import { type BrokerMutation, bugsFrom, type Suits } from '../mutation-types.ts'
import { FIRST_KEY_ORDER_SEED } from './scenario.ts'

const QUEUES = 'service/consuming/pop/order/ordered-queues.ts'
const WINDOWS = 'service/consuming/pop/order/windows.ts'
const PLAIN: Suits = ({ groups, backup, hasOwnClients, keys }) =>
  groups === 1 && !backup && !hasOwnClients && !keys?.resets

const bug = bugsFrom(FIRST_KEY_ORDER_SEED, 12)

export const KEY_MUTATIONS: readonly BrokerMutation[] = [
  bug(
    'key-delivered-twice',
    'a key is ready again while a consumer holds it',
    /while a consumer holds/,
    PLAIN,
    [QUEUES, 'visibleAtMsOf(delivery.order, mask)', 'visibleAtMsOf(delivery.order, mask) - 400'],
  ),
  bug(
    'key-continues-unacknowledged',
    'the next message of a key follows a timeout',
    /is delivered before/,
    PLAIN,
    [WINDOWS, 'head.window.setBlocked?.(head, false)', 'head.window.finish?.(head)'],
  ),
  bug(
    'key-offset-passes',
    'the consumer offset follows the look-ahead',
    /the consumer offset \d+ has passed/,
    PLAIN,
    [WINDOWS, 'this.commit(window.queue, offset)', 'this.commit(window.queue, window.cursor)'],
    [WINDOWS, 'window.passTo(this.#offsetOf(window.queue))', 'window.passTo(offset)'],
  ),
  bug(
    'key-window-released',
    'a new leader lacks the records of acknowledgements above the consumer offset',
    /returns after its acknowledgement/,
    (seed) => PLAIN(seed) && seed.members >= 3,
    ['service/consuming/pop/checkpoint-log.ts', 'Math.min(next, firstRecord)', 'next'],
  ),
  bug(
    'key-wakes-nobody',
    'an acknowledgement frees a key without waking a long poll',
    /no long poll is woken/,
    (seed) => PLAIN(seed) && seed.keys?.consumers.every((kind) => kind === 'remoting') === true,
    [WINDOWS, 'window.size === 0 || this.hasAvailable(window)', 'false'],
  ),
]
