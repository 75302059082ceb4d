/** Steps in which messages time out beside a bad one, until that has used up its attempts. */
import { randomBetween, seededRandom } from '@ringledger/base'
import { CLUSTER } from './script.ts'

/** A crashed push consumer's messages return as late as those that have timed out. */
const TIMEOUT = 'wait 1200'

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
