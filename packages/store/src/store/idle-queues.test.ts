/** A start takes the queues from the queue list, and opens each one when it is first used. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeClock, seededRandom } from '@ringledger/base'
import { FakeDisk } from '@ringledger/io'
import { assertSame, drain, openStore, World } from './store-world-fake.ts'
import { CheckpointFile } from './writer/checkpoint-file.ts'

const ROOT = '/store'
const TOPICS = 200

function withIdleQueues(topics = TOPICS) {
  const disk = new FakeDisk(seededRandom(1))
  const world = new World()
  const open = (options = {}) => {
    world.log = world.log.restarted()
    return openStore(ROOT, world, { disk, clock: new FakeClock(), eagerQueues: 10, ...options })
  }
  const { store } = open()
  for (let topic = 0; topic < topics; topic++) world.send(`T${topic}`, 0, 10)
  drain(store)
  store.close()
  /** How many queue files `run` opens. */
  const opensOf = (run: () => void): number => {
    const paths = new Set<string>()
    disk.trace = (operation, path) => {
      if (operation === 'open' && path.includes('/consumequeue/')) paths.add(path)
    }
    run()
    return paths.size
  }
  return { disk, world, open, opensOf }
}

for (const end of ['stop', 'kill', 'power loss']) {
  test(`a start after a ${end} opens only a sample of the idle queues`, () => {
    const { disk, world, open, opensOf } = withIdleQueues()
    const { store } = open({ intervals: { flushMs: 0, syncMs: 1e9 } })
    world.send('T1', 0, 10)
    drain(store)
    while (store.tick(1000, true));
    if (end === 'stop') store.close()
    else if (end === 'kill') disk.kill()
    else disk.crash()
    const opens = opensOf(() => {
      const again = open({ bootId: end === 'power loss' ? 'boot 2' : 'boot 1' }).store
      drain(again)
      while (again.tick(2000, false));
      const ends = new Map<string, number>()
      again.queues.forEachEnd((topic, queueId, next) => ends.set(`${topic}/${queueId}`, next))
      assert.deepEqual(ends, world.offsets)
      assert.equal(again.queues.maxOffset('T3', 0), 1)
      again.close()
    })
    assert.ok(opens <= 33, `${opens} files were opened`)
    assertSame(open().store, world)
  })
}

test('all queues are opened when a power loss may have taken messages from the log', () => {
  const { disk, open, opensOf } = withIdleQueues()
  open({ asyncFlush: true })
  disk.crash()
  assert.equal(
    opensOf(() => open({ asyncFlush: true, bootId: 'boot 2' })),
    TOPICS,
  )
})

test('a queue whose files are gone stops the store, and the next start rebuilds it', () => {
  const { disk, world, open } = withIdleQueues()
  disk.removeAll(`${ROOT}/consumequeue/T1`)
  const { store } = open()
  assert.equal(store.rebuilding, false)
  assert.throws(() => store.queues.minOffset('T1', 0), { code: 'CORRUPT' })
  assert.throws(() => store.tick(1000, true), /T1\/0 ends at offset 0 instead of 1; start the/)
  store.close()
  const again = open().store
  assert.equal(again.rebuilding, true)
  drain(again)
  assertSame(again, world)
})

test('a deleted directory of all queues is noticed at the start', () => {
  const { disk, world, open } = withIdleQueues()
  disk.removeAll(`${ROOT}/consumequeue`)
  const { store } = open()
  assert.equal(store.rebuilding, true)
  drain(store)
  assertSame(store, world)
})

const SPOILERS = {
  'a flipped bit in the list': (disk: FakeDisk) =>
    disk.flipBit(`${ROOT}/ringledger-queues-0`, 99, 0),
  'a missing list': (disk: FakeDisk) => disk.remove(`${ROOT}/ringledger-queues-0`),
  'a checkpoint of a release without a list': (disk: FakeDisk) => {
    const file = new CheckpointFile(`${ROOT}/ringledger-dispatch`, disk)
    const mark = { ...file.found.synced, list: undefined }
    file.write({ ...file.found, handedOver: mark, synced: mark })
  },
}
for (const [name, spoil] of Object.entries(SPOILERS)) {
  test(`after ${name}, one start opens all queues and writes a new list`, () => {
    const { disk, world, open, opensOf } = withIdleQueues()
    spoil(disk)
    const restart = (): void => {
      const { store } = open()
      assert.equal(store.rebuilding, false)
      store.close()
    }
    assert.equal(opensOf(restart), TOPICS)
    assert.ok(opensOf(restart) <= 32)
    assertSame(open().store, world)
  })
}

test('the list does not grow with the number of checkpoints', () => {
  const { disk, world, open } = withIdleQueues(20)
  const { store } = open({ queueListSlackBytes: 100 })
  for (let second = 1; second <= 200; second++) {
    world.send('T1', 0, 10)
    drain(store)
    while (store.tick(second * 1000, true));
  }
  for (const file of [0, 1]) {
    assert.ok(disk.content(`${ROOT}/ringledger-queues-${file}`).length < 1000)
  }
})
