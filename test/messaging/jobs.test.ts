/**
 * Random handlers, restarts and pauses of the real client, and outbox relays that repeat rows.
 * They run with users on three replicas, every other seed also on a second broker group, and
 * retention deletes whatever it may. The seed decides the calls, but not how the sockets interleave
 * them. `JOB_SEEDS=from,count` runs others.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { after, before, describe, test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { type Client, connect, RetryAfter, Unrecoverable } from '@ringledger/messaging'
import { RequestCode } from '@ringledger/protocol'
import { Cluster, STEADY_LEADER } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { ask } from '../harness/name-server.ts'
import { scheduleAtRandom } from './scheduled-jobs.ts'
import { ADMIN, range, Site, USER_SETTINGS } from './site.ts'

const [FROM, COUNT] = (process.env.JOB_SEEDS ?? '1,18').split(',').map(Number)
const JOBS = 40
const ORDERS = {
  none: {},
  queue: { consumeMessageOrderly: true },
  key: { consumeMessageOrderly: true, attributes: { '+order.level': 'key' } },
}
/** A few dozen jobs fill a segment, which expires at once. */
const RETENTION = {
  ...{ mappedFileSizeCommitLog: '98304', maxMessageSize: '32768' },
  ...{ fileReservedTime: '0', deleteWhen: range(24).join(';'), cleanResourceInterval: '200' },
}
const PADDING = { padding: 'x'.repeat(1_000) }
const nextTurn = () => new Promise(setImmediate)
const [site, secondSite] = [new Site(), new Site()]
let [cluster, second]: Cluster[] = []
let admin: Client

before(async () => {
  const innerClientAuthenticationCredentials = JSON.stringify(ADMIN)
  const users = { ...USER_SETTINGS, innerClientAuthenticationCredentials }
  const settings = { ...STEADY_LEADER, ...RETENTION, ...users }
  cluster = await Cluster.start({ nodes: 3, settings })
  second = await Cluster.start({ nodes: 1, settings, beside: { cluster, name: 'Second' } })
  site.nameServer = secondSite.nameServer = cluster.nameServer
  site.broker = cluster.addressOf(await cluster.leader())
  secondSite.broker = second.addressOf('n0')
  admin = await connect({ ...site.options, tls: undefined, credentials: ADMIN })
})
after(async () => {
  await admin?.close()
  await second?.stop()
  await cluster?.stop()
})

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

async function prepare(t, seed: number, retries: number) {
  const order = Object.keys(ORDERS)[seed % 3]
  const config = { ...ORDERS[order], retryMaxTimes: retries }
  const options = { queues: 2, attributes: '+store.once=true', group: config }
  const group = await site.create(options)
  const credentials = await site.createWorker(group)
  if (seed % 2 === 0) {
    await secondSite.create({ ...options, name: group })
    await secondSite.createWorker(group)
    const route = { code: RequestCode.GET_ROUTEINFO_BY_TOPIC, ext: { topic: group } }
    const isKnown = async () => (await ask(site.nameServer, route)).body.includes('Second')
    await eventually(async () => (await isKnown()) || undefined, { what: `the route of ${group}` })
  }
  const open = async () => {
    const { client } = await site.connect(t, { tls: undefined, credentials })
    return client.topic(group, { valueEncoding: 'json' })
  }
  const scheduler = seed % 2 === 0 ? await prepareScheduler(t, `${group}-timers`) : undefined
  return { seed, order, retries, group, scheduler, topics: [await open(), await open()] }
}

async function prepareScheduler(t, name: string) {
  const [credentials] = await Promise.all([site, secondSite].map((one) => one.createOwner(name)))
  const { client } = await site.connect(t, { tls: undefined, credentials })
  const topics = { [name]: { queues: 1, deduplicate: true } }
  await client.declare({ topics, groups: { [name]: {} } })
  return { client, name }
}

/** Each of the topic handles sends all jobs, a little ahead of the workers, and some of them twice. */
async function relay({ group, topics }, keys: string[], random, ended: Set<number>): Promise<void> {
  // Deduplication needs the first copy, so a consumer group keeps the log meanwhile.
  const keeper = admin.group(`${group}-keeper`)
  await keeper.seek(group, new Date(0))
  const optionsOf = (job) => ({ id: `job-${job}`, orderKey: keys[job], properties: PADDING })
  const sendInParts = async (topic) => {
    for (let sent = 0; sent < JOBS;) {
      const what = `the end of ${sent - 20} jobs of ${group}`
      await eventually(async () => ended.size >= sent - 20 || undefined, { what, pauseMs: 20 })
      const from = Math.max(0, sent - randomBetween(random, 0, 4))
      sent = Math.min(JOBS, sent + randomBetween(random, 1, 16))
      await topic.sendAll(range(sent).slice(from), optionsOf)
    }
  }
  await Promise.all(topics.map(sendInParts))
  await keeper.seek(group, new Date(Date.now() + 3_600_000))
}

/** Workers that are restarted and paused after random calls, until every job has ended. */
async function run(setup, onCall?: () => void) {
  const { seed, group, scheduler, topics } = setup
  const random = seededRandom(seed)
  const keys = range(JOBS).map(() => `key-${randomBetween(random, 0, 5)}`)
  const [calls, ended, allEnded] = [[], new Set(), Promise.withResolvers()]
  const workers = topics.map((topic) => ({ topic }))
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
  for (const worker of workers) restart(worker, 0)
  await Promise.all(workers.map(({ consumer }) => consumer.ready))
  const progress = (part: number) =>
    eventually(async () => ended.size >= part * JOBS || undefined, { what: `the jobs of ${group}` })
  const schedules =
    scheduler && scheduleAtRandom({ ...scheduler, seed, hasFaults: !!onCall, progress })
  await Promise.all([relay(setup, keys, random, ended), schedules])
  await allEnded.promise
  return { ...setup, calls }
}

/** By job, with their reasons. */
async function deadLetters(group: string, expectedCount: number): Promise<Map<number, string>> {
  const list = async () => {
    const letters = await Array.fromAsync(admin.group(group).deadLetters())
    const reasons = new Map(letters.map(({ value, reason }) => [Number(value), reason]))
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
      const result = await run(await prepare(t, seed, [0, 1, 3][Math.floor(seed / 3) % 3]))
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
  // A response that a failover loses has used an attempt.
  const setups = await Promise.all(range(6).map((at) => prepare(t, FROM + at, 100)))
  const results = await Promise.all(setups.map((setup) => run(setup, onCall)))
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

test('retention has deleted segments of both broker groups', () => {
  for (const store of [cluster.storeOf('n0'), second.storeOf('n0')]) {
    const segments = readdirSync(store, { recursive: true }).filter((path) =>
      /data.\d{20}$/.test(path),
    )
    assert.ok(segments.length > 0 && !segments.some((path) => /0{20}$/.test(path)), `${segments}`)
  }
})
