/** The store with a writer that runs only when the test says so. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeClock, seededRandom } from '@ringledger/base'
import { FakeDisk } from '@ringledger/io'
import { OpenMode, openExisting } from '@ringledger/io/readers'
import { defaultTopicConfig } from '../state/configs.ts'
import { FakeRangeReader } from './cache/range-reader-fake.ts'
import { assertSame, drain, openStore, World } from './store-world-fake.ts'
import { FakeWriterThread } from './writer/writer-thread-fake.ts'

const ROOT = '/store'

function setUp(options = {}) {
  const disk = new FakeDisk(seededRandom(1))
  const world = new World()
  const writer = new FakeWriterThread(disk, ROOT)
  const rangeReader = new FakeRangeReader(({ path, position, sizeBytes }, target) => {
    return openExisting(disk, path, OpenMode.READ)?.readAt(target, 0, sizeBytes, position) ?? 0
  }, 1024 * 1024)
  const common = { disk, clock: new FakeClock(), ...options }
  const { store, seen } = openStore(ROOT, world, { ...common, writer: writer.link, rangeReader })
  let nowMs = 0
  const tick = (): void => {
    nowMs += 1_000
    while (store.tick(nowMs, false));
    store.flushJobs()
  }
  const settle = (): void => {
    for (let round = 0; round < 6; round++) {
      tick()
      writer.run()
    }
  }
  /** Runs `read` as an attempt, without a step of the writer. */
  const load = <T>(read: () => T): T => {
    const found: T[] = []
    store.reads.load({ read, use: (value) => found.push(value) })
    for (let round = 0; found.length === 0; round++) {
      assert.ok(round < 1_000, 'the read waits for the writer')
      store.reads.beginRound()
      store.reads.endRound()
    }
    return found[0]
  }
  const send = (topic: string, count: number): void => {
    for (let left = count; left > 0; left--) world.send(topic, 0, 10)
    drain(store)
  }
  const restart = (more = {}) => {
    world.log = world.log.restarted()
    const again = openStore(ROOT, world, { ...common, ...more })
    assert.equal(again.store.rebuilding, false, again.seen.lines.join('\n'))
    drain(again.store)
    assertSame(again.store, world)
    return again.store
  }
  return { disk, world, writer, store, seen, tick, settle, load, send, restart }
}

function positionsOf(store, topic: string): number[] {
  const positions: number[] = []
  store.queues.read(topic, 0, 0, 1e9, (_offset, position) => positions.push(position) > 0)
  return positions
}

test('the store makes no file call while it dispatches, flushes, syncs and deletes', () => {
  const { disk, world, writer, store, tick, send } = setUp()
  const calls: string[] = []
  for (let round = 0; round < 12; round++) {
    disk.trace = (operation, path) => calls.push(`${operation} ${path}`)
    world.record({ kind: 'topic', config: defaultTopicConfig('A') })
    send('A', 300)
    if (round % 3 === 0) world.record({ kind: 'deleteTopic', topic: 'A' })
    tick()
    disk.trace = () => {}
    writer.run()
  }
  assert.deepEqual(calls, [])
  assert.ok(store.neededFromPosition > 0)
})

test('units and keys are read while the disk is full and their files do not exist', () => {
  const { disk, world, store, seen, settle, load, send, restart } = setUp({ indexEntries: 10_000 })
  disk.capacityBytes = disk.usedBytes
  send('A', 700)
  settle()
  assert.match(seen.lines.join(), /waiting for disk space: .*ENOSPC/)
  const expected = world.messages.map(({ physicalOffset }) => physicalOffset)
  assert.deepEqual(
    load(() => positionsOf(store, 'A')),
    expected,
  )
  assertSame(store, world)
  disk.capacityBytes = Number.POSITIVE_INFINITY
  settle()
  assert.equal(seen.lines.at(-1), 'dispatch resumed: the disk has space again')
  assert.equal(store.neededFromPosition, world.log.end)
  disk.crash()
  restart({ bootId: 'boot 2' })
})

test('a key is found between any two steps of the writer, whatever the cache has', () => {
  for (let steps = 0, isDone = false; !isDone; steps++) {
    const { world, writer, store, tick, settle, load, send } = setUp({
      indexSlots: 20_000,
      indexEntries: 10_000,
      consumeQueueFileBytes: 20_000,
    })
    const find = (key: string) => load(() => store.index.query('A', key, 1e9, 0, Infinity))
    const findAll = (): void => {
      for (const key of new Set(world.messages.flatMap(({ keys }) => keys))) {
        const expected = world.messages.filter(({ keys }) => keys.includes(key))
        const positions = expected.map(({ physicalOffset }) => physicalOffset).reverse()
        assert.deepEqual(find(key), positions, `${key} after ${steps} steps`)
      }
    }
    send('A', 30)
    settle()
    send('A', 30)
    tick()
    // The page of the last entries is cached now, and most pages of slots only later.
    find('U29')
    isDone = writer.run(steps) < steps
    findAll()
    settle()
    findAll()
  }
})

test('nothing is written for entries that are committed, but not durable here', () => {
  const { disk, world, store, settle, send } = setUp()
  settle()
  const { durable } = world.log.arena
  world.record({ kind: 'topic', config: defaultTopicConfig('A') })
  send('A', 20)
  world.log.arena.durable = durable
  const calls: string[] = []
  disk.trace = (operation, path) => calls.push(`${operation} ${path}`)
  settle()
  assert.deepEqual(calls, [])
  assert.equal(store.awaitsLog, true)
  assert.equal(store.close(), false)
  world.log.arena.durable = world.log.end
  settle()
  assert.equal(store.close(), true)
})

test('dispatch waits for a writer that is 16 MiB behind, and then continues', () => {
  const { world, store, settle } = setUp({ consumeQueueFileBytes: 2_000 })
  while (store.mayDispatch) {
    world.send('A', 0, 10, 200)
    store.duty()
    assert.ok(store.unwrittenBytes < 17 * 1024 * 1024)
  }
  world.send('A', 0, 10)
  assert.equal(store.duty(), false)
  assert.equal(store.stuck, false)
  settle()
  assert.equal(store.duty(), true)
})

const ENDINGS = [['kill'], ['power loss'], ['kill', 'power loss']]

/** Deletes A and B while the writer stands, and then ends the process at each of its steps. */
function crashAtEachStep(isRecreated: boolean): void {
  for (let steps = 0, isDone = false; !isDone; steps++) {
    const { disk, world, writer, store, tick, settle, load, send, restart } = setUp()
    for (const topic of ['A', 'B', 'C']) send(topic, 12)
    settle()
    load(() => positionsOf(store, 'A'))
    send('C', 12)
    for (const topic of ['A', 'B']) world.record({ kind: 'deleteTopic', topic })
    send('A', isRecreated ? 5 : 0)
    for (let left = steps; left > 0 && !isDone; left--) {
      tick()
      isDone = writer.run(1) === 0
    }
    const expected = world.messages.filter(({ topic }) => topic === 'A')
    assert.deepEqual(
      load(() => positionsOf(store, 'A')),
      expected.map(({ physicalOffset }) => physicalOffset),
    )
    let boots = 1
    let again = store
    for (const ending of ENDINGS[steps % ENDINGS.length]) {
      if (ending === 'kill') disk.kill()
      else {
        disk.crash()
        boots++
      }
      again = restart({ eagerQueues: 0, bootId: `boot ${boots}` })
    }
    again.close()
    assert.deepEqual(disk.list(`${ROOT}/consumequeue`), isRecreated ? ['A', 'C'] : ['C'])
  }
}

test('a crash after deletions costs no rebuild, and leaves no files', () => crashAtEachStep(false))

test('a crash after a recreation leaves the topic with its new messages', () => {
  crashAtEachStep(true)
})

test('retention deletes files while other jobs wait for space', () => {
  const { disk, world, store, settle, send } = setUp()
  send('A', 400)
  settle()
  disk.capacityBytes = 0
  send('A', 100)
  settle()
  store.logFirstPosition = world.messages[390].physicalOffset
  const before = disk.usedBytes
  assert.equal(store.queues.find('A', 0).removeOldestFile(), true)
  assert.equal(store.index.removeOldestFile(store.logFirstPosition), true)
  settle()
  assert.equal(disk.exists(`${ROOT}/consumequeue/A/0/${'0'.repeat(20)}`), false)
  assert.ok(disk.usedBytes < before - 4_096)
})

test('after a failed sync the next start distrusts the page cache, even if nobody polls', () => {
  const { disk, world, writer, store, tick, settle, send, restart } = setUp()
  send('A', 5)
  settle()
  disk.failOn({ operation: 'fdatasync', path: '/consumequeue/', errno: 'EIO' })
  send('A', 3)
  tick()
  writer.run()
  assert.throws(() => store.duty(), { code: 'DISK_FAILED', message: /EIO/ })
  disk.kill()
  restart().close()
  disk.crash()
  assertSame(restart({ bootId: 'boot 2' }), world)
})

test('a queue file is synced after every two mebibytes', () => {
  const { disk, world, store, writer } = setUp({ consumeQueueFileBytes: 6_000_000 })
  let syncs = 0
  disk.trace = (operation, path) => {
    if (operation === 'fdatasync' && path.includes('/consumequeue/')) syncs++
  }
  const queue = store.queues.obtain('A', 0)
  for (let offset = 0; offset < 260_000; offset++) {
    queue.append(offset, world.log.end, 100, 0)
    if (offset % 5_000 > 0) continue
    store.flushJobs()
    writer.run()
    store.duty()
  }
  assert.equal(syncs, 2)
})
