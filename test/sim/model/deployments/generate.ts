/** Draws the deployments of one consumer group, whose instances come and go with their filters. */
import { randomBetween, seededRandom } from '@ringledger/base'
import { expand, one } from '../templates.ts'

export const FIRST_DEPLOYMENTS_SEED = 480_000_000

const SEND = 'send count={3|8|20}'
const START = 'start {a|b|c} as=$K filter=$F'
const FAILOVER = 'failover {kill|stop|power} broker={0|1}'

/** Weights and templates. `$K` is a kind of consumer, and `$F` a filter. */
const STEPS: readonly (readonly [weight: number, template: string])[] = [
  [5, SEND],
  [5, `${START}; ${SEND}`],
  [3, 'stop {a|b|c} {|crash}'],
  [2, `refilter {a|b|c} filter=$F; ${SEND}`],
  [3, `${SEND}; ${FAILOVER}; ${SEND}; wait {500|3000}`],
  [1, 'change'],
  [2, 'wait {300|3000}'],
]

export function deploymentsScriptOf(seed: number): string[] {
  const random = seededRandom(Math.imul(seed, 0x2c1b3c6d) ^ 0xde9107)
  const pulls = seed % 2 === 0
  const names = {
    K: pulls ? '{push|push|litePull}' : '{pop|proxy|grpc|grpc}',
    F: '{A|A|B|AB|all|queryA|queryBC}',
  }
  const fill = (template: string): string[] => expand(random, template, names).split('; ')
  const order = pulls ? '' : '{||order=queue|order=key}'
  const lines = fill(`deployments seed=${seed} {|replicas=3} {|||brokers=2} {|users} ${order}`)
  lines.push(...fill(`${SEND}; {change|${FAILOVER}|wait 300}; ${SEND}; ${START}`))
  const all = STEPS.flatMap(([weight, template]) => Array<string>(weight).fill(template))
  for (let left = randomBetween(random, 4, 9); left > 0; left--) {
    lines.push(...fill(one(random, all)))
  }
  return lines
}
