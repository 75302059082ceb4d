import assert from 'node:assert/strict'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { freePorts } from '../core/group-fake.ts'
import { backupLedger, confirmMoved, forceNewGroup, restoreLedger } from './disaster-recovery.ts'
import { openLedger } from './open-ledger.ts'

const IDS = ['n0', 'n1', 'n2']

/** Status changes without an event when a replica is admitted or blocked. */
function until(holds) {
  return new Promise((resolve) => {
    const looks = setInterval(() => {
      const found = holds()
      if (!found) return
      clearInterval(looks)
      resolve(found)
    }, 20)
  })
}

async function groupIn(context) {
  const root = mkdtempSync(join(tmpdir(), 'disaster-'))
  const ports = await freePorts(IDS.length)
  const members = IDS.map((id, at) => ({ id, host: '127.0.0.1', port: ports[at] }))
  const running = new Map()
  const lines = []
  const optionsOf = (selfId) => ({
    directory: join(root, selfId),
    selfId,
    members,
    segmentBytes: 16 * 1024,
    minimumFreeBytes: 1,
    electionTimeoutMs: 1_500,
    log: (_level, line) => lines.push(line),
  })
  const start = async (id, more = {}) => {
    running.set(id, await openLedger({ ...optionsOf(id), ...more }))
    return running.get(id)
  }
  const stop = async (...ids) => {
    await Promise.all(ids.map((id) => running.get(id).close()))
    for (const id of ids) running.delete(id)
  }
  const leader = () =>
    until(() => {
      const all = [...running.values()]
      const isSettled = all.every((one) => {
        const { healing, leaderId, groupId, committed, end } = one.status()
        return !healing && leaderId !== undefined && groupId !== '' && committed.index === end.index
      })
      return isSettled && all.find((one) => one.status().serving)
    })
  const lose = (id) => rmSync(join(root, id), { recursive: true })
  context.after(async () => {
    await stop(...running.keys())
    rmSync(root, { recursive: true, force: true })
  })
  return { root, members, running, lines, optionsOf, start, stop, leader, lose }
}

async function textsOf(ledger) {
  const { index } = await ledger.catchUp()
  const texts = []
  for await (const { body } of ledger.read({ index: 0 }, { untilIndex: index })) {
    texts.push(Buffer.from(body).toString().trim())
  }
  return texts
}

test('a group survives a lost replica, a lost majority, and is cloned', async (context) => {
  const group = await groupIn(context)
  const { optionsOf, running } = group
  await Promise.all(IDS.map((id) => group.start(id)))
  const first = await group.leader()
  const { selfId: firstId, groupId } = first.status()
  const written = []
  const append = async (ledger) => {
    const text = `entry ${written.length}`
    await ledger.append(Buffer.from(text.padEnd(400)))
    written.push(text)
  }
  while (written.length < 100) await append(first)

  const from = join(group.root, 'backup')
  let isLoaded = true
  const backup = backupLedger(optionsOf(firstId), { to: from }).finally(() => {
    isLoaded = false
  })
  while (isLoaded) await append(first)
  const info = await backup
  assert.deepEqual([info.groupId, info.omittedEntries], [groupId, 0])
  await append(first)

  const [restoredId, otherId] = IDS.filter((id) => id !== firstId)
  const replica = { from, as: 'replica' }
  await assert.rejects(restoreLedger(optionsOf(restoredId), replica), { code: 'BAD_REQUEST' })
  await group.stop(restoredId)
  await assert.rejects(restoreLedger(optionsOf(restoredId), replica), /not empty/)
  await restoreLedger(optionsOf(restoredId), { ...replica, replace: true })
  const survivor = await group.start(restoredId)
  await group.leader()
  assert.deepEqual(await textsOf(survivor), written)

  await group.stop(firstId, otherId)
  for (const id of [firstId, otherId]) group.lose(id)
  await Promise.all([firstId, otherId].map((id) => group.start(id)))
  // Until it has met both empty stores, the survivor waits for the other one to start.
  await until(() => survivor.status().blocked.includes('force-new-group'))
  await group.stop(...IDS)
  group.lose(firstId)
  assert.equal((await forceNewGroup(optionsOf(restoredId))).isForced, true)
  const forced = await group.start(restoredId)
  await group.leader()
  assert.notEqual(forced.status().groupId, groupId)
  await append(forced)
  await group.start(firstId, { joins: true })
  await forced.addMember(group.members.find(({ id }) => id === firstId))
  await group.leader()
  assert.deepEqual(await textsOf(running.get(firstId)), written)

  // This backup has a membership configuration, with the addresses of the group that still runs.
  const later = join(group.root, 'later')
  await backupLedger(optionsOf(restoredId), { to: later })
  const clone = await groupIn(context)
  for (const id of ['n0', 'n2']) {
    await restoreLedger(clone.optionsOf(id), { from: later, as: 'new-group' })
  }
  await Promise.all(IDS.map((id) => clone.start(id)))
  const cloned = await clone.leader()
  await cloned.append(Buffer.from('only in the clone'))
  assert.deepEqual(await textsOf(clone.running.get('n1')), [...written, 'only in the clone'])
  assert.deepEqual(await textsOf(forced), written)
  assert.notEqual(cloned.status().groupId, forced.status().groupId)
  const original = new RegExp(`:(${group.members.map(({ port }) => port).join('|')})\\b`)
  assert.doesNotMatch(clone.lines.join('\n'), original)
})

test('a majority that was moved keeps its votes once that is confirmed', async (context) => {
  const group = await groupIn(context)
  await Promise.all(IDS.map((id) => group.start(id)))
  const leader = await group.leader()
  const { groupId } = leader.status()
  await leader.append(Buffer.from('kept'))
  await group.stop(...IDS)
  for (const id of ['n0', 'n1']) {
    const directory = join(group.root, `moved-${id}`)
    cpSync(group.optionsOf(id).directory, directory, { recursive: true })
    await confirmMoved({ ...group.optionsOf(id), directory })
    await group.start(id, { directory })
  }
  const next = await group.leader()
  assert.deepEqual([next.status().groupId, await textsOf(next)], [groupId, ['kept']])
})

test('wrong arguments are rejected, and a partly restored store does not open', async (context) => {
  const { root } = await groupIn(context)
  const options = { directory: join(root, 'single'), minimumFreeBytes: 1 }
  const to = join(root, 'backup')
  const single = await openLedger(options)
  await single.append(Buffer.from('kept'))
  await single.close()
  for (const call of [
    () => backupLedger(options),
    () => backupLedger(options, {}),
    () => backupLedger({ directory: ':memory:' }, { to }),
    () => restoreLedger(options, { from: to }),
    () => restoreLedger(options, { from: to, as: 'replica', replace: 'no' }),
    () => forceNewGroup(options, { confirms: () => false }),
    () => forceNewGroup({ directory: join(root, 'nothing') }),
  ]) {
    await assert.rejects(call, { code: 'BAD_REQUEST' }, String(call))
  }
  await backupLedger(options, { to })
  const copy = { ...options, directory: join(root, 'copy') }
  const restore = { from: to, as: 'new-group' }
  const interrupted = restoreLedger(copy, { ...restore, signal: AbortSignal.abort() })
  await assert.rejects(interrupted, { code: 'ABORTED' })
  await assert.rejects(openLedger(copy), /run it again/)
  await restoreLedger(copy, restore)
  await using ledger = await openLedger(copy)
  assert.deepEqual(await textsOf(ledger), ['kept'])
})
