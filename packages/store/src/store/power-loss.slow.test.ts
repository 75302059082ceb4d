/**
 * The store on a disk that loses power, or whose process is killed, at any call: also during
 * recovery, while the disk is full, and after a failed fsync. In most seeds the writer runs
 * independently. After each start, queues, key index and tables must equal what the log says.
 * STORE_SEEDS=first-last runs other seeds.
 */
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { test } from 'node:test'
import { FakeClock, randomBetween, seededRandom } from '@ringledger/base'
import { FakeDisk } from '@ringledger/io'
import { defaultConsumerGroupConfig, defaultTopicConfig } from '../state/configs.ts'
import { type QueueRow, snapshotParts } from '../state/snapshot.ts'
import type { BrokerStore } from './broker-store.ts'
import { describeUnit, drain, openStore, World } from './store-world-fake.ts'
import { FakeWriterThread } from './writer/writer-thread-fake.ts'

const ROOT = '/no-such-directory/store'
const SEGMENT_BYTES = 16_384
const TOPICS = ['A', 'B', 'C', 'D', 'E']
const LIVES = 12
/** The single ones reach rare moments of a full disk or a failed fsync. */
const SEEDS = '1-21,40,81,114,132,100000-100005'
/** Seeds from here on have these topics, on file systems that confuse or reject them. */
const FIRST_NAMES_SEED = 100_000
const SIMILAR_TOPICS = ['ab', 'Ab', 'AB', 'a|b', 'NUL']
const FILE_SYSTEMS = ['macos', 'windows', 'lowercase', 'windows']

class Stopped extends Error {}

class StoppingDisk extends FakeDisk {
  changesLeft = Number.POSITIVE_INFINITY
  override beforeChange = (): void => {
    if (this.changesLeft-- <= 0) throw new Stopped()
  }

  /** A write is torn by the loss of some of its sectors, not at any byte. */
  override partOf(): number {
    return 0
  }
}

/** Every reading takes time, so that write-back stops in the middle of its steps. */
class SlowClock extends FakeClock {
  override monotonicMs(): number {
    this.advance(2)
    return super.monotonicMs()
  }
}

class Run {
  readonly world = new World()
  readonly clock = new SlowClock()
  readonly offsets = new Map<string, number>()
  readonly random: () => number
  readonly disk: StoppingDisk
  readonly consumeQueueFileBytes: number
  /** The disk is full now and then. */
  readonly fills: boolean
  readonly failsSyncs: boolean
  readonly topics: string[]
  readonly hasWriterThread: boolean
  writer: FakeWriterThread | undefined
  boots = 0
  hasStarted = false

  constructor(seed: number) {
    this.random = seededRandom(seed)
    this.topics = seed < FIRST_NAMES_SEED ? TOPICS : SIMILAR_TOPICS
    const fileSystem = seed < FIRST_NAMES_SEED ? 'linux' : FILE_SYSTEMS[seed % FILE_SYSTEMS.length]
    this.disk = new StoppingDisk(seededRandom(seed + 1), fileSystem)
    this.disk.wallMs = () => this.clock.wallMs()
    this.consumeQueueFileBytes = this.pick([200, 1400, 20_000])
    this.hasWriterThread = seed % 5 !== 0
    this.fills = seed % 3 === 0
    this.failsSyncs = seed % 3 === 1
    this.world.record({ kind: 'group', config: defaultConsumerGroupConfig('g') })
  }

  below(limit: number): number {
    return randomBetween(this.random, 0, limit)
  }

  pick<T>(choices: T[]): T {
    return choices[this.below(choices.length)]
  }

  open(): BrokerStore {
    const { disk, clock, random, consumeQueueFileBytes } = this
    this.world.log = this.world.log.restarted()
    this.writer = this.hasWriterThread ? new FakeWriterThread(disk, ROOT) : undefined
    const { store, seen } = openStore(ROOT, this.world, {
      writer: this.writer?.link,
      disk,
      clock,
      random,
      consumeQueueFileBytes,
      eagerQueues: this.pick([0, 0, 1000]),
      queueListSlackBytes: this.pick([0, 4096]),
      bootId: `boot ${this.boots}`,
      intervals: { flushMs: 1000, syncMs: this.pick([0, 5000, 30_000]) },
    })
    // Reading the whole log again gives the right result too, but may take hours.
    if (this.hasStarted) assert.equal(store.rebuilding, false, seen.lines.join('\n'))
    this.hasStarted = true
    return store
  }

  live(): void {
    const { disk } = this
    disk.changesLeft = this.below(this.pick([30, 300, 1500]))
    let store: BrokerStore | undefined
    try {
      store = this.open()
      if (this.failsSyncs) this.failSync()
      if (this.below(2) === 0) this.check(store)
      for (let steps = this.below(80); steps > 0; steps--) this.step(store)
      if (this.below(4) === 0) this.check(store)
      if (this.below(3) === 0) while (!store.close()) this.writer?.run(1 + this.below(20))
    } catch (error) {
      const isExpected = error.code === (this.failsSyncs ? 'DISK_FAILED' : 'DISK_FULL')
      if (!(error instanceof Stopped) && !isExpected) throw error
      disk.changesLeft = Number.POSITIVE_INFINITY
    }
    disk.clearFaults()
    disk.capacityBytes = Number.POSITIVE_INFINITY
    disk.changesLeft = Number.POSITIVE_INFINITY
    if (this.below(3) === 0) disk.kill()
    else {
      disk.crash()
      this.boots++
    }
  }

  failSync(): void {
    const path = this.pick(['/consumequeue/', '/index/'])
    this.disk.failOn({ operation: 'fdatasync', path, errno: 'EIO', after: this.below(12) })
  }

  step(store: BrokerStore): void {
    const { world } = this
    const topic = this.pick(this.topics)
    const dice = this.below(40)
    store.flushJobs()
    this.writer?.run(this.below(this.pick([1, 10, 100])))
    if (this.fills && this.below(10) === 0) this.changeSpace()
    if (dice < 12) {
      const queueId = this.below(3)
      for (let left = this.below(this.pick([3, 40])); left > 0; left--) {
        world.send(topic, queueId, 40, this.pick([1, 1, 1, 1, 3]))
      }
    } else if (dice < 22) store.duty(this.below(100))
    else if (dice < 34) {
      this.clock.advance(this.pick([1, 1000, 6000]))
      store.tick(this.clock.wallMs(), this.below(4) > 0)
    } else if (dice < 35) world.record({ kind: 'topic', config: defaultTopicConfig(topic) })
    else if (dice < 36 || (dice < 37 && this.below(2) === 0)) {
      world.record({ kind: 'deleteTopic', topic })
      this.offsets.delete(topic)
    } else if (dice < 37) {
      const offset = this.below(1000)
      world.record({ kind: 'offsets', entries: [[topic, 'g', 0, offset]] })
      this.offsets.set(topic, offset)
    } else if (dice < 38) this.writeSnapshot(store)
    else this.trim(store)
  }

  changeSpace(): void {
    const { disk } = this
    const isFull = disk.capacityBytes < Number.POSITIVE_INFINITY
    disk.capacityBytes = isFull ? Number.POSITIVE_INFINITY : disk.usedBytes + this.below(2000)
  }

  writeSnapshot(store: BrokerStore): void {
    if (this.disk.capacityBytes < Number.POSITIVE_INFINITY || store.stuck) return
    drain(store)
    const queues: QueueRow[] = []
    store.queues.forEachEnd((...row) => queues.push(row))
    const head = { position: store.dispatchedPosition, term: 1 }
    for (const part of snapshotParts(head, store.state.content(), queues)) this.world.record(part)
  }

  /** As retention does it. */
  trim(store: BrokerStore): void {
    const first = store.deletableTo - (store.deletableTo % SEGMENT_BYTES)
    if (first <= store.logFirstPosition) return
    store.logFirstPosition = first
    this.world.log.filesBegin = first
    store.queues.forEachQueue((queue) => {
      while (queue.removeOldestFile());
    })
    while (store.index.removeOldestFile(first));
  }

  check(store: BrokerStore): void {
    const { world } = this
    drain(store)
    const messages = world.messages.filter((one) => one.physicalOffset > world.log.filesBegin)
    const units: string[] = []
    const ends = new Map<string, number>()
    store.queues.forEachQueue((queue) => {
      const { topic, queueId, minOffset, maxOffset } = queue
      if (maxOffset > 0) ends.set(`${topic}/${queueId}`, maxOffset)
      queue.read(minOffset, 1e9, (queueOffset, physicalOffset, _sizeBytes, tagsCode) => {
        return (
          units.push(describeUnit({ topic, queueId, queueOffset, physicalOffset, tagsCode })) > 0
        )
      })
    })
    assert.deepEqual(ends, world.offsets)
    assert.deepEqual(units.sort(), messages.map(describeUnit).sort())
    for (const { topic, physicalOffset, keys } of messages) {
      const [key = ''] = keys
      const found = store.index.query(topic, key, 1e9, 0, Number.MAX_SAFE_INTEGER)
      assert.ok(found.includes(physicalOffset), `the index lacks ${topic}#${key}`)
    }
    assert.equal(store.lacksState, false)
    assert.deepEqual(new Set(store.state.topics.keys()), world.topics)
    for (const topic of this.topics) {
      assert.equal(store.state.offset(topic, 'g', 0), this.offsets.get(topic) ?? -1, topic)
    }
  }
}

function seedsOf(ranges: string): number[] {
  return ranges.split(',').flatMap((range) => {
    const [first = 1, last = first] = range.split('-').map(Number)
    return Array.from({ length: last - first + 1 }, (_, at) => first + at)
  })
}

test('after power losses and kills the store equals the log, without a rebuild', () => {
  for (const seed of seedsOf(process.env.STORE_SEEDS ?? SEEDS)) {
    try {
      const run = new Run(seed)
      for (let life = 0; life < LIVES; life++) run.live()
      run.check(run.open())
    } catch (error) {
      throw new Error(`failed with STORE_SEEDS=${seed}`, { cause: error })
    }
  }
  assert.equal(existsSync(ROOT), false, 'the real disk is not used')
})
