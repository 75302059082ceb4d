/** Draws a script about the SQS queues `jobs` and `orders`, of which the second is FIFO. */
import { randomBetween, seededRandom } from '@ringledger/base'
import { expand, one } from '../templates.ts'

export const FIRST_QUEUES_SEED = 490_000_000
/** From here on, the queues have retention periods, and `orders` may have a delay. */
const FIRST_PERIODS_SEED = 492_000_000

const AMID = '{|||||amid=kill|amid=stop}'
const SEND = `send $Q count={1|3|5} key={0|1|2|3} broker={0|1} ${AMID}`
const RECEIVE = 'receive $Q count={1|2|10} timeout={1000|1000|3000} broker={0|1}'
const FAILOVER = 'failover {kill|kill|stop|power} broker={0|1} {|now}'
const PICK = 'pick={0|1|2|3}'
const USE = `{delete $Q ${PICK}|extend $Q ${PICK} by={0|1000|3000}}`
const ONCE = 'send orders key=0 id=x broker={0|1}'

/** Weights and templates. `$Q` is one queue for the whole template. */
const STEPS: readonly (readonly [weight: number, template: string])[] = [
  [6, SEND],
  [1, 'send jobs count=2 broker={0|1} delayed'],
  [7, `${RECEIVE} ${AMID}`],
  [2, `${RECEIVE} workers=3 {|wait=1500}`],
  [5, `${RECEIVE}; wait 1300; {check|${FAILOVER}|notify $Q|${RECEIVE}}; ${USE}; ${USE}`],
  [3, `receive $Q count=10; wait 1300; receive $Q count=1; ${USE}; ${USE}`],
  [3, USE],
  [2, 'fail $Q count={1|1|2} broker={0|1}'],
  [2, `{delete $Q ${PICK} old|extend $Q ${PICK} by=3000 old}`],
  [3, `${ONCE} ${AMID}; {skip 100|skip 290|skip 305|${FAILOVER}}; ${ONCE}; skip {15|200}; ${ONCE}`],
  [3, FAILOVER],
  [1, `pause broker={0|1}; ${SEND}; wait 1300; ${USE}; check; resume`],
  [1, 'grow'],
  [1, 'age'],
  [1, '{purge|recreate} $Q'],
  [1, 'intrude $Q'],
  [2, 'wait {300|1300}'],
  [2, '{check|check|skip 700; check}'],
]

const WITH_PERIODS: typeof STEPS = [
  [
    5,
    `${SEND}; {check|${RECEIVE}}; age {|amid=kill} broker={0|1}; ${SEND}; {check|fail $Q|${RECEIVE}}`,
  ],
  [3, `${RECEIVE}; wait 1300; age; {age|${FAILOVER}|${SEND}}; ${RECEIVE}; ${USE}`],
  [4, `send orders count={2|5} key={0|1} broker={0|1} together ${AMID}`],
  [2, `send orders count=2; {notify orders|check|receive orders count=10 wait=1500 broker={0|1}}`],
  [2, `${RECEIVE}; wait 1300; receive $Q count=10; extend $Q ${PICK} by={0|3000} old; check`],
]

export function queuesScriptOf(seed: number): string[] {
  const random = seededRandom(Math.imul(seed, 0x2c1b3c6d) ^ 0x5c5)
  const fill = (template: string): string[] =>
    expand(random, template, { Q: one(random, ['jobs', 'jobs', 'orders']) }).split('; ')
  const hasPeriods = seed >= FIRST_PERIODS_SEED
  const lines = fill(
    `queues seed=${seed} {|replicas=3} {|brokers=2} {|users}${hasPeriods ? ' configured' : ''}`,
  )
  if (hasPeriods) lines.push(...fill('set jobs days={4|14|14}; set orders days={4|14} delay={0|1}'))
  const steps = hasPeriods ? [...STEPS, ...WITH_PERIODS] : STEPS
  const all = steps.flatMap(([weight, template]) => Array<string>(weight).fill(template))
  lines.push(...fill('send jobs count=4; send jobs count=3 broker=1; send orders count=6'))
  for (let left = randomBetween(random, 8, 18); left > 0; left--) {
    lines.push(...fill(one(random, all)))
  }
  return lines
}
