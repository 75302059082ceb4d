import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { freePorts, TestGroup, type TestMember } from './group-fake.ts'

function dataOf(root: string, member: TestMember, end: number): Buffer {
  const directory = join(root, member.id, `dledger-${member.id}`, 'data')
  const files = readdirSync(directory).sort()
  return Buffer.concat(files.map((file) => readFileSync(join(directory, file)))).subarray(0, end)
}

/** Appends entries and kills `victim` as soon as the leader has committed them. */
async function appendThenKill(
  group: TestGroup,
  leader: TestMember,
  victim: TestMember,
): Promise<number> {
  let end = 0
  for (let at = 0; at < 40; at++) end = leader.append(Buffer.alloc(200 + at * 50, at))
  leader.core?.replica.endTurn()
  await group.until(() => (leader.core?.replica.committedPosition ?? 0) >= end)
  await victim.kill()
  return end
}

test('without syncBeforeAck, killing one member at a time loses nothing that was acknowledged', async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'ringledger-async-'))
  const group = new TestGroup(root, await freePorts(3), { syncBeforeAck: false })
  t.after(async () => {
    await group.stop()
    rmSync(root, { recursive: true, force: true })
  })
  await Promise.all(group.members.map((member) => member.start()))
  let acknowledged = 0
  for (let round = 0; round < 6; round++) {
    const leader = await group.leader()
    const followers = group.members.filter((member) => member !== leader)
    const victim = round % 2 === 0 ? leader : (followers[round % followers.length] as TestMember)
    acknowledged = await appendThenKill(group, leader, victim)
    const next = await group.leader()
    assert.ok((next.core?.replica.committedPosition ?? 0) >= acknowledged)
    await victim.start()
    // Losing a second member before the first has caught up may lose the newest entries.
    await group.until(() => group.members.every((member) => member.visible >= acknowledged))
  }
  const [first, ...others] = group.members.map((member) => dataOf(root, member, acknowledged))
  for (const other of others) assert.ok(first?.equals(other))
  for (const member of group.members) assert.doesNotMatch(member.log.join(), /halted/)
})

test('ASYNC_FLUSH: killing all replicas at once loses nothing that was acknowledged', async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'ringledger-async-'))
  const group = new TestGroup(
    root,
    await freePorts(3),
    { syncBeforeAck: false },
    { asyncFlush: true },
  )
  t.after(async () => {
    await group.stop()
    rmSync(root, { recursive: true, force: true })
  })
  for (let round = 0; round < 3; round++) {
    await Promise.all(group.members.map((member) => member.start()))
    const leader = await group.leader()
    let end = 0
    let body = Buffer.alloc(0)
    for (let at = 0; at < 50; at++) {
      body = Buffer.from(`entry ${at} of round ${round}`.padEnd(9_000, '.'))
      end = leader.append(body)
      leader.core.replica.endTurn()
      // The group reports only what is synced.
      while (leader.core.replica.committedPosition < end) await new Promise(setImmediate)
    }
    await Promise.all(group.members.map((member) => member.kill()))
    const holders = group.members.filter((member) => dataOf(root, member, end).includes(body))
    assert.ok(holders.length >= 2, `${holders.length} replicas have the last entry`)
  }
})
