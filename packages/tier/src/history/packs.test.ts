import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { encodeMessage, messageParts, messageSize } from '@ringledger/protocol'
import { FakeObjectStore } from '../objects/object-store-fake.ts'
import { packKey, packOfName, packRunsOf, spanRunsOf } from './contract.ts'
import { inlineWorkers } from './pack-workers.ts'
import { BucketPacks } from './packs.ts'

const workers = await inlineWorkers()
const SEEDS = Number(process.env.PACK_SEEDS ?? 6)
const TOPICS = ['dense', 'wide', 'sparse']

/** Writes packs as an uploader does, and keeps a plain list of their messages as the oracle. */
class World {
  store = new FakeObjectStore({ faultOf: (operation) => this.faultOf(operation) })
  faultOf = (_operation) => undefined
  classes = new Map([0, 1].map((id) => [id, { nextPack: 0, writers: [] }]))
  topics = new Map()
  messages = []
  ends = new Map()
  position = 2 ** 50
  timeMs = 1_800_000_000_000
  term = 1

  constructor(seed, limits = {}) {
    this.random = seededRandom(seed)
    this.limits = {
      packsPerIndex: this.pick([1, 2, 4, 8, 64]),
      blockBytes: this.pick([200, 1_000, 65_536]),
      pageBytes: this.pick([1, 200, 32_768]),
      cacheBytes: this.pick([0, 500_000, 50_000_000]),
      maxRequests: this.pick([1, 32]),
      retryPausesMs: [0, 0, 0],
      ...limits,
    }
    this.restart()
    this.open = [this.packs.open(), this.packs.open()]
    for (const topic of TOPICS) this.changeClass(topic, 0)
  }

  below = (end) => randomBetween(this.random, 0, end)
  pick = (values) => values[this.below(values.length)]
  spansOf = (topic) => spanRunsOf(this.topics.get(topic), this.classes)
  runs = () => packRunsOf(this.topics.values(), this.classes)

  /** With empty caches. */
  restart() {
    this.packs = new BucketPacks({ store: this.store, workers, limits: this.limits })
  }

  changeClass(topic, classId) {
    const { spans = [] } = this.topics.get(topic) ?? {}
    const firstPack = this.classes.get(classId).nextPack
    this.topics.set(topic, {
      spans: [...spans, { fromPosition: ++this.position, classId, firstPack }],
    })
  }

  send(topic, queueId, skipped = 0) {
    const offset = (this.ends.get(`${topic}/${queueId}`) ?? 5) + skipped
    this.ends.set(`${topic}/${queueId}`, offset + 1)
    const keys = [`u${this.position}`, ...[`k${this.below(30)}`, 'häufig'].slice(this.below(3))]
    const noise = Buffer.from(Array.from({ length: this.below(300) }, () => this.below(256)))
    const { position, timeMs } = this
    const parts = messageParts({
      topic,
      queueId,
      body: this.below(20) === 0 ? Buffer.alloc(this.below(3_000)) : noise,
      properties: `UNIQ_KEY\u0001${keys[0]}\u0002KEYS\u0001${keys.slice(1).join('  ')}`,
      bornHost: Buffer.alloc(this.pick([8, 20])),
      queueOffset: offset,
      physicalOffset: position,
      storeTimestampMs: timeMs,
    })
    const bytes = Buffer.alloc(messageSize(parts))
    encodeMessage(bytes, 0, parts)
    const { fromPosition, classId } = this.topics.get(topic).spans.at(-1)
    this.open[classId].add(fromPosition, bytes, 0)
    const pack = this.classes.get(classId).nextPack
    this.messages.push({ topic, queueId, offset, position, timeMs, keys, bytes, classId, pack })
    this.position += bytes.length + 48
    this.timeMs += this.below(3)
  }

  async seal(classId) {
    const row = this.classes.get(classId)
    const all = [...this.topics.values()].flatMap((topic) => topic.spans)
    const spans = all.filter((span) => span.classId === classId && span.endPack === undefined)
    if (this.open[classId].messageCount > 0) {
      const firstPack = Math.min(...spans.map((span) => span.firstPack))
      const earlier = { classId, firstPack, endPack: row.nextPack, writers: row.writers }
      const spanIds = spans.map((span) => span.fromPosition)
      const bytes = await this.packs.seal(this.open[classId], earlier, spanIds)
      if (this.below(10) === 0) this.term++
      const { term } = this
      await this.store.put(packKey('ab', classId, row.nextPack, term), bytes)
      if (row.writers.at(-1)?.term !== term) {
        row.writers = [...row.writers, { firstPack: row.nextPack, groupId: 'ab', term }]
      }
      row.nextPack++
    }
    const current = [...this.topics.values()].map((topic) => topic.spans.at(-1))
    for (const span of spans) if (!current.includes(span)) span.endPack = row.nextPack
  }

  async grow(packCount) {
    for (let count = 0; count < packCount; count++) {
      for (let left = this.below(24); left > 0; left--) {
        const topic = this.below(60) === 0 ? 'sparse' : this.pick(['dense', 'wide'])
        const skipped = this.below(100) === 0 ? 1 + this.below(5) : 0
        this.send(topic, this.below(topic === 'wide' ? 40 : 2), skipped)
        if (this.below(400) > 0) continue
        this.changeClass(topic, 1 - this.topics.get(topic).spans.at(-1).classId)
      }
      await this.seal(this.below(4) === 0 ? 1 : 0)
    }
    await this.seal(0)
    await this.seal(1)
  }

  /** Applies an expiry, checks it, and deletes the packs that no span needs. */
  async expire(topic, beforeMs) {
    const { firstOffsets, firstPacks } = await this.packs.expiry(this.spansOf(topic), beforeMs)
    const { spans } = this.topics.get(topic)
    for (const [id, pack] of firstPacks)
      spans.find((one) => one.fromPosition === id).firstPack = pack
    const isGone = ({ topic: name, position, pack }) =>
      name === topic && pack < spans.findLast((span) => span.fromPosition <= position).firstPack
    const ends = new Map(firstOffsets)
    for (const message of this.messages.filter((one) => one.topic === topic)) {
      assert.equal(message.offset < (ends.get(message.queueId) ?? 0), isGone(message))
      assert.ok(!isGone(message) || message.timeMs < beforeMs)
    }
    this.messages = this.messages.filter((message) => !isGone(message))
    const nextMs = await this.packs.firstPackStoredMs(this.spansOf(topic))
    assert.ok(nextMs === undefined || nextMs >= beforeMs)
    const runs = this.runs()
    for (const key of this.store.objects.keys()) {
      const [, directory, name] = key.split('/')
      const { pack } = packOfName(name)
      const own = runs.filter(({ classId }) => classId === Number(directory.slice(-2)))
      if (own.some((run) => pack >= run.firstPack && pack < run.endPack)) continue
      this.store.objects.delete(key)
    }
  }

  damage() {
    const key = this.pick([...this.store.objects.keys()])
    if (key === undefined) return
    const bytes = this.store.objects.get(key)
    const usedBytes = bytes.findLastIndex((byte) => byte !== 0)
    const how = this.below(5)
    if (how === 0) this.store.objects.delete(key)
    else if (how === 1) this.store.objects.set(key, bytes.subarray(0, this.below(bytes.length)))
    else bytes[this.below(usedBytes)] ^= 1 << this.below(8)
    this.restart()
  }
}

const bytesOf = (messages) => Buffer.concat(messages.map(({ bytes }) => bytes))
const assertBytes = ({ bytes }, messages) => assert.ok(bytesOf(messages).equals(bytes))

/** Each check stops at a failed lookup. */
const CHECKS = {
  async messages(world, ask, { topic, queueId, offset: known }) {
    const spans = world.spansOf(topic)
    const queue = world.messages.filter((one) => one.topic === topic && one.queueId === queueId)
    let offset = world.pick([0, known, known, known + 1])
    for (let left = 1 + world.below(8); left > 0; left--) {
      const maxBytes = world.pick([1, 2_000, 1_000_000])
      const result = await ask({ kind: 'messages', spans, queueId, offset, maxBytes })
      const rest = queue.filter((one) => one.offset >= offset)
      assert.equal(result.firstOffset, rest[0]?.offset ?? offset)
      assert.equal(result.count === 0, rest.length === 0)
      assertBytes(result, rest.slice(0, result.count))
      offset = result.firstOffset + result.count
      if (result.count > 0) assert.equal(rest[result.count - 1].offset, offset - 1)
      assert.ok(result.bytes.length <= Math.max(maxBytes, world.limits.blockBytes, 4_000))
    }
  },
  async time(world, ask, { topic, queueId, offset, timeMs: knownMs }) {
    const timeMs = world.pick([0, knownMs, knownMs + 1, knownMs + world.below(500)])
    const minOffset = world.pick([0, offset + world.below(5) - 2])
    const spans = world.spansOf(topic)
    const result = await ask({ kind: 'time', spans, queueId, timeMs, minOffset })
    const first = world.messages
      .filter((one) => one.topic === topic && one.queueId === queueId)
      .find((one) => one.offset >= minOffset && one.timeMs >= timeMs)
    assert.deepEqual([result.offset, result.storedMs], [first?.offset ?? -1, first?.timeMs ?? 0])
  },
  async position(world, ask, message) {
    const shift = world.pick([0, 0, 1, -1, -(2 ** 40), 2 ** 40])
    const position = message.position + shift
    const result = await ask({ kind: 'position', runs: world.runs(), position })
    assertBytes(result, shift === 0 ? [message] : [])
  },
  async key(world, ask, { topic, keys, timeMs, position }) {
    const query = {
      topic,
      key: world.pick([...keys, 'k', 'k1']),
      beginMs: world.pick([0, timeMs, timeMs - world.below(300)]),
      endMs: world.pick([Number.MAX_SAFE_INTEGER, timeMs, timeMs + world.below(300)]),
      belowPosition: world.pick([world.position, world.position, position]),
      maxCount: world.pick([1, 3, 64]),
      maxBytes: 1_000_000,
    }
    const result = await ask({ kind: 'key', spans: world.spansOf(topic), ...query })
    const expected = world.messages
      .filter((one) => one.topic === topic && one.keys.includes(query.key))
      .filter((one) => one.timeMs >= query.beginMs && one.timeMs <= query.endMs)
      .filter((one) => one.position < query.belowPosition)
      .reverse()
      .slice(0, query.maxCount)
    assertBytes(result, expected)
    assert.equal(result.count, expected.length)
  },
}

/** Returns the number of checks in which a lookup failed. */
async function check(world, count) {
  const failure = new Error('a lookup failed')
  const ask = async (request) => {
    const result = await world.packs.lookup(structuredClone(request))
    if (result.kind === 'failed' || result.loss !== undefined) throw failure
    return result
  }
  let failedCount = 0
  for (let left = count; left > 0 && world.messages.length > 0; left--) {
    const topic = world.pick(TOPICS)
    const own = world.messages.filter((one) => one.topic === topic)
    const message = world.pick(own.length > 0 ? own : world.messages)
    await world
      .pick(Object.values(CHECKS))(world, ask, message)
      .catch((error) => {
        if (error !== failure) throw error
        failedCount++
      })
    assert.ok(world.packs.cachedBytes <= world.limits.cacheBytes)
  }
  return failedCount
}

test('lookups and expiries agree with a list of the messages', async () => {
  for (let seed = 0; seed < SEEDS; seed++) {
    const world = new World(seed)
    for (let round = 0; round < 3; round++) {
      await world.grow(world.below(2 * world.limits.packsPerIndex + 30))
      assert.equal(await check(world, 25), 0, `seed ${seed}`)
      const { timeMs = 0 } = world.pick(world.messages) ?? {}
      for (const topic of TOPICS) await world.expire(topic, timeMs - world.pick([0, 0, 100]))
    }
  }
})

test('with lost, truncated and corrupt packs a lookup is right or fails', async () => {
  let failedCount = 0
  for (let seed = 0; seed < SEEDS; seed++) {
    const world = new World(1_000_000 + seed)
    const faults = ['flip', 'truncate', 'throttle']
    for (let round = 0; round < 4; round++) {
      await world.grow(world.below(world.limits.packsPerIndex + 20))
      world.damage()
      world.faultOf = () => (world.below(8) === 0 ? world.pick(faults) : undefined)
      failedCount += await check(world, 20)
      world.faultOf = () => undefined
    }
  }
  assert.ok(failedCount > 0 && failedCount < SEEDS * 40, `${failedCount} checks failed`)
})

test('no flipped bit of a pack changes a result', async () => {
  const limits = { packsPerIndex: 1, blockBytes: 500, pageBytes: 100, cacheBytes: 1e6 }
  const world = new World(1, limits)
  for (let count = 0; count < 3; count++) world.send('dense', 0)
  await world.seal(0)
  const [bytes] = world.store.objects.values()
  const usedBytes = bytes.findLastIndex((byte) => byte !== 0)
  const reasons = new Set()
  for (let at = 0; at < usedBytes; at += 3) {
    bytes[at] ^= 1 << (at % 8)
    world.restart()
    await check(world, 2)
    const request = { kind: 'messages', spans: world.spansOf('dense'), queueId: 0 }
    reasons.add((await world.packs.lookup({ ...request, offset: 5, maxBytes: 1 })).reason)
    bytes[at] ^= 1 << (at % 8)
  }
  assert.deepEqual([...reasons], ['corrupt', undefined])
})

test('a lost pack hides no other message from its consumers', async () => {
  for (const lost of [1, 3, 4]) {
    for (const lostAfter of [lost, 11]) {
      const world = new World(2, { packsPerIndex: 4 })
      for (let pack = 0; pack < 12; pack++) {
        world.send('dense', 0)
        await world.seal(0)
        if (pack === lostAfter) world.store.objects.delete([...world.store.objects.keys()][lost])
      }
      for (const { offset, pack } of world.messages) {
        world.restart()
        const request = { spans: world.spansOf('dense'), queueId: 0, offset, maxBytes: 1e6 }
        const result = await world.packs.lookup({ kind: 'messages', ...request })
        assert.equal(result.reason ?? result.firstOffset, pack === lost ? 'missing' : offset)
      }
    }
  }
})

test('lookups in a long history read few of its packs', async () => {
  const limits = { packsPerIndex: 8, blockBytes: 65_536, pageBytes: 32_768, cacheBytes: 5e7 }
  const world = new World(3, { ...limits, maxIndexesPerQuery: 64 })
  for (let pack = 0; pack < 2_000; pack++) {
    world.send(pack % 900 === 7 ? 'sparse' : 'dense', 0)
    await world.seal(0)
  }
  let requestCount = 0
  world.faultOf = () => void requestCount++
  const ask = async (request, maxRequests) => {
    world.restart()
    requestCount = 0
    const result = await world.packs.lookup(request)
    assert.ok(requestCount <= maxRequests, `${request.kind}: ${requestCount} requests`)
    return result
  }
  const message = world.messages[907]
  const { offset, timeMs, position } = message
  const queue = { spans: world.spansOf('sparse'), queueId: 0 }
  assertBytes(await ask({ kind: 'messages', ...queue, offset, maxBytes: 1e6 }, 30), [message])
  const byTime = await ask({ kind: 'time', ...queue, timeMs: timeMs - 300, minOffset: 0 }, 30)
  assert.equal(byTime.offset, offset)
  assertBytes(await ask({ kind: 'position', runs: world.runs(), position }, 30), [message])
  const query = {
    ...{ kind: 'key', spans: queue.spans, topic: 'sparse', key: message.keys[0] },
    ...{ belowPosition: world.position, maxCount: 32, maxBytes: 1e6 },
  }
  assertBytes(await ask({ ...query, beginMs: timeMs, endMs: timeMs }, 50), [message])
  assert.equal((await ask({ ...query, beginMs: 0, endMs: world.timeMs }, 120)).reason, 'tooWide')
})

test('a sequential reader finds its next messages in the cache', async () => {
  const limits = { packsPerIndex: 4, blockBytes: 1_000, pageBytes: 32_768, cacheBytes: 5e7 }
  const world = new World(4, { ...limits, maxRequests: 32 })
  for (let count = 1; count <= 2_000; count++) {
    world.send('dense', 0)
    if (count % 200 === 0) await world.seal(0)
  }
  let offset = 5
  const next = async () => {
    const request = { spans: world.spansOf('dense'), queueId: 0, offset, maxBytes: 5_000 }
    const { count, message } = await world.packs.lookup({ kind: 'messages', ...request })
    assert.ok(count > 0, message)
    offset += count
    await new Promise(setImmediate)
  }
  for (let count = 0; count < 8; count++) await next()
  world.faultOf = () => 'throttle'
  for (let count = 0; count < 20; count++) await next()
})

test('while the bucket hangs, lookups time out and their number is bounded', async (t) => {
  const world = new World(5, { maxRunningLookups: 2, maxWaitingLookups: 1, lookupTimeoutMs: 50 })
  await world.grow(3)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  world.store.get = () => new Promise(() => {})
  world.restart()
  const request = { kind: 'position', runs: world.runs(), position: 1 }
  const results = [1, 2, 3, 4].map(() => world.packs.lookup(request))
  t.mock.timers.tick(50)
  const reasons = (await Promise.all(results)).map(({ reason }) => reason)
  assert.deepEqual(reasons, ['timeout', 'timeout', 'timeout', 'busy'])
})
