/** The store's files survive, and the log comes back without their newest entries. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { FakeDisk } from '@ringledger/io'
import { defaultTopicConfig } from '../state/configs.ts'
import { assertSame, drain, openStore, World } from './store-world-fake.ts'

function write(world: World, topic: string, count: number): World {
  world.record({ kind: 'topic', config: defaultTopicConfig(topic) })
  for (let at = 0; at < count; at++) world.send(topic, 0, 100)
  return world
}

/** A store that has saved the topics Kept and Lost, and a log that has only the first. */
function loseTail() {
  const disk = new FakeDisk(seededRandom(1))
  const former = write(new World(), 'Kept', 5)
  const save = (change = (_) => {}) => {
    const { store } = openStore('/store', former, { disk })
    drain(store)
    change(store)
    store.close()
  }
  save()
  write(former, 'Lost', 5).record({ kind: 'offsets', entries: [['Kept', 'g', 0, 5]] })
  save(({ timers }) => timers.add(3))
  const world = write(new World(), 'Kept', 5)
  const spans = [{ term: 1, firstPosition: 0 }]
  const grow = () => {
    spans.push({ term: ++world.log.term, firstPosition: world.log.end })
    write(world, 'New', 20)
  }
  const restart = (on = world) => {
    disk.crash()
    const logTerms = { spans, segmentBytes: 16_384 }
    return openStore('/store', on, { disk, logTerms, bootId: 'boot 2' }).store
  }
  const assertRebuilt = () => {
    const store = restart()
    drain(store)
    assertSame(store, world)
    assert.deepEqual(store.index.query('Lost', 'U7', 10, 0, Number.MAX_SAFE_INTEGER), [])
    assert.deepEqual([store.state.offset('Kept', 'g', 0), store.timers.isDone(3)], [-1, false])
    assert.ok(disk.exists('/store/config/discarded/topics.json'))
  }
  return { disk, former, grow, restart, assertRebuilt }
}

test('a log that is shorter rebuilds queues, key index, tables and timers', () => {
  loseTail().assertRebuilt()
})

test('so does a log that has grown past them with other entries', () => {
  const { grow, assertRebuilt } = loseTail()
  grow()
  assertRebuilt()
})

test('a power loss at any step of that start leaves nothing of the lost entries', () => {
  for (let steps = 0, left = -1; left < 0; steps++) {
    const { disk, grow, restart, assertRebuilt } = loseTail()
    left = steps
    disk.beforeChange = () => assert.ok(--left >= 0)
    try {
      restart()
    } catch (error) {
      if (left >= 0) throw error
    }
    disk.beforeChange = () => {}
    grow()
    assertRebuilt()
  }
})

test('a table that a crash has left ahead of all checkpoints counts too', () => {
  const { disk, former, restart, assertRebuilt } = loseTail()
  const note = '/store/config/ringledger-state.json'
  disk.rename(`${note}.bak`, note)
  disk.remove('/store/ringledger-dispatch')
  for (const directory of ['/store', '/store/config']) disk.syncDirectory(directory)
  const store = restart(former)
  assert.ok(store.state.appliedPosition < former.log.end)
  assert.deepEqual([store.dispatchedPosition, store.derivedPosition], [0, former.log.end])
  assertRebuilt()
})
