import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InjectedDefect } from '@ringledger/base'
import { decodeMessage, entrySize, parseJsonBody, RequestCode } from '@ringledger/protocol'
import { defaultConsumerGroupConfig } from '@ringledger/store/state'
import { BucketPacks, HistoryUploader, inlineWorkers } from '@ringledger/tier'
import { packKey, spanRunsOf } from '@ringledger/tier/history'
import { ObjectStoreError } from '../../../../../tier/src/objects/object-store.ts'
import { FakeObjectStore } from '../../../../../tier/src/objects/object-store-fake.ts'
import { TestBroker } from '../../broker-agent-fake.ts'

const HOUR_MS = 3_600_000
const SEGMENT_BYTES = 65_536
const GROUP_ID = 'aa'
const workers = await inlineWorkers()

/** A leader with the shipped uploader and packs of about four messages. */
class World {
  store = new FakeObjectStore()
  backup = {
    state: 'continuous',
    problem: '',
    earliestPosition: 0,
    restorable: { position: Infinity, monotonicMs: 0 },
  }
  groupId = GROUP_ID
  term = 0

  constructor(t) {
    const settings = {
      objectStoreBucket: 'bucket',
      mappedFileSizeCommitLog: SEGMENT_BYTES,
      backupRewindHours: 0,
    }
    this.broker = new TestBroker(settings)
    t.after(() => this.broker.close())
    this.history = this.broker.store.state.history
    this.keeper = this.broker.agent.services.history
    this.failOver()
  }

  failOver() {
    const { broker, store, keeper } = this
    if (this.term > 0) broker.follow(this.term)
    this.uploader?.onProgress(undefined)
    broker.historyProgress.length = 0
    const { arena } = broker.port
    const files = {
      range: (from) => ({ endPosition: from + entrySize(arena.view, from) }),
      readEntriesAsync: async (from, to, target) => arena.bytes.copy(target, 0, from, to),
      close: () => {},
    }
    this.packs = new BucketPacks({ store, workers, limits: { packKeys: 4, packsPerIndex: 2 } })
    this.uploader = new HistoryUploader({
      store,
      packs: this.packs,
      log: { files, raftFirstPosition: 0, durablePosition: () => arena.committed },
      segmentBytes: SEGMENT_BYTES,
      onChange: (...change) => this.isCutOff || keeper.onChange(...change),
      onStatus: (status) => keeper.onStatus(status),
    })
    broker.lead(++this.term)
  }

  /** Lets the time pass at once, and then both threads work until neither has anything to do. */
  async pass(timeMs = 4_000) {
    const { agent, historyProgress, lookups } = this.broker
    agent.context.role.standing = { groupId: this.groupId }
    agent.services.backup.onStatus({ ...this.backup, term: this.term, failedRequests: {} })
    this.broker.advance(timeMs)
    while (historyProgress.length + lookups.length > 0) {
      for (const one of historyProgress.splice(0)) this.uploader.onProgress(structuredClone(one))
      for (const { request, done } of lookups.splice(0)) done(await this.packs.lookup(request))
      await new Promise(setImmediate)
      agent.wakeServices()
      this.broker.run()
    }
  }

  ask(code, ext) {
    const response = this.broker.request({ code, ext })
    assert.equal(response.code, 0, response.remark)
    return response.body.length > 0 ? parseJsonBody(response.body) : undefined
  }

  keep(topic, period) {
    const attributes = period === undefined ? '' : `+tiered.retention.time=${period}`
    const ext = { topic, readQueueNums: '1', writeQueueNums: '1', perm: '6', attributes }
    this.ask(RequestCode.UPDATE_AND_CREATE_TOPIC, ext)
  }

  send(topic, count, sizeBytes = 10) {
    const ext = { a: 'P', b: topic, c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0' }
    for (let left = count; left > 0; left--) {
      const body = Buffer.alloc(sizeBytes)
      assert.equal(this.broker.request({ code: RequestCode.SEND_MESSAGE_V2, ext, body }).code, 0)
    }
  }

  /** The offsets that a reader finds in the recorded packs. */
  async packed(topic) {
    const row = this.history.topics.get(topic)
    const request = { kind: 'messages', spans: spanRunsOf(row, this.history.classes), queueId: 0 }
    const offsets = []
    for (;;) {
      const offset = (offsets.at(-1) ?? -1) + 1
      const result = await this.packs.lookup({ ...request, offset, maxBytes: 1 })
      assert.equal(result.kind, 'messages', result.message)
      if (result.count === 0) return offsets
      const message = decodeMessage(Buffer.from(result.bytes), 0)
      assert.equal(message.topic, topic)
      offsets.push(message.queueOffset)
    }
  }

  firstOffset(topic) {
    return this.history.topics.get(topic).firstOffsets.get(0) ?? 0
  }

  get keys() {
    return [...this.store.objects.keys()].sort()
  }

  /** Returns the bytes of the failed attempts, and the function that ends the outage. */
  denyUploads() {
    const attempts = []
    this.store.put = async (_key, bytes) => {
      attempts.push(bytes)
      throw new ObjectStoreError('denied', 'PUT', 'access denied')
    }
    return { attempts, allow: () => delete this.store.put }
  }
}

const range = (from, to) => Array.from({ length: to - from }, (_, at) => from + at)

test('packs have the messages after the attribute, also across a change of class', async (t) => {
  const world = new World(t)
  world.keep('T')
  world.keep('other')
  world.send('T', 3)
  world.keep('T', '1d')
  world.keep('U', '30d')
  for (const topic of ['T', 'U', 'other']) world.send(topic, 6)
  world.keep('T', '30d')
  world.send('T', 3)
  await world.pass()
  assert.equal(world.firstOffset('T'), 3)
  assert.deepEqual(await world.packed('T'), [...range(3, 7), 9, 10], 'only full packs so far')
  await world.pass(HOUR_MS)
  assert.deepEqual(await world.packed('T'), range(3, 12))
  assert.deepEqual(await world.packed('U'), range(0, 6))
  const { spans, messageCount } = world.history.topics.get('T')
  assert.deepEqual([spans[0].endPack, messageCount], [2, 9])
})

test('a quiet topic holds no segment, and a pack closes when retention waits', async (t) => {
  const world = new World(t)
  world.keep('T', '1d')
  world.keep('other')
  world.send('other', 3, SEGMENT_BYTES / 2)
  await world.pass()
  assert.ok(world.history.packedTo > SEGMENT_BYTES)
  assert.deepEqual(world.keys, [])
  world.send('T', 1)
  world.send('other', 2, SEGMENT_BYTES / 2)
  await world.pass()
  assert.ok(world.history.packedTo < 2 * SEGMENT_BYTES)
  world.broker.agent.context.retention.awaitedPackPosition = 2 * SEGMENT_BYTES
  await world.pass()
  assert.ok(world.history.packedTo >= 2 * SEGMENT_BYTES)
  assert.deepEqual(await world.packed('T'), [0])
})

test('an outage holds the cursor, and every attempt sends the same bytes', async (t) => {
  const world = new World(t)
  world.keep('T', '1d')
  const { packedTo } = world.history
  const { attempts, allow } = world.denyUploads()
  for (let round = 0; round < 3; round++) {
    world.send('T', 4)
    await world.pass()
  }
  assert.equal(world.history.packedTo, packedTo)
  assert.equal(world.keeper.view.problem, 'PUT failed: access denied')
  allow()
  await world.pass()
  assert.equal(world.keeper.view.problem, '')
  assert.deepEqual(await world.packed('T'), range(0, 12))
  assert.ok(attempts.length > 1)
  for (const bytes of attempts) assert.deepEqual(bytes, world.store.objects.get(world.keys[0]))
})

test('a message whose packing throws is named, and packed with a backoff', async (t) => {
  const world = new World(t)
  world.keep('T', '1d')
  const { add } = Object.getPrototypeOf(world.packs.open())
  let failures = 0
  const defect = t.mock.method(
    Object.getPrototypeOf(world.packs.open()),
    'add',
    function (...args) {
      // It leaves the pack half changed.
      add.apply(this, args)
      if (decodeMessage(args[1], args[2]).queueOffset !== 5) return
      failures += 1
      throw new InjectedDefect('a key')
    },
  )
  world.send('T', 12)
  for (let round = 0; round < 30; round++) await world.pass()
  assert.match(world.keeper.view.problem, /^packing the message at physical offset \d+ failed: Inj/)
  assert.ok(failures > 1 && failures < 10, `${failures} attempts`)
  defect.mock.restore()
  for (let round = 0; round < 20; round++) await world.pass()
  assert.equal(world.keeper.view.problem, '')
  assert.deepEqual(await world.packed('T'), range(0, 12))
})

test('a new leader packs again what was not recorded, and deletes only that orphan', async (t) => {
  const world = new World(t)
  world.keep('T', '1d')
  world.send('T', 4)
  await world.pass()
  world.isCutOff = true
  world.send('T', 4)
  await world.pass()
  assert.deepEqual(world.keys, [packKey(GROUP_ID, 0, 0, 1), packKey(GROUP_ID, 0, 1, 1)])
  const kept = [`${GROUP_ID}/class-00/notes`, packKey(GROUP_ID, 0, 7, 3), packKey('bb', 0, 0, 1)]
  for (const key of kept) world.store.objects.set(key, Buffer.alloc(1))
  world.isCutOff = false
  world.failOver()
  await world.pass()
  assert.deepEqual(await world.packed('T'), range(0, 8))
  const recorded = [packKey(GROUP_ID, 0, 0, 1), packKey(GROUP_ID, 0, 1, 2)]
  assert.deepEqual(world.keys, [...recorded, ...kept].sort())
})

test('nothing is written to a bucket without the packs, or with another log', async (t) => {
  const world = new World(t)
  world.keep('T', '1d')
  world.send('T', 4)
  world.backup = { ...world.backup, state: 'unknown', problem: 'another log' }
  await world.pass()
  assert.deepEqual([world.keys, world.keeper.view.problem], [[], 'another log'])
  world.backup = { ...world.backup, state: 'continuous', problem: '' }
  await world.pass()
  world.store = new FakeObjectStore()
  world.failOver()
  world.send('T', 4)
  await world.pass()
  assert.deepEqual(world.keys, [])
  assert.match(world.keeper.view.problem, /lacks the pack aa\/class-00/)
})

/** One pack per hour. */
async function withPacks(t, count, period) {
  const world = new World(t)
  world.keep('T', period)
  for (let left = count; left > 0; left--) {
    world.send('T', 4)
    await world.pass(HOUR_MS)
  }
  return world
}

test('expired packs are deleted only when no restore can need them', async (t) => {
  const world = await withPacks(t, 6, '4h')
  assert.equal(world.firstOffset('T'), 8)
  assert.deepEqual(await world.packed('T'), range(8, 24))
  assert.equal(world.history.topics.get('T').messageCount, 16)
  await world.pass()
  assert.equal(world.keys.length, 6)
  world.backup.earliestPosition = Number.POSITIVE_INFINITY
  for (let round = 0; round < 3; round++) await world.pass()
  assert.deepEqual(
    world.keys,
    range(2, 6).map((pack) => packKey(GROUP_ID, 0, pack, 1)),
  )
  world.ask(RequestCode.DELETE_TOPIC_IN_BROKER, { topic: 'T' })
  for (let round = 0; round < 3; round++) await world.pass()
  assert.deepEqual(world.keys, [])
})

test('a pack does not expire while a consumer group has yet to consume it', async (t) => {
  const world = await withPacks(t, 3, '1d')
  const { offsets, clock } = world.broker.agent.context
  const config = defaultConsumerGroupConfig('G')
  world.broker.writeRecord({ kind: 'group', config })
  const firstOffsetAfter = async (offset) => {
    offsets.update('T', 'G', 0, offset, clock.monotonicMs())
    for (let hours = 0; hours < 26; hours++) await world.pass(HOUR_MS)
    return world.firstOffset('T')
  }
  assert.equal(await firstOffsetAfter(3), 0)
  world.keep('T', '4h')
  assert.equal(await firstOffsetAfter(3), 0, 'a shorter period gives up nothing either')
  assert.equal(world.history.topics.get('T').trimmedRetentionMs, 4 * HOUR_MS)
  assert.equal(await firstOffsetAfter(12), 12)
})

test('expired packs stay for backupRewindHours, and while there is no backup', async (t) => {
  const world = await withPacks(t, 6, '4h')
  const [first] = world.keys
  const rounds = async (timeMs) => {
    for (let round = 0; round < 3; round++) await world.pass(timeMs)
    return world.keys.includes(first)
  }
  const { restorable } = world.backup
  world.backup = { ...world.backup, earliestPosition: Infinity, restorable: undefined }
  assert.equal(await rounds(), true)
  world.backup.restorable = restorable
  world.broker.agent.context.settings.backupRewindHours = 24
  assert.equal(await rounds(), true)
  assert.equal(await rounds(24 * HOUR_MS), false)
})

test('a lost pack stops no upload, and expires with exact first offsets', async (t) => {
  const world = new World(t)
  for (const topic of ['T', 'U']) world.keep(topic, '4h')
  for (const topic of ['T', 'U', 'U']) {
    world.send(topic, 4)
    await world.pass(HOUR_MS)
  }
  for (const key of [world.keys[0], world.keys[2]]) world.store.objects.delete(key)
  world.failOver()
  world.send('U', 4)
  await world.pass()
  assert.deepEqual([world.keys.length, world.firstOffset('T')], [2, 0])
  for (let hours = 0; hours < 3; hours++) await world.pass(HOUR_MS)
  assert.deepEqual([world.firstOffset('T'), world.firstOffset('U')], [4, 4])
  await world.pass(2 * HOUR_MS)
  assert.deepEqual([world.firstOffset('U'), world.keeper.view.problem], [12, ''])
})

test('the backup in a wrong bucket releases no packs', async (t) => {
  const world = await withPacks(t, 6, '4h')
  const { held } = world.history
  world.store = new FakeObjectStore()
  world.backup.earliestPosition = Number.POSITIVE_INFINITY
  world.failOver()
  for (let round = 0; round < 3; round++) await world.pass()
  assert.notDeepEqual(held, [])
  assert.deepEqual(world.history.held, held)
})

test('a wrong clock expires little, but a shortened period applies at once', async (t) => {
  const world = await withPacks(t, 10, '1d')
  const { clock } = world.broker
  const wallMs = clock.wallMs.bind(clock)
  clock.wallMs = () => wallMs() + 1_000 * HOUR_MS
  await world.pass(HOUR_MS)
  assert.equal(world.firstOffset('T'), 3 * 4)
  clock.wallMs = wallMs
  world.keep('T', '3h')
  await world.pass()
  assert.equal(world.firstOffset('T'), 9 * 4)
})

test('an expiry is void if the period has been lengthened meanwhile', async (t) => {
  const world = await withPacks(t, 2, '1d')
  const { id, retentionMs } = world.history.topics.get('T')
  world.keep('T', '2d')
  const expiry = { name: 'T', id, retentionMs, firstOffsets: [[0, 4]], firstPacks: [] }
  world.keeper.onChange(world.term, 0, { kind: 'expired', topics: [expiry] })
  await world.pass()
  assert.equal(world.firstOffset('T'), 0)
})

test('a confirmed skip releases the log, and packs continue after the gap', async (t) => {
  const world = new World(t)
  world.keep('T', '1d')
  const { allow } = world.denyUploads()
  world.send('T', 4)
  world.broker.writeRecord({ kind: 'group', config: defaultConsumerGroupConfig('G') })
  world.broker.writeRecord({ kind: 'offsets', entries: [['T', 'G', 0, 3]] })
  world.broker.port.commit()
  await world.pass()
  assert.equal(world.ask(RequestCode.SKIP_HISTORY, { confirm: 'true' }).changed, false)
  // The fake log has no padding, so a message must end where the segment does.
  const { store } = world.broker
  const before = store.dispatchedPosition
  world.send('T', 1, 1)
  const extraBytes = store.dispatchedPosition - before - 1
  world.send('T', 1, SEGMENT_BYTES - store.dispatchedPosition - extraBytes)
  const { changed, topics } = world.ask(RequestCode.SKIP_HISTORY, {})
  assert.deepEqual([changed, topics, world.history.topics.get('T').hasGap], [false, ['T'], false])
  world.ask(RequestCode.SKIP_HISTORY, { confirm: 'true' })
  assert.equal(world.history.packedTo, SEGMENT_BYTES)
  const [account] = world.ask(RequestCode.GET_MESSAGE_ACCOUNTING, { consumerGroup: 'G' }).topics
  assert.deepEqual([account.expired, account.isUpperBound], [3, true])
  allow()
  world.send('T', 4)
  await world.pass()
  assert.deepEqual(await world.packed('T'), [...range(0, 4), ...range(6, 10)])
})

test("a predecessor's objects are deleted only after an adoption", async (t) => {
  const world = await withPacks(t, 2, '1d')
  const digits = (...numbers) => numbers.map((one) => String(one).padStart(16, '0')).join('-')
  const obsolete = [`${GROUP_ID}/start/${digits(0, 1, 2)}-00000000`, packKey(GROUP_ID, 0, 2, 1)]
  for (const key of obsolete) world.store.objects.set(key, Buffer.alloc(1))
  world.groupId = 'bb'
  world.failOver()
  world.send('T', 4)
  await world.pass()
  const all = world.keys
  assert.equal(all.length, 5)
  const adopt = (groupIds) => ({
    code: RequestCode.ADOPT_HISTORY,
    ext: { groupIds, confirm: 'true' },
  })
  assert.match(world.broker.request(adopt('bb')).remark, /bb is no predecessor/)
  world.backup.state = 'incomplete'
  assert.equal(world.broker.request(adopt(GROUP_ID)).code, 0)
  await world.pass()
  assert.deepEqual(world.keys, all, 'it has no backup of its own yet')
  world.backup.state = 'continuous'
  await world.pass()
  assert.deepEqual(
    world.keys,
    all.filter((key) => !obsolete.includes(key)),
  )
  assert.deepEqual(await world.packed('T'), range(0, 12))
})
