/**
 * Random runs of small groups with lost, reordered and duplicated messages, partitions, stopped
 * processes, closed connections, and crashes that lose unsynced bytes. A failure prints the seed
 * that repeats it. RAFT_SEEDS sets the number of seeds for each kind of fault.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeCluster, type FaultRates, NO_COUNTS, NO_FAULTS } from './cluster-fake.ts'

const WEATHERS: Record<string, FaultRates> = {
  'lossy network': { ...NO_FAULTS, loss: 0.1, duplicate: 0.1, reorder: 0.3 },
  partitions: { ...NO_FAULTS, loss: 0.02, reorder: 0.05, partition: 0.004, transfer: 0.002 },
  crashes: { ...NO_FAULTS, crash: 0.01, reorder: 0.05, disconnect: 0.003 },
  'slow disks and power cuts': { ...NO_FAULTS, crash: 0.006, slowDisk: 0.8, partition: 0.002 },
  'full disks': { ...NO_FAULTS, fullDisk: 0.01, crash: 0.003, partition: 0.002, slowDisk: 0.3 },
  'changes of members': {
    ...NO_FAULTS,
    change: 0.01,
    crash: 0.004,
    disconnect: 0.003,
    partition: 0.003,
  },
  'emptied disks': {
    ...NO_FAULTS,
    emptyDisk: 0.002,
    crash: 0.004,
    disconnect: 0.002,
    partition: 0.002,
  },
  everything: {
    loss: 0.05,
    duplicate: 0.05,
    reorder: 0.2,
    partition: 0.002,
    crash: 0.005,
    disconnect: 0.003,
    transfer: 0.003,
    slowDisk: 0.3,
    fullDisk: 0.003,
    stall: 0.002,
    change: 0.006,
    emptyDisk: 0,
  },
}
const SIZES = [3, 5, 3, 4, 3, 5, 2]
const SEEDS_PER_WEATHER = Number(process.env.RAFT_SEEDS ?? 60)
const FAULTY_STEPS = 8000
/** Far more steps than an election and a catch-up need. A run that uses them all is stuck. */
const FAULT_FREE_STEPS = 30_000

function run(seed: number, fault: FaultRates): FakeCluster {
  const size = SIZES[seed % SIZES.length] as number
  const cluster = new FakeCluster(seed, size, fault.change > 0 ? 2 : 0)
  cluster.faultRates = fault
  for (let step = 0; step < FAULTY_STEPS; step++) {
    cluster.step()
    if (step % 100 === 0) cluster.checkLogs()
  }
  cluster.heal()
  const committedBefore = cluster.committed.length
  let steps = 0
  while (cluster.writing || !cluster.agreed) {
    assert.ok(++steps < FAULT_FREE_STEPS, 'no progress after the network healed')
    cluster.step()
    if (cluster.committed.length > committedBefore + 3) cluster.writing = false
  }
  cluster.checkLogs()
  return cluster
}

for (const [name, fault] of Object.entries(WEATHERS)) {
  test(`safe and live: ${name}`, (t) => {
    const sums = { committed: 0, ...NO_COUNTS }
    for (let seed = 1; seed <= SEEDS_PER_WEATHER; seed++) {
      try {
        const cluster = run(seed, fault)
        sums.committed += cluster.committed.length
        for (const key of Object.keys(cluster.counts) as (keyof typeof cluster.counts)[]) {
          sums[key] += cluster.counts[key]
        }
      } catch (error) {
        throw new Error(`seed ${seed} of "${name}"`, { cause: error })
      }
    }
    t.diagnostic(JSON.stringify(sums))
    // The runs must commit and read enough, or the checks above would prove nothing.
    assert.ok(sums.committed > SEEDS_PER_WEATHER * 10, 'hardly anything was committed')
    assert.ok(sums.reads > 0, 'no read was confirmed')
  })
}
