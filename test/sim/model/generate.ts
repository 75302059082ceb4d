/**
 * Draws a script from a seed, without looking at any state. Few names make steps meet each other.
 * Each script favours some kinds of steps, so that these repeat.
 */

import { type Random, randomBetween, seededRandom } from '@ringledger/base'
import { firstSeedOf } from '../broker/features/table.ts'
import { defaultsScriptOf, FIRST_DEFAULTS_SEED } from './defaults/generate.ts'
import { withDeletions, withRunningDeletion } from './deletions.ts'
import { deploymentsScriptOf, FIRST_DEPLOYMENTS_SEED } from './deployments/generate.ts'
import { derivedScriptOf, FIRST_DERIVED_SEED } from './derived/generate.ts'
import { withEmptyNameServer } from './message-groups.ts'
import { withOutages } from './outages.ts'
import { FIRST_QUEUES_SEED, queuesScriptOf } from './queues/generate.ts'
import { CLUSTER, LITE_GROUP, LITE_PARENT } from './script.ts'
import { FIRST_SHAPES_SEED, shapesScriptOf } from './shapes/generate.ts'
import { withLiteSuspects, withSuspects } from './suspects.ts'
import { expand, one } from './templates.ts'

const C = `-c ${CLUSTER}`
const SEND = 'send $T {plain|plain|v1|batch|grpc|mqadmin} count={1|3|4} queue={0|1|3} broker={0|1}'
const RESEND = 'resendDeadLetters {|-m PULL|-m POP}'
const ACL = '-s User:guest -r Topic:Other -a Pub -d Allow'

/**
 * Weights and templates. `{a|b}` is one of its parts; `$T`, `$G` and `$H` are a topic and two
 * consumer groups, and `$Q` is a number of queues.
 */
const STEPS: readonly (readonly [weight: number, template: string])[] = [
  [10, SEND],
  [5, 'send $T {delayed|timer} {late|} count={1|4} queue={0|3} broker={0|1}'],
  [3, 'send $T {commit|rollback|open|recalled} count={1|4} queue={0|3} broker={0|1}'],
  [1, 'commit'],
  [5, 'consume $G topic=$T {|as=$K} {|briefly}'],
  [
    8,
    'consume $G topic=$T {|as=$K} does={fail|fail|postpone|resend|reject|crash|crash} {||briefly}',
  ],
  [2, 'consume $G as=$K does=crash briefly'],
  [1, 'consume Broadcast topic=$T {|briefly}'],
  [1, 'stop $G'],
  [3, 'wait {300|1200}'],
  [2, 'age {1|3}'],
  [3, 'age {30|80|80} busy'],
  [1, 'fillDisk broker={0|1}'],
  [3, 'failover {kill|stop|power} broker={0|1}'],
  [2, 'check; doctor'],
  [3, `mqadmin updateTopic ${C} -t $T {-r $Q|-w $Q|-w 0|-r 1 -w 1|-r 2 -w 2|-r 4 -w 4}`],
  [1, `mqadmin updateTopicList ${C} -t $T {-r $Q|-w $Q|-p 6}`],
  [1, `mqadmin {updateTopic|updateTopicPerm} ${C} -t $T -p {2|4|6|6}`],
  [2, `mqadmin updateTopic ${C} -t $T -a {+retention.time=2h|-retention.time|+store.once=true}`],
  [1, `mqadmin updateTopic ${C} -t $T -a {+tiered.retention.time={5|90}d|-tiered.retention.time}`],
  [2, `mqadmin {updateSubGroup|updateSubGroupList} ${C} -g $G {-s $B|-o $B|-q {0|1|2}|-r {1|16}}`],
  [4, 'mqadmin resetOffsetByTime -g $G -t $T -s {now|0}'],
  [2, 'mqadmin skipAccumulatedMessage -g $G -t $T'],
  [1, `mqadmin updateTopicPerm ${C} -t %RETRY%$G -p {2|4|6}`],
  [1, 'mqadmin cloneGroupOffset -s $G -d $H -t $T'],
  [1, 'mqadmin purgeTopic -t $T --yes'],
  [5, `mqadmin deleteTopic ${C} -t $T`],
  [2, `mqadmin deleteSubGroup ${C} -g $G -r {true|true|false}`],
  [
    3,
    `{|consume G topic=T does=reject;} mqadmin {${RESEND}|${RESEND}|discardDeadLetters} -g G --yes`,
  ],
  [1, `mqadmin setConsumeMode ${C} -t $T -g $G -m {PULL|POP}`],
  [1, 'mqadmin electMaster --brokerName broker-a -b {1|2|3}'],
  [1, 'mqadmin {wipeWritePerm|addWritePerm} -b broker-a'],
  [1, `mqadmin {deleteExpiredCommitLog|cleanExpiredCQ|cleanUnusedTopic} ${C}`],
  [1, `mqadmin updateBrokerConfig ${C} -k fileReservedTime -v {24|100}`],
  [
    1,
    `mqadmin {updateColdDataFlowCtrGroupConfig -v 99999999|removeColdDataFlowCtrGroupConfig} ${C} -g $G`,
  ],
  [1, 'mqadmin {updateKvConfig -s n -k k -v v|deleteKvConfig -s n -k k}'],
  [1, 'mqadmin updateOrderConf -t $T -m {put -v broker-a:2|delete}'],
  [
    1,
    `mqadmin {createUser -u guest -p secret|updateUser -u guest -p other|deleteUser -u guest} ${C}`,
  ],
  [1, `mqadmin {createAcl ${ACL}|updateAcl ${ACL}|deleteAcl -s User:guest} ${C}`],
]

const QUOTA_STEPS: readonly string[] = [
  `mqadmin updateTopic ${C} -t T -a {+quota.send.messages={2|5}|+quota.send.bytes=20B|-quota.send.messages}`,
  `mqadmin updateSubGroup ${C} -g G --attributes +quota.receive.{messages={10|30}|bytes=4KiB}`,
  `mqadmin updateQuota ${C} --default -a +quota.{send.messages=3|receive.messages=20}`,
]

/** Work that outlasts a restart. */
const PENDING =
  '{send $T {delayed|delayed|timer|open} late|consume $G topic=$T does={postpone|crash}}'
const RESTART = 'restart broker={0|1}'
const RESTART_STEPS: readonly string[] = [
  `${RESTART} levels={2|3|3|18}`,
  `${RESTART} levels={2|3|3|18}`,
  `${RESTART} {autoCreateSubscriptionGroup=$B|autoCreateTopicEnable=$B|timerMaxDelaySec=60}`,
  `${RESTART} {brokerPermission={2|4|6}|enableRetryTopicV2=$B}`,
]

const CLUSTER_STEPS: readonly string[] = [
  'spread broker={0|1|1} {now|now|}',
  '{|consume $G topic=$T;} drain broker=0',
  'send $T {plain|plain|timer late|open} broker=1; {|consume $G topic=$T;} drain broker=1',
  'consume {$G|Broadcast} topic=T',
  'mqadmin {deleteSubGroup|updateSubGroup} -b @{0|1} -g $G',
  `{mqadmin {createUser -u guest -p secret|updateQuota --default -a +quota.send.bytes=1MiB} -b @0|doctor}`,
  `{${RESTART_STEPS.join('|')}}`,
  SEND,
]
/** The commands that may go to one broker group only. */
const FOR_ONE = /^mqadmin (updateTopic|updateSubGroup|\w+User|\w+Acl) (?!.* L(ite)? )/

/** Only some scripts have a parent of lite topics. */
const LITE_STEPS: typeof STEPS = [
  [10, 'send L lite count={1|4} broker={0|1}'],
  [10, 'consume Lite topic=L {||does=crash} {|briefly}'],
  [2, `mqadmin updateTopicPerm ${C} -t L -p {2|6}`],
  [2, `mqadmin updateSubGroup ${C} -g Lite -s $B`],
  [2, `mqadmin {deleteTopic -t L|deleteSubGroup -g Lite -r true} ${C}`],
  [4, `{${LITE_PARENT}|${LITE_GROUP}}`],
]

const KEY_ORDER = `mqadmin updateSubGroup ${C} -g G -o true --attributes +order.level=key`
/** Leaves finished messages behind blocked ones. */
const BLOCK_KEYS =
  'send T plain keyed count={4|9} queue={0|1} broker={0|1}; consume G topic=T as=grpc does={fail|crash|crash|reject}'
const KEY_STEPS: readonly string[] = [
  'failover {kill|stop|power} broker={0|1}; check',
  'wait 1200; unblock G',
  'check; doctor',
  'age 80 busy',
  'mqadmin {resetOffsetByTime -g G -t T -s {now|0}|purgeTopic -t T --yes}',
]

export function scriptOf(seed: number): string[] {
  if (seed >= FIRST_DEFAULTS_SEED) return defaultsScriptOf(seed)
  if (seed >= FIRST_QUEUES_SEED) return queuesScriptOf(seed)
  if (seed >= FIRST_DEPLOYMENTS_SEED) return deploymentsScriptOf(seed)
  if (seed >= FIRST_SHAPES_SEED) return shapesScriptOf(seed)
  if (seed >= FIRST_DERIVED_SEED) return derivedScriptOf(seed)
  const script = withOutages(withSuspects(ordinaryScriptOf(seed), seed), seed)
  const keyed =
    seed < firstSeedOf('keys') ? script : withKeyOrder(script, seededRandom(seed ^ 0x6e75))
  return withLiteSuspects(withDeletions(keyed, seededRandom(Math.imul(seed, 0x1d0b5e27))), seed)
}

/** Consumer group G has only gRPC consumers, and is in key order whenever it exists. */
function withKeyOrder([setup = '', create = '', ...rest]: string[], random: Random): string[] {
  for (let left = 3; left > 0; left--) {
    const added = expand(random, `${BLOCK_KEYS}; ${one(random, KEY_STEPS)}`, {}).split('; ')
    rest.splice(randomBetween(random, 0, rest.length), 0, ...added)
  }
  const steps = rest.flatMap((line) => {
    if (/^consume G\b/.test(line)) return `${line.replace(/ as=\w+/, '')} as=grpc`
    return /deleteSubGroup .*-g G\b/.test(line) ? [line, KEY_ORDER] : line
  })
  return withEmptyNameServer(
    withRunningDeletion([setup, create, KEY_ORDER, ...steps], random),
    random,
  )
}

function ordinaryScriptOf(seed: number): string[] {
  const random = seededRandom(Math.imul(seed, 0x2c1b3c6d) ^ 0x5c21b7)
  const names = {
    T: one(random, ['T', 'T', '{T|U}']),
    G: one(random, ['G', 'G', '{G|H}', '{G|Tagged}', '{G|Queried}']),
    H: '{H|G}',
    K: '{pull|pull|grpc|grpc|pop|litePull|orderly}',
    Q: '{1|2|3|4}',
    B: '{true|false}',
  }
  const fill = (template: string): string => expand(random, template, names)
  const replicas = `replicas=3${seed % 3 === 0 ? ' witness' : ''}`
  const setup = fill(
    `cluster seed=${seed} {|||${replicas}} {|||||brokers=2} {||||users} {||bucket} {|configured}`,
  )
  const history = setup.includes('bucket')
    ? '{|-a +tiered.retention.time=90d|-a +tiered.retention.time=90d}'
    : ''
  const byAge = !setup.includes('configured') && seed % 3 === 1 ? ' byAge' : ''
  const lines = [
    setup + byAge,
    fill(`mqadmin updateTopic ${C} -t T -r {2|4|4} -w {2|4|4} ${history}`),
  ]
  const hasLite = random() < 0.1
  const all = [...STEPS, ...(hasLite ? LITE_STEPS : [])].flatMap(([weight, template]) => {
    return Array<string>(weight).fill(template)
  })
  const favourites = Array.from({ length: one(random, [3, 5, 8]) }, () => one(random, all))
  if (hasLite) lines.push(LITE_PARENT, LITE_GROUP)
  if (random() < 0.7) lines.push(fill('consume $G topic=T as=$K'), fill(SEND))
  for (let left = randomBetween(random, 6, 20); left > 0; left--) {
    lines.push(...fill(one(random, random() < 0.5 ? favourites : all)).split('; '))
  }
  // The consumers return at once or days later, and new messages must arrive whatever came before.
  if (random() < 0.3) lines.push('age 80 busy')
  if (random() < 0.7) lines.push(fill(SEND))
  // It is last, because the model does not know which consumed messages can still be replayed.
  if (seed % 4 === 0 && setup.includes('configured')) lines.push('drainDisks')
  if (seed % 4 === 1) return withQuotas(lines, seededRandom(seed))
  if (seed % 4 === 2) return withRestarts(lines, random, fill)
  return seed % 4 === 3 ? withSecondBrokerGroup(lines, random, fill) : lines
}

type Fill = (template: string) => string

function withRestarts(lines: string[], random: Random, fill: Fill): string[] {
  for (let left = randomBetween(random, 1, 3); left > 0; left--) {
    const added = fill(`${PENDING}; ${one(random, RESTART_STEPS)}`).split('; ')
    lines.splice(randomBetween(random, 2, lines.length + 1), 0, ...added)
  }
  return lines.with(0, `${lines[0]} levels=18`)
}

/** In half of these scripts, it gets its first topic only after the consumers have started. */
function withSecondBrokerGroup(script: string[], random: Random, fill: Fill): string[] {
  const [setup = '', create = '', ...rest] = script
  // Each step costs more, so there are fewer.
  const lines = rest.slice(0, 12).map((line) => {
    return FOR_ONE.test(line) ? line.replace(C, fill(`{${C}|-b @{0|1}}`)) : line
  })
  for (let left = 4; left > 0; left--) {
    const added = fill(one(random, CLUSTER_STEPS)).split('; ')
    lines.splice(randomBetween(random, 0, lines.length + 1), 0, ...added)
  }
  const first = fill(`${setup.replace(' brokers=2', '')} brokers=2 levels=18 {|closed}`)
  const groups = (first.includes('closed') ? ['G', 'Broadcast'] : []).map((group) => {
    return fill(`mqadmin updateSubGroup {-b @0|-b @0|-b @0|${C}} -g ${group}`)
  })
  if (random() < 0.5) return [first, create, ...groups, ...lines]
  const growth = fill(`consume {$G|Broadcast} topic=T; {spread broker=1 now|${create}}`).split('; ')
  return [first, create.replace(C, '-b @0'), ...groups, ...growth, ...lines]
}

/** The rates are so low that sends are delayed, and responses are cut to a few messages. */
function withQuotas(lines: string[], random: Random): string[] {
  for (let left = 4; left > 0; left--) {
    const line = expand(random, one(random, QUOTA_STEPS), {})
    lines.splice(randomBetween(random, 2, lines.length), 0, line)
  }
  return lines
}
