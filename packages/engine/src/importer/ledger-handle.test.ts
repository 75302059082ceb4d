import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Doorbell, SpscRing } from 'sharedarraybuffer-ringbuffer'
import { allocateRings } from '../shared/ledger-frames.ts'
import type { LedgerCommand } from '../shared/ledger-notes.ts'
import {
  allocateLedgerState,
  LedgerStateReader,
  LedgerStateWriter,
  PeerWord,
  ROLES,
  StateWord,
} from '../shared/ledger-state.ts'
import type { CommittedLog } from './committed-log.ts'
import { LedgerHandle } from './ledger-handle.ts'
import { settingsOf } from './ledger-options.ts'
import { LogReads } from './log-reads.ts'
import { RequestQueue } from './request-queue.ts'

const MEMBERS = ['n0', 'n1'].map((id, at) => ({ id, host: '127.0.0.1', port: 1 + at }))

/** A handle without threads: the test responds in their place. */
class Played {
  readonly commands: LedgerCommand[] = []
  readonly lines: string[] = []
  readonly handle: LedgerHandle
  readonly state: LedgerStateWriter
  terminated = 0
  /** The index of the first entry after the oldest file. */
  fileEndsBefore = 1
  #endThreads: () => void = () => {}

  constructor() {
    const settings = settingsOf({ directory: '/nowhere', members: MEMBERS })
    const shared = allocateLedgerState()
    this.state = new LedgerStateWriter(shared)
    this.state.set(StateWord.role, ROLES.indexOf('leader'))
    this.state.set(StateWord.committedIndex, 7)
    this.state.publish()
    const state = new LedgerStateReader(shared)
    const rings = allocateRings(settings.maxEntryBytes)
    const committedLog = {
      close: () => {},
      closeFiles: () => {},
      indexBefore: (position: number) => position / 100,
      hasFileBefore: async (index: number) => index > this.fileEndsBefore,
    } as unknown as CommittedLog
    const bell = new Doorbell(rings.bell)
    this.handle = new LedgerHandle({
      settings,
      log: (_level, line) => this.lines.push(line),
      queue: new RequestQueue({
        requests: new SpscRing(rings.requests),
        responses: new SpscRing(rings.responses),
        coreBell: new Doorbell(Doorbell.allocate()),
        memberIds: ['n0', 'n1'],
        maxBodyBytes: 1000,
      }),
      reads: new LogReads(committedLog, state, () => this.handle.wantCommits()),
      state,
      bell,
      durablePosition: () => 0,
      send: (command) => {
        this.commands.push(command)
        if (command.kind !== 'close') return
        this.handle.onNote({ kind: 'closed' })
        this.#endThreads()
      },
      ended: new Promise((resolve) => {
        this.#endThreads = resolve
      }),
      terminate: async () => {
        this.terminated += 1
      },
    })
  }

  async close(): Promise<void> {
    await this.handle.close()
  }
}

test('when a thread dies, every open promise is rejected and the ledger reports why', async () => {
  const played = new Played()
  const { handle } = played
  const reasons: string[] = []
  handle.subscribe({ onHalted: (reason) => reasons.push(reason) })
  const settled = Promise.allSettled([
    handle.append(Buffer.from('a')),
    handle.readIndex(),
    handle.trimPrefix(3),
    handle.transferLeadership('n1'),
  ])
  await new Promise(setImmediate)
  handle.onThreadFailed('the IO thread: it ended with 1')
  handle.onThreadFailed('the consensus thread: it ended with 1')
  const codes = (await settled).map((one) => {
    return one.status === 'rejected' && [one.reason.code, one.reason.mayCommit ?? false]
  })
  const halted = (mayCommit: boolean): [string, boolean] => ['HALTED', mayCommit]
  assert.deepEqual(codes, [halted(true), halted(false), halted(false), halted(false)])
  assert.deepEqual(reasons, ['the IO thread: it ended with 1'])
  const { role, failure, disk } = handle.status()
  assert.deepEqual([role, disk], ['halted', 'ok'])
  assert.deepEqual(failure, { file: '', error: 'the IO thread: it ended with 1' })
  await assert.rejects(handle.append(Buffer.from('b')), { code: 'HALTED', mayCommit: false })
  await assert.rejects(handle.waitForLeader(), { code: 'HALTED' })
  await handle.close()
  assert.equal(played.terminated, 1)
  assert.ok(!played.commands.some(({ kind }) => kind === 'close'))
})

test('a transfer of leadership needs a leader, another member as target and no other transfer', async () => {
  const played = new Played()
  const { handle } = played
  const first = handle.transferLeadership('n1')
  await assert.rejects(handle.transferLeadership(), { code: 'BUSY' })
  await assert.rejects(handle.transferLeadership('n9'), { code: 'BAD_REQUEST' })
  await assert.rejects(handle.transferLeadership('n0'), { code: 'BAD_REQUEST' })
  handle.onNote({ kind: 'transferred', done: false, reason: 'n1 is not connected' })
  await assert.rejects(first, {
    code: 'TIMEOUT',
    message: 'this replica is still the leader: n1 is not connected',
  })
  const second = handle.transferLeadership()
  handle.onNote({ kind: 'transferred', done: true, reason: 'handed over' })
  await second
  assert.deepEqual(played.commands, [
    { kind: 'transfer', targetId: 'n1' },
    { kind: 'transfer', targetId: undefined },
  ])
  played.state.set(StateWord.role, ROLES.indexOf('follower'))
  played.state.set(StateWord.leader, 1)
  played.state.publish()
  await assert.rejects(handle.transferLeadership(), { code: 'NOT_LEADER', leaderId: 'n1' })
  assert.equal(await handle.waitForLeader(), 'n1')
  await played.close()
})

test('trims that wait for another one are done at once', async () => {
  const played = new Played()
  const { handle } = played
  const first = handle.trimPrefix(2)
  await new Promise(setImmediate)
  const waiting = [handle.trimPrefix(5), handle.trimPrefix(3), handle.trimPrefix(4)]
  await assert.rejects(handle.trimPrefix(8), { code: 'BAD_REQUEST' })
  assert.deepEqual(played.commands, [{ kind: 'trim', throughIndex: 2 }])
  handle.onNote({ kind: 'trimmed', firstIndex: 1 })
  assert.deepEqual(await first, { firstIndex: 1 })
  await new Promise(setImmediate)
  assert.deepEqual(played.commands.slice(1), [{ kind: 'trim', throughIndex: 5 }])
  handle.onNote({ kind: 'trimmed', firstIndex: 4 })
  assert.deepEqual(await Promise.all(waiting), Array(3).fill({ firstIndex: 4 }))
  await played.close()
})

test("a peer's progress is reported as the index that trims take", async () => {
  const played = new Played()
  played.state.set(StateWord.committedPosition, 700)
  const matches = [0, 300, 900].map((position) => {
    played.state.setPeer(1, PeerWord.matchPosition, position)
    played.state.publish()
    return played.handle.status().peers[0]?.matchIndex
  })
  assert.deepEqual(matches, [0, 3, 7])
  await played.close()
})

test('a trim for which no file can go asks nobody', async () => {
  const played = new Played()
  played.fileEndsBefore = 7
  assert.deepEqual(await played.handle.trimPrefix(6), { firstIndex: 0 })
  assert.deepEqual(played.commands, [])
  await played.close()
})

test('a closing ledger gives up appends without a majority when its signal fires', async () => {
  const played = new Played()
  const { handle } = played
  const stop = new AbortController()
  const append = assert.rejects(handle.append(Buffer.from('a')), {
    code: 'CLOSED',
    mayCommit: true,
  })
  const closed = handle.close({ signal: stop.signal })
  await assert.rejects(handle.append(Buffer.from('b')), { code: 'CLOSED', mayCommit: false })
  assert.deepEqual(played.commands, [])
  stop.abort()
  await closed
  await append
  assert.deepEqual(played.commands, [{ kind: 'close' }])
  const { closed: isClosed, role, leaderId, serving } = handle.status()
  assert.deepEqual([isClosed, role, leaderId, serving], [true, 'halted', undefined, false])
})

test('an unanswered read does not delay closing', async () => {
  const played = new Played()
  const read = assert.rejects(played.handle.catchUp(), { code: 'CLOSED', mayCommit: false })
  await played.handle.close()
  await read
  assert.equal(played.commands.length, 1)
})

test('every note is counted as taken and reaches its handler', async () => {
  const played = new Played()
  const { handle } = played
  const seen: unknown[] = []
  const stop = handle.subscribe({
    onRole: (event) => seen.push(event),
    onDiskFull: (full) => seen.push(full),
    onSnapshotNeeded: (firstIndex) => seen.push(firstIndex),
  })
  const role = { role: 'preCandidate', term: 3, leaderId: '', reason: 'silence' }
  handle.onNote({ kind: 'role', ...role })
  handle.onNote({ kind: 'diskFull', full: true })
  handle.onNote({ kind: 'snapshotNeeded', firstIndex: 40 })
  handle.onNote({ kind: 'log', level: 'info', line: 'a line' })
  stop()
  handle.onNote({ kind: 'diskFull', full: false })
  const event = { role: 'candidate', term: 3, leaderId: undefined, reason: 'silence' }
  assert.deepEqual(seen, [event, true, 40])
  assert.deepEqual(played.lines, ['n0 requests votes after term 3: silence', 'a line'])
  assert.equal(played.state.notesTaken, 5)
  await played.close()
  await played.handle.close()
})
