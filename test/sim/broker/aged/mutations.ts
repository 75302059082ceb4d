/** Each of these bugs truncates a counter to 32 bits, which no other kind of seed can notice. */
import { type BrokerMutation, bugsFrom, type Suits } from '../mutation-types.ts'
import { FIRST_AGED_SEED } from './age.ts'

const hasClients: Suits = ({ groups, hasOwnClients }) => groups === 1 && hasOwnClients
const bug = bugsFrom(FIRST_AGED_SEED, 8)

export const AGED_MUTATIONS: readonly BrokerMutation[] = [
  bug(
    'offset-overflows',
    'a pull truncates the end of its queue',
    /sent back|sent beyond the end/,
    hasClients,
    ['service/consuming/scan/pull-scan.ts', 'queue?.maxOffset ?? 0', '(queue?.maxOffset ?? 0) | 0'],
  ),
  bug(
    'uptime-overflows',
    'an ordered pop truncates the time at which it takes its queue',
    /its queue is held/,
    hasClients,
    [
      'service/consuming/pop/order/ordered-queues.ts',
      'new Checkpoint(messages, nowMs, window.queue)',
      'new Checkpoint(messages, nowMs >>> 0, window.queue)',
    ],
  ),
]
