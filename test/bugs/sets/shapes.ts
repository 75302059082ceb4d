/** Prefetch limits that leave threads idle, or a second consumer without work. */
import { type Bug, bugSet } from '../bug.ts'

const POP = 'packages/broker/src/service/consuming/pop'
const ESTIMATE = `${POP}/delivery/prefetch-estimate.ts`
const LIMIT = `${POP}/delivery/prefetch-limit.ts`

export const SHAPES: Bug[] = bugSet(
  'shapes',
  { oracle: 'model', from: 470_000_000, seeds: 200, failure: /jobs run instead of/ },
  [
    {
      name: 'starts-at-32',
      breaks: 'a consumer with many threads gets only 32 long jobs',
      edits: [[ESTIMATE, 'const BASE_MESSAGES = 256', 'const BASE_MESSAGES = 32']],
    },
    {
      name: 'no-trickle',
      breaks: 'hung jobs stop a consumer that has free threads',
      edits: [[LIMIT, 'this.mayTrickle ? 1 : 0', '0']],
    },
    {
      name: 'overtaking-proves-nothing',
      breaks: 'the limit does not grow beside jobs that hang or take long',
      edits: [[ESTIMATE, 'this.#base + this.overtakenCount', 'this.#base']],
    },
    {
      name: 'equal-jobs-prove-nothing',
      breaks: 'the limit does not grow with long jobs that end in their order',
      edits: [[ESTIMATE, 'Math.max(RECENT_MS, 2 * this.#longestJobMs)', 'RECENT_MS']],
    },
    {
      name: 'limit-without-threads',
      breaks: 'a Node.js consumer runs only 256 jobs at first',
      edits: [[LIMIT, 'isSequential || pop.startsAll', 'isSequential']],
    },
    {
      name: 'auto-takes-all',
      breaks: 'a consumer with default settings prefetches the whole backlog',
      failure: /a consumer that joins gets/,
      edits: [[ESTIMATE, 'const BASE_MESSAGES = 256', 'const BASE_MESSAGES = 1_024']],
    },
  ],
)
