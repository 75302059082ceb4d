import assert from 'node:assert/strict'
import {
  closeSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { entryMagic, entrySize, MAGIC_BLANK } from '@ringledger/protocol'
import { freePorts, TestGroup, type TestMember } from './group-fake.ts'

const SEGMENT_BYTES = 256 * 1024

interface Started {
  readonly group: TestGroup
  readonly root: string
  /** The resume mark that each member's store began with. */
  readonly firstMarks: Map<TestMember, Buffer>
}

async function startGroup(t: TestContext, count = 3): Promise<Started> {
  const root = mkdtempSync(join(tmpdir(), 'ringledger-damage-'))
  const group = new TestGroup(root, await freePorts(count), { segmentBytes: SEGMENT_BYTES })
  t.after(async () => {
    await group.stop()
    rmSync(root, { recursive: true, force: true })
  })
  await Promise.all(group.members.map((member) => member.start()))
  const firstMarks = new Map(
    group.members.map((member) => [member, readFileSync(markPath(root, member))]),
  )
  return { group, root, firstMarks }
}

function markPath(root: string, member: TestMember): string {
  return join(root, member.id, `dledger-${member.id}`, 'ringledger-durable')
}

function dataDirectory({ root }: Started, member: TestMember): string {
  return join(root, member.id, `dledger-${member.id}`, 'data')
}

/** A member's log up to `end`, read from its files. */
function logOf(started: Started, member: TestMember, end: number): Buffer {
  const directory = dataDirectory(started, member)
  const files = readdirSync(directory).sort()
  return Buffer.concat(files.map((file) => readFileSync(join(directory, file)))).subarray(0, end)
}

/** Corrupts a byte of the log. If the member does not run, its next start finds that. */
function flip(started: Started, member: TestMember, position: number): void {
  const base = position - (position % SEGMENT_BYTES)
  const path = join(dataDirectory(started, member), String(base).padStart(20, '0'))
  const file = openSync(path, 'r+')
  const byte = Buffer.alloc(1)
  readSync(file, byte, 0, 1, position - base)
  writeSync(file, Buffer.from([byte[0]! ^ 16]), 0, 1, position - base)
  closeSync(file)
  // A start checks what follows the mark, which moves whenever the disk has been idle.
  if (member.core === undefined) {
    writeFileSync(markPath(started.root, member), started.firstMarks.get(member)!)
  }
}

function isWhole(member: TestMember, end: number): boolean {
  return member.core?.damagedEntries === 0 && member.visible >= end
}

/** The end of the last entry that starts below `position`. */
function lastEntryEnd(log: Buffer, position: number): number {
  const view = new DataView(log.buffer, log.byteOffset, log.length)
  let end = 0
  for (let at = 0; at < position; at += entrySize(view, at)) {
    if (entryMagic(view, at) !== MAGIC_BLANK) end = at + entrySize(view, at)
  }
  return end
}

/** Appends entries. Resolves with the log's end once readers of every running member see them. */
async function fill({ group }: Started, leader: TestMember, count: number): Promise<number> {
  let end = 0
  for (let at = 0; at < count; at++) {
    end = leader.append(Buffer.alloc(100 + ((at * 37) % 3000), at & 0xff))
    if (at % 20 !== 19 && at < count - 1) continue
    const reached = end
    leader.core?.replica.endTurn()
    await group.until(() => leader.visible >= reached)
  }
  await group.until(() => group.members.every((m) => m.core === undefined || m.visible >= end))
  return end
}

test('a member that starts with corrupt entries gets good copies from the others', async (t) => {
  const started = await startGroup(t)
  const { group } = started
  const leader = await group.leader()
  const end = await fill(started, leader, 300)
  const expected = logOf(started, leader, end)
  const victim = group.members.find((member) => member !== leader)!
  await victim.kill()
  for (const position of [end - 5, end - 9000, end - 40_000]) flip(started, victim, position)
  await victim.start()
  await group.until(() => victim.core?.damagedEntries === 0 && victim.visible >= end)
  assert.ok(logOf(started, victim, end).equals(expected))
  assert.ok(
    victim.log.includes(
      'this replica has lost acknowledged entries: it does not vote until it has replicated them again',
    ),
  )
  assert.ok(victim.log.some((line) => /recovered all acknowledged/.test(line)))
})

test('with a corrupt entry at the start of a segment, a member acknowledges up to the entry before it', async (t) => {
  const started = await startGroup(t)
  const { group } = started
  const leader = await group.leader()
  const end = await fill(started, leader, 300)
  const expected = logOf(started, leader, end)
  for (const member of group.members) await member.kill()
  const victim = group.members[0]!
  flip(started, victim, SEGMENT_BYTES + 60)
  await victim.start()
  const { core } = victim
  assert.ok(core !== undefined)
  const before = lastEntryEnd(expected, SEGMENT_BYTES)
  assert.ok(before < SEGMENT_BYTES, 'a blank follows')
  assert.equal(core.replica.raft.status().healing?.soundPosition, before)
  assert.ok(core.arena.committed <= before)
  for (const member of group.members.slice(1)) await member.start()
  await group.until(() => group.members.every((member) => isWhole(member, end)))
  assert.equal(core.replica.raft.status().healing, null)
  assert.ok(logOf(started, victim, end).equals(expected))
})

test('a scrub of running members finds corrupt entries, and the other members repair them', async (t) => {
  const started = await startGroup(t)
  const { group } = started
  const leader = await group.leader()
  const end = await fill(started, leader, 1500)
  const expected = logOf(started, leader, end)
  for (const [at, member] of group.members.entries()) {
    for (let place = 0; place < 5; place++) {
      flip(started, member, Math.floor((end / 5) * place) + at * 20_011)
    }
  }
  await Promise.all(group.members.map((member) => member.scrub()))
  await group.until(() => group.members.every((member) => member.core?.damagedEntries === 0))
  for (const member of group.members) assert.ok(logOf(started, member, end).equals(expected))
})

test('a corrupt entry is no longer requested once retention has deleted it', async (t) => {
  const started = await startGroup(t)
  const { group } = started
  const leader = await group.leader()
  // More than the leader holds in memory, so the oldest entries are only in its files.
  await fill(started, leader, 1500)
  const [member, ...others] = group.members as [TestMember, ...TestMember[]]
  for (const other of others) await other.kill()
  flip(started, member, 60)
  await member.scrub()
  const { core } = member
  assert.equal(core?.damagedEntries, 1)
  const { position, index } = core.replica.committedBoundary
  core.trim(SEGMENT_BYTES, { position, index })
  await group.until(() => core.replica.raft.status().firstPosition === SEGMENT_BYTES)
  assert.equal(core.damagedEntries, 0)
})

test('a trim is ignored while its committed end is not on the disk of this node', async (t) => {
  const started = await startGroup(t)
  const { group } = started
  const leader = await group.leader()
  await fill(started, leader, 1500)
  const core = leader.core!
  const { position, index } = core.replica.committedBoundary
  const seen = core.arena.committed
  core.arena.committed = SEGMENT_BYTES
  core.trim(SEGMENT_BYTES, { position, index })
  core.arena.committed = seen
  core.endTurn()
  await leader.scrub()
  assert.equal(core.replica.raft.status().firstPosition, 0)
  core.trim(SEGMENT_BYTES, { position, index })
  await group.until(() => core.replica.raft.status().firstPosition === SEGMENT_BYTES)
})

test("a broker's trim waits for its own position to be synced, but not for the newest commit", async (t) => {
  const started = await startGroup(t)
  const leader = await started.group.leader()
  await fill(started, leader, 1500)
  const core = leader.core!
  const trimWith = (durable) => {
    const synced = core.arena.durable
    core.arena.durable = durable
    core.trimApplied(SEGMENT_BYTES)
    core.arena.durable = synced
    core.endTurn()
    return leader.scrub()
  }
  await trimWith(SEGMENT_BYTES - 1)
  assert.equal(core.replica.raft.status().firstPosition, 0)
  await trimWith(SEGMENT_BYTES + 1)
  assert.equal(core.replica.raft.status().firstPosition, SEGMENT_BYTES)
})

async function firstPositionAfterTrim(member: TestMember): Promise<number> {
  const core = member.core!
  core.trimApplied(SEGMENT_BYTES)
  core.endTurn()
  await member.scrub()
  return core.replica.raft.status().firstPosition
}

test('a restarted replica trims below its recorded commit position without a leader', async (t) => {
  const started = await startGroup(t)
  const { group } = started
  const leader = await group.leader()
  await fill(started, leader, 500)
  for (const member of group.members) await member.stop()
  await leader.start()
  assert.equal(await firstPositionAfterTrim(leader), SEGMENT_BYTES)
})

test('a restarted follower trims beyond its recorded commit position without a new entry', async (t) => {
  const started = await startGroup(t)
  const { group } = started
  const leader = await group.leader()
  const follower = group.members.find((member) => member !== leader)!
  await follower.stop()
  const end = await fill(started, leader, 500)
  await follower.start()
  await group.until(() => follower.visible >= end)
  await follower.kill()
  writeFileSync(markPath(started.root, follower), started.firstMarks.get(follower)!)
  await follower.start()
  await group.until(() => follower.visible >= end)
  assert.equal(await firstPositionAfterTrim(follower), SEGMENT_BYTES)
})

test('a leader repairs its corrupt entries before it sends them to a lagging member', async (t) => {
  const started = await startGroup(t)
  const { group } = started
  const leader = await group.leader()
  const victim = group.members.find((member) => member !== leader)!
  const before = await fill(started, leader, 20)
  await victim.kill()
  // More than the leader holds in memory, so the oldest entries are only in its files.
  const end = await fill(started, leader, 1500)
  for (const position of [before + 700, before + 90_000]) flip(started, leader, position)
  const other = group.members.find((member) => member !== leader && member !== victim)!
  const expected = logOf(started, other, end)
  await victim.start()
  await group.until(() => victim.visible >= end && leader.core?.damagedEntries === 0)
  assert.ok(leader.leading, 'it is still the leader')
  for (const member of group.members) assert.ok(logOf(started, member, end).equals(expected))
})

test('two members with corruption in different places repair each other without a leader', async (t) => {
  const started = await startGroup(t)
  const { group } = started
  const leader = await group.leader()
  const end = await fill(started, leader, 100)
  const expected = logOf(started, leader, end)
  for (const member of group.members) await member.kill()
  const [first, second, third] = group.members as [TestMember, TestMember, TestMember]
  flip(started, first, end - 700)
  flip(started, second, end - 20_000)
  await Promise.all([first.start(), second.start()])
  await group.leader()
  await third.start()
  await group.until(() => group.members.every((member) => isWhole(member, end)))
  for (const member of group.members) assert.ok(logOf(started, member, end).equals(expected))
})

test('no leader is elected while an entry is corrupt on a majority', async (t) => {
  const started = await startGroup(t)
  const { group } = started
  const leader = await group.leader()
  const end = await fill(started, leader, 50)
  const expected = logOf(started, leader, end)
  for (const member of group.members) await member.kill()
  const [first, second, third] = group.members as [TestMember, TestMember, TestMember]
  for (const member of [first, second]) flip(started, member, end - 700)
  await Promise.all([first.start(), second.start()])
  await group.until(() =>
    [first, second].every((m) => m.log.some((l) => /no connected replica/.test(l))),
  )
  assert.ok(!first.leading && !second.leading)
  await third.start()
  await group.until(() => group.members.every((member) => isWhole(member, end)))
  for (const member of group.members) assert.ok(logOf(started, member, end).equals(expected))
})
