/** Draws a script about brokers with default settings, absent consumers, days and filling disks. */
import { randomBetween, seededRandom } from '@ringledger/base'
import { CLUSTER } from '../script.ts'
import { expand, one } from '../templates.ts'

export const FIRST_DEFAULTS_SEED = 495_000_000

const AT = 'broker={0|1}'
const SEND = `send $T plain count={2|5} ${AT}`
const AS = 'topics={$T|$T|T,U} as={$K|$K|$K|push|pop|grpc}'
const START = `start $G {a|b} ${AS} filter={all|all|all|A|AB}`
const STOP = 'stop $G {|crash}'
const FAILOVER = `failover {kill|kill|stop|power} ${AT}`
const DAYS = `traffic {3|3|8}; age {30|80|80|200} {||for={0|200|400}; ${FAILOVER}}`
const CONSUMED = `mqadmin deleteConsumedCommitLog -c ${CLUSTER} --ignoreTopics Filler --yes`
/** For longer than 15 check-backs. That much virtual time is too slow for most scripts. */
const ABSENT_PRODUCER = `stop; producer stop; free; send $T open count=2 ${AT}; wait 500000`

/** Weights and templates. `$G`, `$T` and `$K` are a consumer group, a topic and a kind of client. */
const STEPS: readonly (readonly [weight: number, template: string])[] = [
  [5, SEND],
  [3, `send $T {soon|timer|timer|delayed} count=2 ${AT}`],
  [3, `send $T {open|open|commit} count=2 ${AT}`],
  [4, `${START}; {wait 0|${STOP}}`],
  [3, `{${STOP}|stop $G slot={a|b} {|crash}|stop}; ${SEND}`],
  [4, `${START} does={fail|reject|reject}; ${SEND}; wait {50|2000}; {${STOP}|${STOP}|letters $G}`],
  [1, `start $G a topics=$T as=grpc does=fail; send $T plain count=2; wait 40000; letters $G`],
  [
    3,
    `start $G a ${AS} filter={A|B|all}; {wait 0|${FAILOVER}; ${SEND}}; start $G b ${AS} filter={A|AB|all}; ` +
      `{wait 0|${FAILOVER}}; send $T plain count=6 ${AT}; wait {300|4000}; stop $G slot={a|b} {|crash}`,
  ],
  [3, `{create $G|create $G|subscribe $G $T}; ${SEND}; {wait 0|${DAYS}|${FAILOVER}}; ${START}`],
  [6, DAYS],
  [
    4,
    `traffic 3; disk {follower|follower|leader|all} {0.8|0.87|0.93|0.97} ${AT}; age {0|0|80}; ${SEND}; ` +
      `{free|free; wait 500; ${FAILOVER}|${FAILOVER}|wait 0}`,
  ],
  [2, `fill ${AT}; ${SEND}; {release broker=0; release broker=1|age 80|${START}|${FAILOVER}}`],
  [3, FAILOVER],
  [1, `outage {3000|8000} ${AT}; ${DAYS}`],
  [
    2,
    `{stop|wait 0}; grow; {wait 0|${FAILOVER}}; send $T plain count=5 broker=1; {wait 0|${DAYS}}`,
  ],
  [2, '{letters $G|resend $G {PULL|POP}}'],
  [1, '{producer start|producer start; wait 31000|producer stop}'],
  [1, `abandon; {wait 0|resume|${DAYS}}`],
  [2, `traffic 3; ${CONSUMED}`],
  [
    2,
    'mqadmin {purgeTopic -t $T --yes|skipAccumulatedMessage -g $G -t $T --dropRetries|discardDeadLetters -g $G --yes|' +
      `deleteSubGroup -c ${CLUSTER} -g $G -r true}; {wait 0|${SEND}; ${DAYS}}`,
  ],
]

export function defaultsScriptOf(seed: number): string[] {
  const random = seededRandom(Math.imul(seed, 0x2c1b3c6d) ^ 0xdef)
  const kinds = ['G', 'H', 'O'].map((group) => {
    return {
      G: group,
      K: one(random, ['push', 'push', 'litePull', 'pop', 'proxy', 'grpc', 'grpc']),
    }
  })
  const fill = (template: string): string[] => {
    const names = {
      ...kinds[one(random, [0, 0, 0, 1, 1, 2])],
      T: one(random, ['T', 'T', 'T', 'U']),
    }
    return expand(random, template, names).split(/ ?; /)
  }
  const setup = '{|replicas=3|replicas=3} {||brokers=2} {||users} {||narrow} last={push|pop|grpc}'
  const lines = fill(`defaults seed=${seed} ${setup}`)
  const all = STEPS.flatMap(([weight, template]) => Array<string>(weight).fill(template))
  lines.push(...fill(`{wait 0|${SEND}}; ${START}; {wait 0|${STOP}}; ${SEND}`))
  for (let left = randomBetween(random, 5, 11); left > 0; left--) {
    lines.push(...fill(one(random, all)))
  }
  if (seed % 25 === 7) lines.push(...fill(ABSENT_PRODUCER))
  return lines
}
