/** Each of these bugs truncates a counter to 32 bits, which no other kind of seed can notice. */
import { type Bug, bugSet, type Suits } from '../bug.ts'

const hasClients: Suits = ({ groups, hasOwnClients }) => groups === 1 && hasOwnClients

export const AGED: Bug[] = bugSet('aged', { oracle: 'broker', from: 200_000_000, seeds: 8 }, [
  {
    name: 'offset-overflows',
    breaks: 'a pull truncates the end of its queue',
    failure: /sent back|sent beyond the end/,
    suits: hasClients,
    edits: [
      [
        'packages/broker/src/service/consuming/scan/pull-scan.ts',
        'queue?.maxOffset ?? 0',
        '(queue?.maxOffset ?? 0) | 0',
      ],
    ],
  },
  {
    name: 'uptime-overflows',
    breaks: 'an ordered pop truncates the time at which it takes its queue',
    failure: /its queue is held/,
    suits: hasClients,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/order/ordered-queues.ts',
        'new Checkpoint(messages, nowMs, window.queue)',
        'new Checkpoint(messages, nowMs >>> 0, window.queue)',
      ],
    ],
  },
])
