/**
 * Sends and consumes under random faults. The seed decides the faults and the calls, but not how
 * the sockets interleave them. `MESSAGING_SEEDS=from,count` runs other seeds.
 */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { setImmediate } from 'node:timers'
import { inflateSync } from 'node:zlib'
import { seededRandom } from '@ringledger/base'
import { ResponseCode } from '@ringledger/protocol'
import { FakeCluster } from './cluster-fake.ts'
import { connect } from './index.ts'

const [FROM, COUNT] = (process.env.MESSAGING_SEEDS ?? '1,12').split(',').map(Number)
const SENDS = 400
const CONCURRENCY = 6
const nextTurn = () => new Promise((wake) => setImmediate(wake))

function addFaults(cluster, random, mayResize) {
  for (const server of cluster.nameServers) {
    server.fault = () => (random() < 0.1 ? 'reset' : undefined)
  }
  for (const group of cluster.groups) {
    // As in a rolling upgrade.
    group.deduplicatesEach = [random() < 0.7, random() < 0.7]
    group.fault = (request) => {
      const die = random()
      if (die < 0.03) return 'reset'
      if (die < 0.07) return 'lose'
      if (die < 0.09) return { code: ResponseCode.SYSTEM_BUSY }
      if (die < 0.11 && request.ext.b !== undefined) {
        if (random() < 0.5) group.serve(request)
        return { code: ResponseCode.SERVICE_NOT_AVAILABLE, remark: 'LEADERSHIP_LOST' }
      }
      if (die > 0.98) group.leader = 1 - group.leader
      if (die > 0.96 && mayResize) group.writeQueues = 1 + Math.floor(random() * 4)
      return undefined
    }
  }
}

async function sendRandomly(topic, random) {
  const sends = []
  for (let n = 0; n < SENDS; n++) {
    const die = random()
    const controller = random() < 0.08 ? new AbortController() : undefined
    const orderKey = die < 0.6 ? `key-${Math.floor(random() * 8)}` : undefined
    const options = {
      orderKey,
      signal: controller?.signal,
      id: n % 5 === 0 ? `id-${n}` : undefined,
    }
    const padding = random() < 0.02 ? 'illegal' : 'x'.repeat(random() < 0.03 ? 5_000 : 1)
    const send = { n, orderKey, isIllegal: padding === 'illegal', isAborted: !!controller }
    send.done = topic.send([n, padding], { ...options, delayMs: die > 0.9 ? 1 : undefined }).then(
      (receipt) => Object.assign(send, { receipt }),
      (error) => Object.assign(send, { error, callsAtFailure: sends.length }),
    )
    sends.push(send)
    while (random() < 0.3) await nextTurn()
    controller?.abort()
    if (random() < 0.05) await send.done
  }
  await Promise.all(sends.map(({ done }) => done))
  return sends
}

function checkSends(sends, stored, mayResize) {
  for (const { n, orderKey, receipt, error, isIllegal, isAborted, callsAtFailure } of sends) {
    const copies = stored.filter((one) => one.n === n)
    assert.ok(copies.length <= 1, `${n} is stored twice`)
    if (receipt !== undefined) {
      const { id, brokerName, queueId, offset } = copies[0].message
      const queueOffset = receipt.queueOffset && offset
      assert.deepEqual(receipt, { id, brokerName, queueId, queueOffset })
      continue
    }
    if (!error.mayStillCommit) assert.equal(copies.length, 0, `${n} is stored: ${error}`)
    const isExplained =
      (error.code === 'ABORTED' && isAborted) ||
      (error.code === 'BAD_REQUEST' && isIllegal) ||
      (error.code === 'NO_PERMISSION' && mayResize) ||
      (error.code === 'PREDECESSOR_FAILED' && orderKey !== undefined)
    assert.ok(isExplained, `${n}: ${error.code} ${error.message}`)
    if (orderKey === undefined || copies.length > 0) continue
    const overtaking = stored.filter((one) => one.n > n && one.n < callsAtFailure)
    assert.ok(!overtaking.some((one) => sends[one.n].orderKey === orderKey), `${n} is overtaken`)
  }
}

function checkKeyOrder(sends, numbers) {
  const lastOfKeys = new Map()
  for (const n of numbers.filter((one) => sends[one].orderKey !== undefined)) {
    assert.ok(n > (lastOfKeys.get(sends[n].orderKey) ?? -1), `${n} is out of order`)
    lastOfKeys.set(sends[n].orderKey, n)
  }
}

async function run(t, seed) {
  const random = seededRandom(seed)
  const [isOrdered, mayResize] = [seed % 3 === 0, seed % 3 === 1]
  const cluster = new FakeCluster(2)
  Object.assign(cluster.config, { consumeMessageOrderly: isOrdered, retryMaxTimes: 3 })
  const nameServers = await cluster.start()
  t.after(() => cluster.stop())
  const client = await connect({ nameServers, sendTimeoutMs: 600_000, onError() {} })
  t.after(() => client.close())
  addFaults(cluster, random, mayResize)
  const topic = client.topic('t', { valueEncoding: 'json', compress: true })
  const [succeeded, running] = [new Map(), new Set()]
  let mostRunning = 0
  const handler = async ({ id, value: [n], signal }) => {
    running.add(signal)
    mostRunning = Math.max(mostRunning, [...running].filter((one) => !one.aborted).length)
    while (random() < 0.5) await nextTurn()
    running.delete(signal)
    if (n % 97 === 0 || random() < 0.05) throw new Error('no')
    if (!signal.aborted && !succeeded.has(id)) succeeded.set(id, n)
  }
  const options = { group: 'g', concurrency: CONCURRENCY, invisibleMs: 1_000 }
  const first = topic.consume(options, handler)
  const sends = await sendRandomly(topic, random)
  await first.close()
  const { promise: drained, resolve } = Promise.withResolvers()
  const { fault } = cluster.groups[0].replicas[0]
  cluster.groups[0].fault = (request) => {
    if (cluster.log.every(({ isAcknowledged }) => isAcknowledged)) resolve()
    return fault(request)
  }
  await Promise.race([drained, topic.consume(options, handler).closed])
  await client.close()

  const decode = ({ body, sysFlag }) => JSON.parse(sysFlag === 0 ? body : inflateSync(body))[0]
  const stored = cluster.log.map((message) => ({ message, n: decode(message) }))
  checkSends(sends, stored, mayResize)
  checkKeyOrder(
    sends,
    stored.map(({ n }) => n),
  )
  assert.ok(stored.length > SENDS / 4 && mostRunning <= CONCURRENCY)
  for (const { id, isDead, isAcknowledged, deliveries } of cluster.log) {
    assert.ok(!isAcknowledged || isDead || succeeded.has(id), `${id} is lost after ${deliveries}`)
  }
  // A dead letter whose acknowledgement is lost can still succeed, after its successors.
  const alive = [...succeeded].filter(([id]) => !cluster.log.find((one) => one.id === id).isDead)
  if (isOrdered)
    checkKeyOrder(
      sends,
      alive.map(([, n]) => n),
    )
}

describe('nothing is lost, repeated or reordered', { concurrency: 12 }, () => {
  for (let seed = FROM; seed < FROM + COUNT; seed++) test(`seed ${seed}`, (t) => run(t, seed))
})
