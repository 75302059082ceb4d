import assert from 'node:assert/strict'
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { freePorts } from '../core/group-fake.ts'
import type { Ledger, LedgerMember, LedgerOptions, MemberProgress } from '../shared/ledger.ts'
import type { MembershipNote } from './member-process-fake.ts'
import { openLedger } from './open-ledger.ts'

const ENTRY = fileURLToPath(new URL('./member-process-fake.ts', import.meta.url))

/** n0 is in this process; the others are processes that can be killed. */
class Group {
  readonly own: Ledger
  readonly #directory: string
  readonly #members: readonly LedgerMember[]
  readonly #children = new Map<string, ChildProcess>()
  /** What was acknowledged, in order. */
  readonly written: string[] = []

  static async open(t: TestContext, count: number): Promise<Group> {
    const directory = mkdtempSync(join(tmpdir(), 'ringledger-killed-'))
    const members = (await freePorts(count)).map((port, at) => {
      return { id: `n${at}`, host: '127.0.0.1', port }
    })
    const own = await openLedger(optionsOf(directory, members[0]!, false))
    const group = new Group(directory, members, own)
    t.after(async () => {
      await Promise.all([...group.#children.keys()].map((id) => group.kill(id)))
      await own.close({ signal: AbortSignal.abort() })
      rmSync(directory, { recursive: true, force: true })
    })
    return group
  }

  private constructor(directory: string, members: readonly LedgerMember[], own: Ledger) {
    this.#directory = directory
    this.#members = members
    this.own = own
  }

  member(id: string): LedgerMember {
    return this.#members.find((member) => member.id === id)!
  }

  /** Resolves when the ledger there is open. */
  async start(id: string): Promise<void> {
    const options = optionsOf(this.#directory, this.member(id), true)
    const child = fork(ENTRY, [JSON.stringify(options)])
    this.#children.set(id, child)
    await once(child, 'message')
  }

  async kill(id: string): Promise<void> {
    const child = this.#children.get(id)
    this.#children.delete(id)
    if (child === undefined || child.exitCode !== null) return
    const ended = once(child, 'exit')
    child.kill('SIGKILL')
    await ended
  }

  /** Appends at whoever leads, until it is acknowledged. */
  async append(text: string): Promise<void> {
    for (;;) {
      const leaderId = await this.own.waitForLeader()
      const child = this.#children.get(leaderId)
      const isOwn = leaderId === 'n0'
      const done = isOwn ? await this.#appendHere(text) : child && (await appendAt(child, text))
      if (done === true) break
      await this.#news(leaderId)
    }
    this.written.push(text)
  }

  /** Resolves when there may be another leader, or when the same one has committed something. */
  async #news(leaderId: string): Promise<void> {
    if (this.own.status().leaderId !== leaderId) return
    await new Promise<void>((resolve) => {
      const heard = (): void => {
        end()
        resolve()
      }
      const end = this.own.subscribe({ onRole: heard, onCommit: heard })
    })
  }

  async #appendHere(text: string): Promise<boolean> {
    return await this.own.append(Buffer.from(text)).then(
      () => true,
      () => false,
    )
  }

  /** Everything in the log, without duplicates caused by lost responses. */
  async texts(): Promise<string[]> {
    await this.own.catchUp()
    const texts: string[] = []
    for await (const { body } of this.own.read({ index: 0 })) {
      const text = Buffer.from(body).toString()
      if (text !== texts.at(-1)) texts.push(text)
    }
    return texts
  }
}

function optionsOf(directory: string, member: LedgerMember, joins: boolean): LedgerOptions {
  const { id } = member
  const place = { directory: join(directory, id), selfId: id, members: [member], joins }
  return { ...place, minimumFreeBytes: 1, electionTimeoutMs: 1_500 }
}

async function appendAt(child: ChildProcess, text: string): Promise<boolean> {
  const responded = new Promise<boolean>((resolve) => {
    child.once('exit', () => resolve(false))
    child.on('message', ({ kind }: MembershipNote) => {
      if (kind === 'appended' || kind === 'refused') resolve(kind === 'appended')
    })
  })
  if (!child.connected) return false
  child.send({ kind: 'append', text }, () => {})
  return await responded.finally(() => child.removeAllListeners('message'))
}

/** Calls `injectFault` once, when the change waits for its new member. */
function during(injectFault: () => Promise<void>): (progress: MemberProgress) => void {
  let begun = false
  return () => {
    if (begun) return
    begun = true
    void injectFault()
  }
}

test('changes of members outlive the death of the new one, of the leader, and of a majority', async (t) => {
  const group = await Group.open(t, 5)
  const { own } = group
  await group.append('alone')
  const joining = async (): Promise<void> => {
    await group.start('n1')
    await group.kill('n1')
    await group.start('n1')
  }
  await own.addMember(group.member('n1'), { onProgress: during(joining) })
  await group.start('n2')
  await own.addMember(group.member('n2'))
  await group.append('three')

  await own.transferLeadership('n1')
  await group.append('under another leader')
  const leaderless = async (): Promise<void> => {
    await group.kill('n1')
    await group.append('without the old leader')
    await Promise.all([group.start('n1'), group.start('n3')])
  }
  await own.replaceMember('n2', group.member('n3'), { onProgress: during(leaderless) })
  await group.kill('n2')

  const minority = async (): Promise<void> => {
    await Promise.all([group.kill('n1'), group.kill('n3')])
    await Promise.all(['n1', 'n3', 'n4'].map((id) => group.start(id)))
  }
  await own.addMember(group.member('n4'), { onProgress: during(minority) })
  await group.append('four')
  assert.deepEqual(
    own.members().map(({ id, votes }) => `${id} ${votes}`),
    ['n0 true', 'n1 true', 'n3 true', 'n4 true'],
  )
  assert.deepEqual(await group.texts(), group.written)
})
