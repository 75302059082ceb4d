/**
 * Random handlers, restarts and pauses of the real client, on three replicas with users. The seed
 * decides the calls, but not how the sockets interleave them. `JOB_SEEDS=from,count` runs others.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, before, describe, test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { RetryAfter, Unrecoverable } from '@ringledger/messaging'
import { decodeMessage, msgTotalSize, PropertyName, RequestCode } from '@ringledger/protocol'
import { Cluster, STEADY_LEADER } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { ADMIN, range, Site, USER_SETTINGS } from './site.ts'

const [FROM, COUNT] = (process.env.JOB_SEEDS ?? '1,18').split(',').map(Number)
const JOBS = 40
const ORDERS = {
  none: {},
  queue: { consumeMessageOrderly: true },
  key: { consumeMessageOrderly: true, attributes: { '+order.level': 'key' } },
}
const nextTurn = () => new Promise(setImmediate)
const site = new Site()
let cluster: Cluster

before(async () => {
  const innerClientAuthenticationCredentials = JSON.stringify(ADMIN)
  const settings = { ...STEADY_LEADER, ...USER_SETTINGS, innerClientAuthenticationCredentials }
  cluster = await Cluster.start({ nodes: 3, settings })
  site.nameServer = cluster.nameServer
  site.broker = cluster.addressOf(await cluster.leader())
})
after(() => cluster.stop())

function compute(forMs: number): void {
  for (const untilMs = performance.now() + forMs; performance.now() < untilMs;);
}

async function work(die: number, signal: AbortSignal): Promise<void> {
  if (die < 0.5) await nextTurn()
  if (die < 0.03) compute(25)
  else if (die < 0.06 && !signal.aborted) await once(signal, 'abort')
  else if (die < 0.08) throw new Unrecoverable('never')
  else if (die < 0.14) throw new RetryAfter(20)
  else if (die < 0.22 || die > 0.92) throw new Error('not now')
}

function outcomeOf(error: unknown): string {
  if (error === undefined) return 'done'
  if (error instanceof Unrecoverable) return 'unrecoverable'
  return error instanceof RetryAfter || error.code === 'CLOSED' ? 'returned' : 'failed'
}

/** Workers that are restarted and paused after random calls, until every job has ended. */
async function run(t, seed: number, onCall?: () => void) {
  const random = seededRandom(seed)
  const order = Object.keys(ORDERS)[seed % 3]
  // A response that a failover loses has used an attempt.
  const retries = onCall ? 100 : [0, 1, 3][Math.floor(seed / 3) % 3]
  const group = await site.create({
    queues: 2,
    group: { ...ORDERS[order], retryMaxTimes: retries },
  })
  const credentials = await site.createWorker(group)
  const open = async () => {
    const { client } = await site.connect(t, { tls: undefined, credentials })
    return client.topic(group, { valueEncoding: 'json' })
  }
  const keys = range(JOBS).map(() => `key-${randomBetween(random, 0, 5)}`)
  const [calls, ended, allEnded] = [[], new Set(), Promise.withResolvers()]
  const workers = []
  const restart = (worker, timeoutMs: number) => {
    const closed = worker.consumer?.close({ timeoutMs })
    const concurrency = randomBetween(random, 1, 6)
    const prefetch = randomBetween(random, 0, 20)
    const times = { invisibleMs: onCall ? 4_000 : 600_000, timeoutMs: 1_000 }
    worker.consumer = worker.topic.consume({ group, concurrency, prefetch, ...times }, handle)
    return closed
  }
  const disturb = async (die: number) => {
    const worker = workers[randomBetween(random, 0, workers.length)]
    if (ended.size === JOBS) return
    if (die < 0.1) await restart(worker, die < 0.05 ? 0 : 30_000)
    else if (die < 0.2) {
      const { consumer } = worker
      consumer.pause()
      for (const _ of range(randomBetween(random, 0, 50))) await nextTurn()
      consumer.resume()
    }
  }
  async function handle({ value: job, attempt, isLastAttempt, signal }) {
    const call = { job, attempt, outcome: 'running', hasEarlierEnded: true }
    call.hasEarlierEnded = range(job).every((one) => keys[one] !== keys[job] || ended.has(one))
    calls.push(call)
    const end = (error?: unknown) => {
      if (call.outcome !== 'running') return
      call.outcome = outcomeOf(error)
      const isDead = call.outcome === 'failed' && isLastAttempt
      if (isDead || ['done', 'unrecoverable'].includes(call.outcome)) ended.add(job)
      if (ended.size === JOBS) allEnded.resolve()
    }
    signal.addEventListener('abort', () => end(signal.reason))
    onCall?.()
    nextTurn().then(() => disturb(random()))
    try {
      await work(random(), signal)
    } catch (error) {
      end(error)
      throw error
    }
    end()
  }
  const topic = await open()
  await topic.sendAll(range(JOBS), (job) => ({ orderKey: keys[job] }))
  workers.push({ topic }, { topic: await open() })
  for (const worker of workers) restart(worker, 0)
  await allEnded.promise
  return { group, order, retries, calls }
}

/** By job, with their reasons. */
async function deadLetters(group: string, expectedCount: number): Promise<Map<number, string>> {
  const list = async () => {
    const reasons = new Map<number, string>()
    const ext = { group, queueId: '0', fromOffset: '0', toOffset: `${2 * JOBS}` }
    const { body } = await site.admin(RequestCode.GET_DEAD_LETTERS, ext)
    for (let at = 0; at < body.length; at += msgTotalSize(body, at)) {
      const letter = decodeMessage(body, at)
      reasons.set(Number(letter.body), letter.properties.get(PropertyName.FAILURE_REASON))
    }
    return reasons.size >= expectedCount ? reasons : undefined
  }
  return await eventually(list, { what: `the dead letters of ${group}` })
}

function checkOrder({ order, calls }): void {
  if (order === 'none') return
  const early = calls.find(({ hasEarlierEnded }) => !hasEarlierEnded)
  assert.equal(early, undefined, 'a job has started before an earlier one of its key had ended')
}

async function checkCalm({ group, retries, calls }): Promise<void> {
  const dead = []
  for (const [job, own] of Map.groupBy(calls, ({ job }) => job)) {
    const history = JSON.stringify(own)
    let failures = 0
    for (const [at, { attempt, outcome }] of own.entries()) {
      assert.equal(attempt, failures + 1, history)
      if (outcome === 'failed') failures += 1
      const isLast = outcome === 'done' || outcome === 'unrecoverable' || failures > retries
      assert.equal(isLast, at === own.length - 1, history)
    }
    if (own.at(-1).outcome !== 'done') dead.push(job)
  }
  const letters = await deadLetters(group, dead.length)
  assert.deepEqual(new Set(letters.keys()), new Set(dead))
  for (const reason of letters.values()) assert.match(reason, /^(never|not now|it took more)/)
}

describe('without a fault, attempts are the failed calls, and no job runs twice', {
  concurrency: 6,
}, () => {
  for (let seed = FROM; seed < FROM + COUNT; seed++) {
    test(`seed ${seed}`, async (t) => {
      const result = await run(t, seed)
      checkOrder(result)
      await checkCalm(result)
    })
  }
})

test('mqadmin shows why a job has failed', async (t) => {
  const group = await site.create({ group: { retryMaxTimes: 0 } })
  const topic = (await site.connect(t, { tls: undefined, credentials: ADMIN })).client.topic(group)
  await topic.send(Buffer.from('1'))
  topic.consume({ group }, () => Promise.reject(new Error('550\u0001no such\nmailbox')))
  await deadLetters(group, 1)
  const table = await mqadminAt(cluster, ['deadLetterList', '-g', group], ADMIN)
  assert.match(table, /Reason\n.* 550 no such mailbox/)
})

test('through failovers, keys keep their order, and only failed jobs become dead letters', async (t) => {
  let [count, failovers] = [0, Promise.resolve()]
  const failOver = async (signal: 'SIGKILL' | 'SIGTERM') => {
    const leader = await cluster.leader()
    await cluster.kill(leader, signal)
    await cluster.restart(leader)
  }
  const onCall = () => {
    const signal = { 100: 'SIGKILL', 200: 'SIGTERM' }[++count]
    if (signal !== undefined) failovers = failovers.then(() => failOver(signal))
  }
  const results = await Promise.all(range(6).map((at) => run(t, FROM + at, onCall)))
  await failovers
  site.broker = cluster.addressOf(await cluster.leader())
  for (const result of results) {
    checkOrder(result)
    const given = result.calls.filter(({ outcome }) => outcome === 'unrecoverable')
    const done = new Set(result.calls.filter((one) => one.outcome === 'done').map(({ job }) => job))
    const letters = await deadLetters(result.group, JOBS - done.size)
    for (const job of range(JOBS)) {
      assert.ok(done.has(job) || letters.has(job), `${job} is lost`)
      assert.ok(!letters.has(job) || given.some((one) => one.job === job), `${job} has not failed`)
    }
  }
})
