/** Random schedules, cancellations and resent dead letters, beside the other jobs of a seed. */
import assert from 'node:assert/strict'
import { randomBetween, seededRandom } from '@ringledger/base'
import { type Client, Unrecoverable } from '@ringledger/messaging'
import { eventually } from '../harness/eventually.ts'
import { range } from './site.ts'

const YEAR_MS = 365 * 86_400_000
const ROUNDS = 10

export interface Scheduling {
  readonly client: Client
  /** Of the topic and the consumer group. */
  readonly name: string
  readonly seed: number
  readonly hasFaults: boolean
  /** Resolves when the other jobs have come so far, from 0 to 1. */
  progress(part: number): Promise<unknown>
}

export async function scheduleAtRandom(scheduling: Scheduling): Promise<void> {
  const { client, name, seed, hasFaults, progress } = scheduling
  const random = seededRandom(seed)
  const [topic, group] = [client.topic(name, { valueEncoding: 'json' }), client.group(name)]
  const [calls, done] = [[], new Set<number>()]
  await using consumer = topic.consume({ group: name, invisibleMs: 8_000 }, ({ value }) => {
    const isFirst = !calls.includes(value)
    calls.push(value)
    if (isFirst && value % 3 === 0) throw new Unrecoverable('resend it')
    done.add(value)
  })
  await consumer.ready
  const far = { id: 'far', deliverAt: new Date(Date.now() + YEAR_MS) }
  await topic.send(-1, far)
  const [expected, cancelled] = [new Set<number>(), new Set([-1])]
  for (const value of range(ROUNDS)) {
    await progress(value / ROUNDS)
    const options = {
      id: `near-${value}`,
      deliverAt: new Date(Date.now() + [0, 20, 60, 500][randomBetween(random, 0, 4)]),
    }
    await topic.send(value, options)
    const outcome = await topic.cancel(options.id)
    // Retention may have deleted a delivered message, or a cancellation whose response was lost.
    if (outcome === 'not-found' && hasFaults) continue
    if (outcome !== 'cancelled') expected.add(value)
    else if (random() < 0.5) cancelled.add(value)
    else await topic.send(value, options).then(() => expected.add(value))
    if (random() < 0.3) await topic.cancel(far.id).then(() => topic.send(-1, far))
  }
  await progress(1)
  const last = await topic.cancel(far.id)
  assert.ok(last === 'cancelled' || (hasFaults && last === 'not-found'), last)
  const endMs = Date.now() + 500
  const isOver = async () => {
    for await (const letter of group.deadLetters()) await letter.resend()
    return (expected.isSubsetOf(done) && Date.now() > endMs && !(await group.lag())) || undefined
  }
  await eventually(isOver, { what: `the scheduled jobs ${[...expected]} of ${name}` })
  assert.deepEqual(cancelled.intersection(new Set(calls)), new Set())
  const once = [...expected].flatMap((value) => (value % 3 === 0 ? [value, value] : [value]))
  if (!hasFaults) assert.deepEqual(calls.sort(), once.sort())
}
