/** Emptied, copied, relocated and foreign stores: see docs/design/identity.md. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { cpSync } from 'node:fs'
import { createServer } from 'node:net'
import { type TestContext, test } from 'node:test'
import { readIdentity } from '@ringledger/io'
import type { Ledger, LedgerOptions } from '../shared/ledger.ts'
import { settingsOf } from './ledger-options.ts'
import { admitted, Servers, textsOf } from './servers-fake.ts'

const IDS = ['n0', 'n1', 'n2']

/** Servers for three replicas. `start` opens some of them on the directories `<disk>-<id>`. */
async function threeServers(t: TestContext, ports = 3) {
  const servers = await Servers.prepare(t, ports)
  const members = IDS.map((id) => servers.member(id))
  const start = (ids: readonly string[], disk: string, options: Partial<LedgerOptions> = {}) =>
    Promise.all(
      ids.map((id) => {
        const directory = servers.directory(`${disk}-${id}`)
        return servers.start(id, { members, directory, ...options })
      }),
    )
  const stop = (ids: readonly string[]) => Promise.all(ids.map((id) => servers.stop(id)))
  const copy = (id: string, from: string, to: string): void => {
    const [source, target] = [from, to].map((disk) => servers.directory(`${disk}-${id}`))
    cpSync(source, target, { recursive: true })
  }
  return { servers, start, stop, copy }
}

/** Appends the text, and waits until every running replica has it. */
async function replicate(servers: Servers, text: string): Promise<Ledger> {
  const leader = await servers.leader()
  await leader.append(Buffer.from(text))
  for (const ledger of servers.running.values()) await ledger.catchUp()
  return leader
}

/** Waits until all of `ids` log the reason. Fails at once if one of them becomes leader. */
async function assertBlocked(servers: Servers, ids: readonly string[], reason: RegExp) {
  const ledgers = ids.map((id) => servers.running.get(id) as Ledger)
  const elected = Promise.withResolvers<string>()
  const look = (): void => {
    const leader = ledgers.find((ledger) => ledger.status().role === 'leader')
    if (leader !== undefined) elected.resolve(`${leader.status().selfId} leads`)
  }
  const subscriptions = ledgers.map((ledger) => ledger.subscribe({ onRole: look }))
  look()
  const blocked = Promise.all(ids.map((id) => servers.logged(id, reason))).then(() => 'blocked')
  assert.equal(await Promise.race([elected.promise, blocked]), 'blocked')
  for (const unsubscribe of subscriptions) unsubscribe()
}

function storesLost(...ids: readonly string[]): RegExp {
  return new RegExp(`no leader can be elected: the stores of ${ids.join(', ')} are empty or copies`)
}

async function assertAllHold(servers: Servers, texts: readonly string[]): Promise<void> {
  for (const [id, ledger] of servers.running) assert.deepEqual(await textsOf(ledger), texts, id)
}

test('two empty disks found no group beside the replica that has the log', async (t) => {
  const { servers, start, stop } = await threeServers(t)
  await start(IDS, 'disk')
  await replicate(servers, 'kept')
  await stop(IDS)
  const lost = ['n1', 'n2']
  await start(['n0'], 'disk')
  await start(lost, 'empty')
  await assertBlocked(servers, IDS, storesLost(...lost))

  await stop(lost)
  await start(lost, 'disk')
  await replicate(servers, 'resumed')
  await assertAllHold(servers, ['kept', 'resumed'])
})

test('by default, a first start waits without a limit, and a warning says for whom', async (t) => {
  const { servers, start } = await threeServers(t)
  assert.equal(settingsOf({ directory: 'any' }).foundingWaitMs, Number.POSITIVE_INFINITY)
  const warned = Promise.withResolvers()
  const listen = ({ message }) => /waiting for n2 to start/.test(message) && warned.resolve()
  process.on('warning', listen)
  t.after(() => process.off('warning', listen))
  await start(['n0', 'n1'], 'disk', { log: undefined })
  await warned.promise
  await start(['n2'], 'disk')
  await replicate(servers, 'first')
  await assertAllHold(servers, ['first'])
})

test('two empty disks wait for the replica that is down, and leave its log alone', async (t) => {
  const { servers, start, stop } = await threeServers(t)
  await start(IDS, 'disk')
  await replicate(servers, 'kept')
  await stop(IDS)
  await start(['n0', 'n1'], 'empty')
  await assertBlocked(
    servers,
    ['n0', 'n1'],
    /is empty and has not joined a Raft group: waiting for n2 /,
  )
  await start(['n2'], 'disk')
  await assertBlocked(servers, IDS, storesLost('n0', 'n1'))

  // One original is enough to admit the other empty disk.
  await servers.stop('n0')
  await start(['n0'], 'disk')
  await admitted(servers.running.get('n1') as Ledger)
  await assertAllHold(servers, ['kept'])
})

test('the replica from which a group grew rejoins it after losing its disk', async (t) => {
  const servers = await Servers.prepare(t, 3)
  const first = await servers.start('n0')
  await first.append(Buffer.from('kept'))
  for (const id of ['n1', 'n2']) {
    await servers.joins(id)
    await first.addMember(servers.member(id))
  }
  await replicate(servers, 'grown')
  await servers.stop('n0')

  // Its options still name nobody else.
  const empty = await servers.start('n0', { directory: servers.directory('empty') })
  assert.notEqual(empty.status().role, 'leader')
  await admitted(empty)
  await replicate(servers, 'rejoined')
  await assertAllHold(servers, ['kept', 'grown', 'rejoined'])
  assert.deepEqual(
    empty.members().map(({ id }) => id),
    IDS,
  )
})

test('an empty disk does not elect a replica whose configuration is outdated', async (t) => {
  const servers = await Servers.prepare(t, 3)
  const pair = ['n0', 'n1']
  const members = pair.map((id) => servers.member(id))
  await Promise.all(pair.map((id) => servers.start(id, { members })))
  const leader = await servers.leader()
  const { selfId } = leader.status()
  const outdated = pair.find((id) => id !== selfId) as string
  await servers.joins('n2')
  await leader.addMember(servers.member('n2'), { learner: true })
  await replicate(servers, 'shared')
  await admitted(servers.running.get('n2') as Ledger)
  await servers.stop(outdated)
  await leader.addMember(servers.member('n2'))
  await leader.append(Buffer.from('acknowledged'))
  await servers.stop('n2')
  await servers.stop(selfId)

  await servers.start(outdated, { members })
  await servers.start(selfId, { members, directory: servers.directory('empty') })
  await assertBlocked(servers, pair, storesLost(selfId))
  await servers.joins('n2')
  await assertAllHold(servers, ['shared', 'acknowledged'])
})

test('the store of another group with the same name halts, and is never counted', async (t) => {
  const { servers, start, stop } = await threeServers(t)
  for (const group of ['other', 'own']) {
    await start(IDS, group)
    await replicate(servers, group)
    await stop(IDS)
  }
  await start(['n0', 'n1'], 'own')
  const leader = await replicate(servers, 'more')
  const [foreign] = await start(['n2'], 'other')
  const reason = /a majority of the voters \(n0, n1\) is in another group/
  await servers.logged('n2', reason)
  await assert.rejects(foreign.catchUp())
  assert.equal(foreign.status().role, 'halted')

  await servers.logged(leader.status().selfId, /the stores belong to different groups/)
  const peer = leader.status().peers.find(({ id }) => id === 'n2')
  assert.deepEqual([peer?.connected, peer?.matchPosition], [false, 0])
  await servers.stop('n2')
  await assertAllHold(servers, ['own', 'more'])
})

for (const [how, disk] of [
  ['copied', 'copy'],
  ['moved', 'disk'],
]) {
  test(`stores that are ${how} to other addresses elect a leader, and never dial the former ones`, async (t) => {
    const { servers, start, stop, copy } = await threeServers(t, 7)
    await start(IDS, 'disk')
    const leader = await servers.leader()
    // From the first change on, the stores hold the addresses.
    await servers.joins('n3')
    await leader.addMember(servers.member('n3'), { learner: true })
    await leader.removeMember('n3')
    await servers.stop('n3')
    await replicate(servers, 'kept')
    await stop(IDS)
    const groupIdOf = (selfId: string) => {
      const rootDirectory = servers.directory(`${disk}-${selfId}`)
      return readIdentity({ rootDirectory, selfId })?.groupId
    }
    if (disk === 'copy') for (const id of IDS) copy(id, 'disk', disk)
    const formerId = groupIdOf('n0')

    const dialled: string[] = []
    for (const id of [...IDS, 'n3']) {
      const { host, port } = servers.member(id)
      const former = createServer((socket) => {
        dialled.push(id)
        socket.destroy()
      })
      t.after(() => former.close())
      await once(former.listen(port, host), 'listening')
    }
    const members = IDS.map((id, at) => ({ ...servers.member(`n${4 + at}`), id }))
    await start(IDS, disk, { members })
    await replicate(servers, 'elsewhere')
    await assertAllHold(servers, ['kept', 'elsewhere'])
    await stop(IDS)
    assert.deepEqual(dialled, [])
    assert.equal(new Set(IDS.map(groupIdOf)).size, 1)
    assert.notEqual(groupIdOf('n0'), formerId)
  })
}

test('a replica restored from a backup does not help to overwrite what it acknowledged', async (t) => {
  const { servers, start, stop, copy } = await threeServers(t)
  await start(IDS, 'disk')
  await replicate(servers, 'before')
  await stop(IDS)
  copy('n1', 'disk', 'backup')
  await start(['n0', 'n1'], 'disk')
  await replicate(servers, 'acknowledged')
  await stop(['n0', 'n1'])

  await start(['n2'], 'disk')
  const [restored] = await start(['n1'], 'backup')
  await servers.logged('n1', /is a copy: it is treated as a new disk/)
  // The second failure is that of a campaign which began with the copy connected.
  await assertBlocked(
    servers,
    ['n2'],
    /peer n1 connected(.*?no majority responded to the pre-vote){2}/s,
  )
  assert.deepEqual([restored.status().healing, restored.status().leaderId], [true, undefined])
  await start(['n0'], 'disk')
  await admitted(restored)
  await assertAllHold(servers, ['before', 'acknowledged'])
})
