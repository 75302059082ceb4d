/**
 * Steps in which messages time out beside a bad one, until that has used up its attempts, and the
 * evidence that good messages have come that close to the dead-letter queue.
 */
import { randomBetween, seededRandom } from '@ringledger/base'
import type { Cluster } from './cluster.ts'
import type { Debt } from './model.ts'
import { CLUSTER, LITE_GROUP, LITE_PARENT } from './script.ts'
import type { Site } from './site.ts'

export type Order = 'no order' | 'queue order' | 'key order' | 'lite topics'

/** A crashed push consumer's messages return as late as those that have timed out. */
const TIMEOUT = 'wait 1200'
const WILDCARD = `mqadmin updateSubGroup -c ${CLUSTER} -g Lite --attributes +lite.sub.wildcard=true`

/** Adds them to every fifth script. */
export function withSuspects(script: string[], seed: number): string[] {
  if (seed % 5 !== 0) return script
  const random = seededRandom(Math.imul(seed, 0x3d4d51cb))
  const one = (...texts: string[]): string => texts[randomBetween(random, 0, texts.length)] ?? ''
  const consume = 'consume G topic=T as=grpc'
  const added = [
    `mqadmin updateSubGroup -c ${CLUSTER} -g G -r ${one('1', '1', '2')}${one('', ' -o true')}`,
    consume,
    `send T plain keyed count=4 queue=${one('0', '1')}`,
    `${consume} does=${one('stop', 'die', 'miss')}`,
  ]
  for (let left = 2; left > 0; left--) {
    if (random() < 0.25) added.push('failover kill')
    added.push(TIMEOUT, `${consume} does=${one('stop', 'die')}`)
  }
  // The first lines create the cluster and the topic.
  return script.toSpliced(randomBetween(random, 2, script.length), 0, ...added)
}

/** Spreads the same for lite topics over every seventh script, so that other steps come between. */
export function withLiteSuspects(script: string[], seed: number): string[] {
  if (seed % 7 !== 3) return script
  const random = seededRandom(Math.imul(seed, 0x51ed270b))
  const one = (...texts: string[]): string => texts[randomBetween(random, 0, texts.length)] ?? ''
  const consume = (...conducts: string[]): string => {
    const conduct = one(...conducts)
    const protocol = conduct === 'die' ? 'grpc' : one('grpc', 'grpc', 'pop')
    return `consume Lite topic=L as=${protocol} does=${conduct}`
  }
  const send = (): string => `send L lite count=${one('4', '6')} broker=${one('0', '1')}`
  const group = `${LITE_GROUP} -r ${one('1', '1', '2')}`
  const create = [LITE_PARENT, group, ...(seed % 11 < 2 ? [WILDCARD] : []), consume('ack')]
  const parts = [[...create, send(), consume('stop', 'die', 'miss')]]
  for (let left = 3; left > 0; left--) {
    const between = one('', '', send(), `failover ${one('kill', 'stop', 'power')}`)
    const last = consume('stop', 'stop', 'die', 'die', one('miss', 'fail', 'postpone', 'reject'))
    parts.push([between, TIMEOUT, last].filter(Boolean))
  }
  // Only gRPC makes dead letters.
  parts.push([TIMEOUT, 'consume Lite topic=L as=grpc does=stop'])
  const places = parts.map(() => randomBetween(random, 2, script.length)).sort((a, b) => a - b)
  return script.flatMap((line, at) => [...parts.filter((_, i) => places[i] === at).flat(), line])
}

/** In each of them, a message that no handler had seen was consumed in its last attempt. */
export const SITUATIONS: readonly string[] = [
  ...['no order', 'queue order', 'lite topics'].flatMap((order) =>
    ['stop', 'die', 'miss', 'a failover'].map((cause) => `a suspect with ${order} and ${cause}`),
  ),
  ...['users', 'two broker groups', 'a bucket', 'three replicas', 'aging'].map(
    (feature) => `a suspect with lite topics and ${feature}`,
  ),
]
/** Those of this thread's current script. */
export const reached: Set<string> = new Set()

/** Follows the messages that a consumer has left without calling a handler. */
export class Bystanders {
  readonly #cluster: Cluster
  readonly #abandoned = new Map<Debt, { conducts: string[]; leader: unknown; offsetMs: number }>()

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  onAbandoned(debt: Debt, { broker }: Site, conduct: string): void {
    const { offsetMs } = this.#cluster.loop.director.host
    const first = { conducts: [], leader: broker.leader?.process, offsetMs }
    this.#abandoned.getOrInsert(debt, first).conducts.push(conduct)
  }

  /** It was consumed in its last attempt. */
  onSaved(debt: Debt, { broker }: Site, order: Order): void {
    const first = this.#abandoned.get(debt)
    if (first === undefined) return
    const { hasUsers, brokers, loop } = this.#cluster
    const features = {
      'a failover': first.leader !== broker.leader?.process,
      aging: first.offsetMs !== loop.director.host.offsetMs,
      users: hasUsers,
      'two broker groups': brokers.length > 1,
      'a bucket': broker.bucket !== undefined,
      'three replicas': broker.nodes.length > 1,
    }
    const present = Object.entries(features).flatMap(([name, is]) => (is ? name : []))
    for (const one of [...first.conducts, ...present]) {
      reached.add(`a suspect with ${order} and ${one}`)
    }
  }
}
