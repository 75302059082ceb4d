/** Stores on file systems that confuse or reject names, and their copies on other kinds. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { FakeDisk } from '@ringledger/io'
import { readQueueEnds } from '@ringledger/plain-log'
import { ConsumeQueues } from './queues/consume-queues.ts'
import { StoppedQueues } from './queues/stopped-queues.ts'
import { assertSame, drain, inDirectory, openStore, World } from './store-world-fake.ts'
import { StoreFiles } from './writer/store-files.ts'

const ROOT = '/store'
const QUEUES = `${ROOT}/consumequeue`
const FILE_SYSTEMS = ['linux', 'macos', 'windows', 'lowercase', 'normalizing']
/** Valid names that some file systems confuse or reject. */
const AWKWARD_TOPICS = [
  ...['orders', 'Orders', 'a|b', 'NUL', `%DLQ%${'|'.repeat(250)}`],
  ...['q', 'q.', ':?', '\u00e9', 'e\u0301'].map((name) => `%LMQ%${name}`),
]
const EXACT = { ignoresCase: false, normalizesUnicode: false, rejectsLikeWindows: false }

const diskOf = (fileSystem): FakeDisk => new FakeDisk(seededRandom(1), fileSystem)

function worldWith(topics: readonly string[]): World {
  const world = new World()
  for (const topic of [...topics, ...topics]) world.send(topic, 0, 10)
  return world
}

/** One run of a broker. Returns whether it rebuilt the queues. */
function run(disk: FakeDisk, world: World, eagerQueues = 1000, check = assertSame): boolean {
  world.log = world.log.restarted()
  const { store } = openStore(ROOT, world, { disk, eagerQueues })
  drain(store)
  store.queues.flush()
  check(store, world)
  store.close()
  return store.rebuilding
}

/** Up to 0.4.0 every name was its directory. */
function runWithPlainNames(disk: FakeDisk, world: World): void {
  disk.nameRules = () => EXACT
  run(disk, world, 1000, () => {})
  delete disk.nameRules
}

test('each topic keeps its messages across restarts and the deletion of a similar one', () => {
  for (const fileSystem of FILE_SYSTEMS) {
    const [disk, world] = [diskOf(fileSystem), worldWith(AWKWARD_TOPICS)]
    run(disk, world)
    for (const [eagerQueues, topic] of [
      [0, 'orders'],
      [1000, 'Orders'],
    ]) {
      world.record({ kind: 'deleteTopic', topic })
      assert.equal(run(disk, world, eagerQueues), false, fileSystem)
      world.send('ORDERS', 0, 10)
      assert.equal(run(disk, world, eagerQueues), false, fileSystem)
    }
  }
})

test('on Linux every topic is its directory, and the probe leaves nothing', () => {
  const disk = diskOf('linux')
  disk.nameRules = () => undefined
  run(disk, worldWith(AWKWARD_TOPICS))
  assert.deepEqual(disk.list(QUEUES), AWKWARD_TOPICS.toSorted())
})

test('a store of 0.4.0 without a conflict stays as Apache and 0.4.0 expect it', () => {
  const [disk, world] = [diskOf('macos'), worldWith(['Orders', 'a|b'])]
  runWithPlainNames(disk, world)
  world.send('Payments', 0, 10)
  assert.equal(run(disk, world), false)
  assert.deepEqual(disk.list(QUEUES), ['Orders', 'Payments', 'a|b'])
})

test('a store of 0.4.0 whose topics have shared a directory is rebuilt once', () => {
  for (const start of ['eager', 'lazy', 'without a list']) {
    const [disk, world] = [diskOf('macos'), worldWith(['orders'])]
    // With another queue id, the totals of the checkpoint do not show the conflict.
    world.send('Orders', 1, 10)
    runWithPlainNames(disk, world)
    if (start === 'without a list') disk.remove(`${ROOT}/ringledger-queues-0`)
    const eagerQueues = start === 'lazy' ? 0 : 1000
    assert.deepEqual([run(disk, world, eagerQueues), run(disk, world)], [true, false], start)
  }
})

test('a store can be copied between all kinds of file systems', () => {
  for (const from of FILE_SYSTEMS) {
    const [source, world] = [diskOf(from), worldWith(AWKWARD_TOPICS)]
    run(source, world)
    for (const to of FILE_SYSTEMS) {
      const copy = diskOf(to)
      // Archivers replace what Windows rejects.
      source.copyTo(copy, (path) => (to === 'windows' ? path.replace(/[|:?]|NUL/gi, '_') : path))
      const isRebuilt = run(copy, world, 0)
      if (to === from || (to === 'linux' && from !== 'lowercase')) assert.equal(isRebuilt, false)
      assert.equal(run(copy, world), false, `${from} to ${to}`)
    }
  }
})

test('a disk without space for the probe still tells topics apart', () => {
  for (const fileSystem of ['linux', 'macos']) {
    const [disk, world] = [diskOf(fileSystem), worldWith(['orders', 'Orders'])]
    disk.nameRules = () => undefined
    disk.failOn({ operation: 'open', path: 'probe', errno: 'ENOSPC', sticky: true })
    run(disk, world)
    disk.clearFaults()
    assert.equal(run(disk, world), false)
    assert.equal(disk.exists(`${QUEUES}/ringledger.hashed`), fileSystem === 'macos')
  }
})

test('migration and rollback find every topic of a stopped store', () => {
  const disk = diskOf('windows')
  run(disk, worldWith(AWKWARD_TOPICS))
  const topicsOf = (ends): string[] => [...ends].map(({ topic }) => topic).sort()
  const queues = new StoppedQueues(QUEUES, disk)
  assert.deepEqual(topicsOf(queues.ends(1e9)), AWKWARD_TOPICS.toSorted())
  assert.notDeepEqual(queues.unitAt('orders', 0, 0), queues.unitAt('Orders', 0, 0))
  inDirectory((root) => {
    const save = (path: string): void => {
      for (const name of disk.list(ROOT + path)) save(`${path}/${name}`)
      if (disk.stat(ROOT + path).isDirectory) return
      mkdirSync(dirname(root + path), { recursive: true })
      writeFileSync(root + path, disk.content(ROOT + path))
    }
    save('/consumequeue')
    assert.deepEqual(topicsOf(readQueueEnds(root)), AWKWARD_TOPICS.toSorted())
  })
  const hashed = `${QUEUES}/ringledger.hashed`
  disk.flipBit(join(hashed, disk.list(hashed)[0], 'ringledger-name'), 0, 0)
  assert.throws(() => new StoppedQueues(QUEUES, disk), /ringledger-name is corrupt/)
})

test('a rollback rejects a disk on which Apache would confuse two topics', () => {
  const options = {
    directory: QUEUES,
    files: new StoreFiles({ disk: diskOf('macos') }),
    fileBytes: 200,
    isForApache: true,
  }
  const queues = new ConsumeQueues(options)
  const append = (topic: string) => queues.append(topic, 0, 0, 0, 100, 0)
  append('orders')
  assert.throws(() => append('Orders'), /does not distinguish "[Oo]rders" from "[Oo]rders"; Apache/)
})

test('a hashed directory is named and marked as 0.5.0 has stored it', () => {
  const disk = diskOf('windows')
  run(disk, worldWith(['a|b']))
  const directory = `${QUEUES}/ringledger.hashed/0eab8a0a3380abf4c7d1fb0b43b66aaf`
  assert.equal(Buffer.from(disk.content(`${directory}/ringledger-name`)).toString(), 'a|b')
  assert.ok(disk.exists(`${directory}/0/${'0'.repeat(20)}`))
})
