import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { freePorts } from '../core/group-fake.ts'
import type { Ledger, LedgerMember, LedgerOptions } from '../shared/ledger.ts'
import { openLedger } from './open-ledger.ts'

/** Servers on this machine, some of which are members of one group. */
class Servers {
  readonly running = new Map<string, Ledger>()
  readonly #root = mkdtempSync(join(tmpdir(), 'ringledger-members-'))
  readonly #ports: readonly number[]

  static async prepare(t: TestContext, count: number): Promise<Servers> {
    const servers = new Servers(await freePorts(count))
    t.after(() => servers.close())
    return servers
  }

  private constructor(ports: readonly number[]) {
    this.#ports = ports
  }

  member(id: string): LedgerMember {
    return { id, host: '127.0.0.1', port: this.#ports[Number(id.slice(1))] as number }
  }

  directory(name: string): string {
    return join(this.#root, name)
  }

  async start(id: string, options: Partial<LedgerOptions> = {}): Promise<Ledger> {
    const ledger = await openLedger({
      directory: this.directory(id),
      selfId: id,
      members: [this.member(id)],
      minimumFreeBytes: 1,
      electionTimeoutMs: 1_500,
      ...options,
    })
    this.running.set(id, ledger)
    return ledger
  }

  async leader(): Promise<Ledger> {
    const [first] = this.running.values()
    return this.running.get(await first!.waitForLeader()) as Ledger
  }

  joins(id: string): Promise<Ledger> {
    return this.start(id, { joins: true })
  }

  async stop(id: string): Promise<void> {
    await this.running.get(id)?.close()
    this.running.delete(id)
  }

  async close(): Promise<void> {
    await Promise.all([...this.running.keys()].map((id) => this.stop(id)))
    rmSync(this.#root, { recursive: true, force: true })
  }
}

/** No event tells when a leader has admitted a new disk. */
async function admitted(ledger: Ledger): Promise<void> {
  while (ledger.status().healing) await ledger.catchUp()
}

function votersOf(ledger: Ledger): string[] {
  return ledger
    .members()
    .filter(({ votes }) => votes)
    .map(({ id }) => id)
}

async function textsOf(ledger: Ledger): Promise<string[]> {
  await ledger.catchUp()
  const texts: string[] = []
  for await (const { body } of ledger.read({ index: 0 })) texts.push(Buffer.from(body).toString())
  return texts
}

test('one node grows to three while it runs, and shrinks to another one', async (t) => {
  const servers = await Servers.prepare(t, 3)
  const first = await servers.start('n0')
  await first.append(Buffer.from('alone'))
  const [second, third] = await Promise.all([servers.joins('n1'), servers.joins('n2')])
  assert.deepEqual(second.members(), [])
  await first.addMember(servers.member('n1'))
  await first.addMember(servers.member('n2'))
  assert.deepEqual(votersOf(first), ['n0', 'n1', 'n2'])
  await first.append(Buffer.from('three'))
  assert.deepEqual(await textsOf(third), ['alone', 'three'])
  // It leads: another one has to take over first.
  await first.removeMember('n0')
  assert.notEqual(first.status().role, 'leader')
  await second.catchUp()
  assert.deepEqual(votersOf(second), ['n1', 'n2'])
  await servers.stop('n0')
  const leaderId = await second.waitForLeader()
  const [leader, other] = leaderId === 'n1' ? [second, third] : [third, second]
  await leader.removeMember(other.status().selfId)
  await leader.append(Buffer.from('alone again'))
  assert.deepEqual(await textsOf(leader), ['alone', 'three', 'alone again'])
})

test('`joins` may stay when a node starts again, and has no effect on one with a log', async (t) => {
  const servers = await Servers.prepare(t, 2)
  const first = await servers.start('n0')
  await first.append(Buffer.from('alone'))
  await servers.stop('n0')
  const again = await servers.joins('n0')
  await again.append(Buffer.from('again'))
  const options = { joins: true, preferredLeaderId: 'n0' }
  await servers.start('n1', options)
  await again.addMember(servers.member('n1'))
  await servers.stop('n1')
  const second = await servers.start('n1', options)
  assert.deepEqual(await textsOf(second), ['alone', 'again'])
  assert.deepEqual(votersOf(second), ['n0', 'n1'])
})

test('a new server takes the place and the id of a dead one that nobody has seen since', async (t) => {
  const servers = await Servers.prepare(t, 4)
  const members = ['n0', 'n1', 'n2'].map((id) => servers.member(id))
  await Promise.all(members.map(({ id }) => servers.start(id, { members })))
  await (await servers.leader()).append(Buffer.from('before'))
  // Then it has everything, and its vote counts.
  await Promise.all([...servers.running.values()].map((ledger) => ledger.catchUp()))
  await Promise.all(members.map(({ id }) => servers.stop(id)))
  await Promise.all(['n0', 'n1'].map((id) => servers.start(id, { members })))
  const place = { ...servers.member('n3'), id: 'n2' }
  const [n0, n1] = members as [LedgerMember, LedgerMember]
  const known = { members: [n0, n1, place], joins: true }
  const fresh = await servers.start('n2', { directory: servers.directory('new'), ...known })
  const leader = await servers.leader()
  await leader.replaceMember('n2', place)
  await leader.append(Buffer.from('after'))
  assert.deepEqual(await textsOf(fresh), ['before', 'after'])
  assert.deepEqual(votersOf(fresh), ['n0', 'n1', 'n2'])
})

test('a member whose disk was emptied copies the log before its vote counts', async (t) => {
  const servers = await Servers.prepare(t, 3)
  const members = ['n0', 'n1', 'n2'].map((id) => servers.member(id))
  await Promise.all(members.map(({ id }) => servers.start(id, { members })))
  const leader = await servers.leader()
  await leader.append(Buffer.from('kept'))
  const { selfId } = leader.status()
  const [emptied, other] = ['n0', 'n1', 'n2'].filter((id) => id !== selfId) as [string, string]
  await servers.stop(emptied)
  const empty = await servers.start(emptied, { members, directory: servers.directory('empty') })
  assert.deepEqual(await textsOf(empty), ['kept'])
  await admitted(empty)
  // From here on nobody leads without its vote.
  await servers.stop(selfId)
  const next = await servers.leader()
  await next.append(Buffer.from('with its help'))
  const last = servers.running.get(other) as Ledger
  assert.deepEqual(await textsOf(last), ['kept', 'with its help'])
})
