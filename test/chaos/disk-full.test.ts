import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, type TestContext, test } from 'node:test'
import { STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { runtimeInfo } from '../harness/name-server.ts'
import { cannotMount, SmallDisks } from '../harness/small-disk.ts'
import { audit, auditNode } from '../load/audit.ts'
import { NOTHING_WRONG } from '../load/checker.ts'
import { flood, Load } from '../load/load.ts'
import { catchesUp } from '../load/read-topic.ts'

const SOME = 200
const MIB = 1024 * 1024
const DISK_BYTES = 128 * MIB
const MINIMUM_FREE_BYTES = 16 * MIB
const REJECTION = 'code 14 service not available now, the disk is full'
const OPTIONS = { skip: cannotMount() }

const disks = new SmallDisks(DISK_BYTES)
after(() => disks.unmount())
const cluster = useCluster({
  nodes: 3,
  settings: {
    ...STEADY_LEADER,
    minimumFreeDiskBytes: String(MINIMUM_FREE_BYTES),
    maxHashSlotNum: '5000',
    maxIndexNum: '20000',
  },
  environment: (id, directory) => {
    if (OPTIONS.skip === false) disks.mount(join(directory, id))
    return {}
  },
})

/**
 * What its last run left in its files decides whether it needs more. It is not running afterwards.
 */
async function startsOrSaysWhatItNeeds(id: string): Promise<void> {
  const rejection = await cluster()
    .restart(id)
    .then(
      () => undefined,
      (error: Error) => error,
    )
  if (rejection !== undefined) {
    assert.match(rejection.message, /the disk of \S+ is full, .*: free some space and start/)
    return
  }
  await saysFull(id, true)
  await cluster().kill(id, 'SIGKILL')
}

function diskOf(id: string): string {
  return join(cluster().directory, id)
}

/** Resolves when the node itself reports it. */
async function saysFull(id: string, full: boolean): Promise<void> {
  await eventually(
    async () =>
      (await runtimeInfo(cluster().addressOf(id))).diskFull === String(full) ? true : undefined,
    { what: `${id} says that its disk is ${full ? 'full' : 'not full'}` },
  )
}

async function startLoad(topic: string, context: TestContext): Promise<Load> {
  const load = new Load({ nameServer: cluster().nameServer, topic, patient: true })
  context.after(() => load.end())
  await load.more(SOME)
  return load
}

/** Checks every node, and that none was restarted since `pids` was read. */
async function endAndAuditAll(load: Load, pids: number[], context: TestContext): Promise<void> {
  const record = await load.end()
  context.diagnostic(record.summary())
  for (const id of cluster().ids) {
    await catchesUp(cluster(), id, record.topic)
    assert.deepEqual(await auditNode(cluster().addressOf(id), record), NOTHING_WRONG)
  }
  assert.deepEqual(pidsNow(), pids, 'nobody died')
}

function pidsNow(): number[] {
  return cluster().ids.map((id) => cluster().pidOf(id))
}

test(
  'a leader whose disk fills up transfers leadership to a follower with space',
  OPTIONS,
  async (context) => {
    const pids = pidsNow()
    const load = await startLoad('FullLeader', context)
    const full = await cluster().leader()
    disks.fill(diskOf(full), MINIMUM_FREE_BYTES / 2)
    await saysFull(full, true)
    await eventually(async () => ((await cluster().leader()) === full ? undefined : true), {
      what: 'another leader',
    })
    await load.more(SOME)
    for (const reason of load.record.failures.keys()) {
      // Connections that a sender gave up end with the requests of the others.
      assert.match(
        reason,
        /^(code (1|14) |TIMEOUT|CLOSED)/,
        'a change of leader and the true cause',
      )
    }
    assert.equal((await runtimeInfo(cluster().addressOf(full))).raftRole, 'follower')
    disks.free(diskOf(full))
    await saysFull(full, false)
    await endAndAuditAll(load, pids, context)
  },
)

test(
  'a follower without any space lags, the group continues, and it catches up',
  OPTIONS,
  async (context) => {
    const pids = pidsNow()
    const load = await startLoad('FullFollower', context)
    const leader = await cluster().leader()
    const id = cluster().ids.find((one) => one !== leader) ?? assert.fail('no follower')
    disks.fill(diskOf(id), 0)
    const bodyBytes = 4096
    const messages = (24 * MIB) / bodyBytes
    await flood({ nameServer: cluster().nameServer, topic: 'FullFlood', messages, bodyBytes })
    await saysFull(id, true)
    await load.more(SOME)
    assert.ok(disks.freeBytes(diskOf(id)) < MIB, 'nothing was left for it')
    assert.equal(await cluster().leader(), leader)
    assert.deepEqual([...load.record.failures.keys()], [], 'no send met a failure')
    disks.free(diskOf(id))
    await saysFull(id, false)
    await catchesUp(cluster(), id, 'FullFlood')
    await endAndAuditAll(load, pids, context)
  },
)

test(
  'all disks are full: writes are rejected, reads and elections continue, and all come back',
  OPTIONS,
  async (context) => {
    const pids = pidsNow()
    const before = await startLoad('BeforeFull', context)
    const written = await before.end()
    const load = await startLoad('AllFull', context)
    for (const id of cluster().ids) disks.fill(diskOf(id), MINIMUM_FREE_BYTES / 2)
    for (const id of cluster().ids) await saysFull(id, true)
    await eventually(
      async () => [...load.record.failures.keys()].find((text) => text.startsWith(REJECTION)),
      {
        what: 'a refusal that names the cause',
      },
    )
    assert.deepEqual(await audit(cluster().nameServer, written), NOTHING_WRONG, 'reads go on')
    const stopped = await cluster().leader()
    await cluster().kill(stopped, 'SIGSTOP')
    assert.notEqual(await cluster().leader(), stopped, 'another leader is elected and serves reads')
    assert.deepEqual(await audit(cluster().nameServer, written), NOTHING_WRONG)
    await cluster().kill(stopped, 'SIGCONT')
    for (const id of cluster().ids) disks.fill(diskOf(id), 0)
    const follower = cluster().ids.find((id) => id !== stopped) ?? assert.fail('no other node')
    assert.deepEqual(await auditNode(cluster().addressOf(follower), written), NOTHING_WRONG)
    for (const id of cluster().ids) disks.free(diskOf(id))
    for (const id of cluster().ids) await saysFull(id, false)
    await load.more(SOME)
    await endAndAuditAll(load, pids, context)
  },
)

test('a node starts on a full disk, or reports what it needs', OPTIONS, async (context) => {
  const load = await startLoad('FullStart', context)
  const leader = await cluster().leader()
  const id = cluster().ids.find((one) => one !== leader) ?? assert.fail('no follower')
  for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
    await cluster().kill(id, signal)
    disks.fill(diskOf(id), 0)
    await startsOrSaysWhatItNeeds(id)
    disks.free(diskOf(id))
    disks.fill(diskOf(id), MINIMUM_FREE_BYTES / 2)
    await cluster().restart(id)
    await saysFull(id, true)
    await load.more(SOME)
    disks.free(diskOf(id))
    await saysFull(id, false)
  }
  await endAndAuditAll(load, pidsNow(), context)
})
