/** Draws a script about the lanes of consumer group G and the readers of B, both in topic T. */
import { randomBetween, seededRandom } from '@ringledger/base'
import { expand, one } from '../templates.ts'

export const FIRST_DERIVED_SEED = 450_000_000

const SEND = 'send count={3|4|7} broker={0|1} {|||delayed}'
const FAILOVER = 'failover {kill|kill|stop|power} broker={0|1} {|now}'

/** Weights and templates. `$L` is a lane, `$K` a kind of client, and `$R` a reader. */
const STEPS: readonly (readonly [weight: number, template: string])[] = [
  [8, SEND],
  [4, `start $L as=$K {||now}; ${SEND}`],
  [3, 'crash $L {|now}'],
  [1, `crash $L now; wait {1900|2100|2200|2300}; {${FAILOVER}|${SEND}|start $L as=$K now}`],
  [1, `start $L as=$K now; wait {0|100|250}; ${FAILOVER}`],
  [4, 'consume $L does={ack|fail|fail|hold} {||follower}'],
  [4, 'consume G does={ack|ack|fail|hold} {||follower}'],
  [1, '{crash G|start G}'],
  [1, '{disable|disable|enable} $L'],
  [1, 'remove $L'],
  [1, 'intrude'],
  [3, `join $R; {${SEND}|${FAILOVER}; ${SEND}}`],
  [4, 'read $R does={ack|ack|fail|hold}'],
  [2, '{leave|drop} $R'],
  [3, FAILOVER],
  [1, `grow; ${SEND}`],
  [1, 'age'],
  [1, 'wait {300|1200}'],
  [2, 'check'],
]

export function derivedScriptOf(seed: number): string[] {
  const random = seededRandom(Math.imul(seed, 0x2c1b3c6d) ^ 0x1a9e5)
  const names = { L: '{gray|gray|gray|blue}', K: '{pull|pop|grpc}', R: '{r1|r1|r2}' }
  const fill = (template: string): string[] => expand(random, template, names).split('; ')
  const [setup = ''] = fill(
    `derived seed=${seed} as=$K {|replicas=3} {||brokers=2|brokers=2 late} {|users} {|||tagged}`,
  )
  const all = STEPS.flatMap(([weight, template]) => Array<string>(weight).fill(template))
  const lines = fill(`${SEND}; start gray as=$K; join r1; ${SEND}`)
  for (let left = randomBetween(random, 8, 20); left > 0; left--) {
    lines.push(...fill(one(random, all)))
  }
  if (setup.includes('late')) {
    lines.splice(randomBetween(random, 4, lines.length), 0, 'spread', 'send count=4 broker=1')
  }
  if (setup.includes('brokers=2')) lines.push(...fill('{check|check|drain broker={0|1}}'))
  return [setup, ...lines, ...(seed % 8 === 0 ? ['abandon'] : [])]
}
