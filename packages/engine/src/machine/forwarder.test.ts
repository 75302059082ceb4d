/**
 * Three state machines on a model of the log, in virtual time: lost and late messages, failovers,
 * lagging replicas, snapshots, restarts from a checkpoint, aborts and expiring sessions.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { AppendError } from '../importer/ledger-errors.ts'
import { AppliedState, parseCheckpoint } from './applied-state.ts'
import { formatOf } from './command-format.ts'
import { Digests } from './digests.ts'
import { FORWARDER_TICK_MS, Forwarder, WINDOW_BYTES } from './forwarder.ts'
import { Proposals } from './proposals.ts'
import { MAX_SESSIONS, Sessions, withSessionHeader } from './sessions.ts'

const IDS = ['n0', 'n1', 'n2']
const format = formatOf('json')
const NEVER = new AbortController().signal
const RESTORE = { signal: NEVER, abandoned: NEVER, confirm() {} }

/** Its state is the list of applied commands, and a result is the command's place in it. */
function replicaOf(world, selfId: string, stored?: { list: number[]; checkpoint: string }) {
  const machine = {
    list: [...(stored?.list ?? [])],
    stored,
    apply: (command) => machine.list.push(command) - 1,
    snapshot: () => Buffer.from(JSON.stringify(machine.list)),
    restore(bytes) {
      machine.list = JSON.parse(bytes)
    },
    saveCheckpoint(checkpoint) {
      if (JSON.parse(checkpoint).isRestoring) machine.stored = undefined
      else if (world.chance(0.7)) machine.stored = { list: [...machine.list], checkpoint }
    },
    digest: () => `${machine.list.length} ${machine.list.at(-1)}`,
  }
  const state = new AppliedState(machine, format, {
    halt: (reason) => assert.fail(reason),
    onSessionEntry: (header, results) => forwarder.onEntry(header, results),
    onEntry: (index, previousIndex) => digests.onEntry(index, previousIndex),
    onRestored: () => forwarder.onRestored(),
  })
  if (stored !== undefined) state.resume(parseCheckpoint(stored.checkpoint))
  const proposals = new Proposals((batch) => forwarder.deliver(batch), format.join, 2 ** 20)
  const parts = {
    selfId,
    state,
    ledger: {
      append: (body) => world.append(selfId, body),
      members: () => IDS.map((id) => ({ id })),
    },
    link: { tell: (to, fields, bytes) => world.send(to, { ...fields, from: selfId }, bytes) },
  }
  const progress = { committedIndex: -1 }
  const sessionId = ++world.lastSessionId
  const limits = {
    timeoutMs: world.timeoutMs ?? (sessionId % 3 ? 6_000 : 1_000),
    maxBodyBytes: 2 ** 20,
    nowMs: () => world.nowMs,
    catchUp: () =>
      new Promise((resolve) => world.reads.push({ state, index: world.log.length - 1, resolve })),
  }
  const forwarder = new Forwarder({ ...parts, ...limits, sessionId, proposals, progress })
  const log = (_, line) => world.problems.push(line)
  const digests = new Digests({ ...parts, machine, log, digestIntervalEntries: 16 })
  forwarder.onLeader(world.leaderId)
  return { sessionId, machine, state, proposals, forwarder, digests, progress, awayUntilMs: 0 }
}

class World {
  nowMs = 0
  isCalm = false
  leaderId = 'n0'
  lastSessionId = 0
  log: Uint8Array[] = []
  messages = []
  reads = []
  problems: string[] = []
  calls = []
  seen = new Set<string>()
  random
  replicas

  timeoutMs

  constructor(seed: number, timeoutMs?: number) {
    this.timeoutMs = timeoutMs
    this.random = seededRandom(seed)
    this.replicas = new Map(IDS.map((id) => [id, replicaOf(this, id)]))
  }

  chance(share: number): boolean {
    return !this.isCalm && this.random() < share
  }

  someId(): string {
    return IDS[Math.floor(this.random() * IDS.length)]
  }

  send(to, message, bytes = new Uint8Array(0)): void {
    const atMs = this.nowMs + (this.chance(0.05) ? this.random() * 8_000 : 0)
    if (!this.chance(0.05)) this.messages.push({ to, message, bytes, atMs })
  }

  async append(id, body): Promise<void> {
    if (id !== this.leaderId) throw new AppendError('NOT_LEADER', 'not the leader', false)
    if (this.chance(0.05)) throw new AppendError('BUSY', 'busy', false)
    const isLost = this.chance(0.1)
    if (!isLost || this.chance(0.5)) this.log.push(body)
    if (isLost) throw new AppendError('LEADERSHIP_LOST', 'lost', true)
  }

  propose(id: string): void {
    const { proposals, sessionId } = this.replicas.get(id)
    for (let count = 1 + Math.floor(this.random() * 2); count > 0; count--) {
      const abort = this.chance(0.15) ? new AbortController() : undefined
      const call = { command: this.calls.length, sessionId, abort, wasCalm: this.isCalm }
      this.calls.push(call)
      proposals.add(format.encode(call.command), abort?.signal).then(
        (result) => Object.assign(call, { result }),
        (error) => Object.assign(call, { error }),
      )
    }
    proposals.send()
  }

  async disturb(): Promise<void> {
    const id = this.someId()
    const replica = this.replicas.get(id)
    if (this.chance(0.02)) this.leaderId = this.someId()
    if (this.chance(0.02)) replica.awayUntilMs = this.nowMs + this.random() * 4_000
    if (this.chance(0.3)) this.calls.at(-1 - Math.floor(this.random() * 8))?.abort?.abort()
    if (this.chance(0.03)) {
      replica.proposals.rejectAll((mayCommit) => new AppendError('CLOSED', 'killed', mayCommit))
      replica.forwarder.stop()
      const stored = this.chance(0.7) ? replica.machine.stored : undefined
      this.replicas.set(id, replicaOf(this, id, stored))
    }
    if (this.chance(0.01)) {
      for (let count = 0; count < MAX_SESSIONS; count++) {
        const header = { sessionId: ++this.lastSessionId, sequence: 1, floor: 1 }
        const unappliedIndex = this.log.length - 1
        this.log.push(withSessionHeader({ ...header, unappliedIndex }, Buffer.alloc(0)))
      }
    }
    const source = this.replicas.get(this.someId())
    const { state } = this.replicas.get(id)
    if (this.chance(0.1) && source.state.index > state.index) {
      const { sessions, ...point } = source.state.capture(NEVER).head
      const bytes = source.machine.snapshot()
      const file = { point, stateBytes: bytes.length, sessions: () => sessions }
      await state.restore({ ...file, chunks: () => [bytes] }, RESTORE)
    }
  }

  async step(): Promise<void> {
    this.nowMs += FORWARDER_TICK_MS
    await this.disturb()
    const due = this.messages.filter(({ atMs }) => atMs <= this.nowMs)
    this.messages = this.messages.filter(({ atMs }) => atMs > this.nowMs)
    for (const { to, message, bytes } of due) {
      const { forwarder, digests } = this.replicas.get(to)
      if (message.type === 'memberMachineDigest') digests.onMessage(message)
      else forwarder.onMessage(message, bytes)
    }
    for (const replica of this.replicas.values()) {
      const { state, forwarder, progress } = replica
      if (this.isCalm || replica.awayUntilMs <= this.nowMs) {
        if (replica.leaderId !== this.leaderId) forwarder.onLeader(this.leaderId)
        replica.leaderId = this.leaderId
        progress.committedIndex = this.log.length - 1
        while (state.index < progress.committedIndex && !this.chance(0.05)) {
          const index = state.index + 1
          state.apply({ index, term: 1, position: index }, this.log[index])
        }
        state.checkpoint()
      }
      forwarder.tick()
    }
    for (const read of this.reads.splice(0)) {
      if (read.state.index >= read.index) read.resolve()
      else this.reads.push(read)
    }
    // The results and rejections of this step.
    for (let depth = 0; depth < 6; depth++) await undefined
  }

  check(): void {
    const [list, ...others] = [...this.replicas.values()].map(({ machine }) => machine.list)
    for (const other of others) assert.deepEqual(other, list, 'the replicas differ')
    assert.deepEqual(this.problems, [])
    const places = new Map(list.map((command, place) => [command, place]))
    assert.equal(places.size, list.length, 'a command was applied twice')
    const lastPlaces = new Map()
    for (const { command, sessionId, result, error, wasCalm } of this.calls) {
      const place = places.get(command)
      assert.ok(result !== undefined || (error && !wasCalm), `${command} has no result: ${error}`)
      if (error === undefined) assert.equal(result, place, `${command} has a wrong result`)
      else if (!error.mayCommit) assert.equal(place, undefined, `${command} was denied`)
      if (error !== undefined) this.seen.add(`${error.code} ${error.mayCommit}`)
      if (place === undefined) continue
      assert.ok(place > (lastPlaces.get(sessionId) ?? -1), `${command} was overtaken`)
      lastPlaces.set(sessionId, place)
    }
  }
}

test('forwarded proposals are applied once, in order, and with their first result', async () => {
  const seen = new Set<string>()
  const firstSeed = 20 * (Number(process.env.SEED ?? 1) - 1)
  for (let seed = firstSeed + 1; seed <= firstSeed + 20; seed++) {
    const world = new World(seed)
    for (let step = 0; step < 700; step++) {
      world.isCalm = step >= 350
      const isActive = step < 350 || (step >= 550 && step < 600)
      if (isActive && world.random() < 0.4) world.propose(world.someId())
      await world.step()
    }
    assert.doesNotThrow(() => world.check(), `seed ${seed}`)
    for (const outcome of world.seen) seen.add(outcome)
  }
  for (const outcome of ['ABORTED true', 'TIMEOUT true']) {
    assert.ok(seen.has(outcome), outcome)
  }
})

for (const [hasResults, name, expected] of [
  [true, 'has its first result', [1, undefined]],
  [false, 'without its result is known to be committed', [undefined, true]],
]) {
  test(`a proposal that arrives in a snapshot ${name}`, async () => {
    const world = Object.assign(new World(1), { isCalm: true })
    for (let step = 0; step < 3; step++) await world.step()
    const { n0, n1 } = Object.fromEntries(world.replicas)
    n0.machine.list.push(-1)
    world.propose('n1')
    for (const { message, bytes } of world.messages) n0.forwarder.onMessage(message, bytes)
    n0.state.apply({ index: 0, term: 1, position: 0 }, world.log[0])
    const file = { point: n0.state.lastCommand, stateBytes: 2, chunks: () => [Buffer.from('[]')] }
    await n1.state.restore({ ...file, sessions: () => n0.state.sessions.save(hasResults) }, RESTORE)
    const { result, error } = world.calls[0]
    assert.deepEqual([result, error?.mayCommit], expected)
  })
}

test('a proposal that every leader has rejected fails with the reason, and is not in doubt', async () => {
  const world = Object.assign(new World(1), { isCalm: true })
  world.append = () => Promise.reject(new AppendError('DISK_FULL', 'the disk is full', false))
  world.propose('n0')
  while (world.calls[0].error === undefined) await world.step()
  const { code, mayCommit, message } = world.calls[0].error
  assert.deepEqual([code, mayCommit], ['TIMEOUT', false])
  assert.match(message, /after 6000 ms: the disk is full/)
})

test('the first proposal has a result while a replica is down', async () => {
  const world = Object.assign(new World(1), { isCalm: true })
  const send = world.send.bind(world)
  world.send = (to, message, bytes) => [to, message.from].includes('n2') || send(to, message, bytes)
  world.propose('n1')
  const [call] = world.calls
  while (!('result' in call || 'error' in call)) await world.step()
  assert.deepEqual([call.error, call.result], [undefined, 0])
})

/** Links keep their order, and carry 2 MB/s. An entry takes 1.5 s to commit. */
async function slowWorld() {
  const world = Object.assign(new World(1, 60_000), { isCalm: true, sentBytes: 0, queuedBytes: 0 })
  const [freeMs, commits] = [{}, []]
  world.send = (to, message, bytes = new Uint8Array(0)) => {
    const link = `${message.from} ${to}`
    freeMs[link] = Math.max(freeMs[link] ?? 0, world.nowMs) + bytes.length / 2_000
    world.sentBytes += bytes.length
    world.messages.push({ to, message, bytes, atMs: freeMs[link] })
    const queuedBytes = world.messages.reduce((sum, { bytes }) => sum + bytes.length, 0)
    world.queuedBytes = Math.max(world.queuedBytes, queuedBytes)
  }
  world.append = (id, body) =>
    new Promise((resolve, reject) => {
      if (id !== world.leaderId) reject(new AppendError('NOT_LEADER', 'not the leader', false))
      else commits.push({ body, resolve, atMs: world.nowMs + 1_500 })
    })
  world.commit = (untilMs) => {
    while (commits[0]?.atMs <= untilMs) commits[0].resolve(world.log.push(commits.shift().body))
  }
  world.run = async (count, sizeBytes, disturb = (_step) => {}) => {
    const { proposals } = world.replicas.get('n1')
    let outcomes: unknown[] | undefined
    const calls = Array.from({ length: count }, (_, at) => {
      const call = proposals.add(`${at}`.padEnd(sizeBytes), undefined)
      proposals.send()
      return call.catch(({ code, mayCommit, message }) => `${code} ${mayCommit} ${message}`)
    })
    void Promise.all(calls).then((all) => (outcomes = all))
    for (let step = 0; outcomes === undefined; step++) {
      disturb(step)
      world.commit(world.nowMs)
      await world.step()
    }
    return outcomes
  }
  for (let step = 0; step < 3; step++) await world.step()
  return world
}

for (const [name, disturb, maxSent] of [
  ['on a slow link', () => {}, 16],
  ['after a lost connection', (world) => world.messages.splice(0), 32],
  ['after one lost message', (world) => world.messages.shift(), 32],
  ['after a new term', (world) => world.replicas.get('n1').forwarder.onLeader('n0'), 16],
  [
    'after a failover',
    (world) => {
      world.commit(Number.POSITIVE_INFINITY)
      world.leaderId = 'n2'
    },
    32,
  ],
]) {
  test(`the log has one copy of each proposal ${name}`, async () => {
    const world = await slowWorld()
    const results = await world.run(16, 500_000, (step) => step === 22 && disturb(world))
    assert.deepEqual(results, [...Array(16).keys()])
    assert.equal(world.log.length, 16)
    assert.ok(world.sentBytes <= maxSent * 500_100, `${world.sentBytes} bytes were sent`)
    if (maxSent === 16) assert.ok(world.queuedBytes <= WINDOW_BYTES)
  })
}

test('a leader that rejects gets one batch at a time, ever more rarely', async () => {
  const world = await slowWorld()
  const { append } = world
  world.append = () => Promise.reject(new AppendError('DISK_FULL', 'the disk is full', false))
  for (const outcome of await world.run(20, 100_000)) {
    assert.match(outcome, /^TIMEOUT false .* n0: the disk is full$/)
  }
  assert.ok(world.sentBytes < 6_000_000, `${world.sentBytes} bytes were sent in a minute`)
  world.append = append
  assert.deepEqual(await world.run(3, 100_000), [0, 1, 2])
})

test('sessions and their results are bounded', () => {
  const sessions = new Sessions()
  for (let index = 0; index < 1_000; index++) {
    const sequence = 1 + (index % 10)
    const header = { sessionId: Math.floor(index / 10), sequence, floor: sequence }
    sessions.admit({ ...header, unappliedIndex: index - 1 }, index)?.push(index)
  }
  const [expiredIndex, ...kept] = JSON.parse(sessions.save(true))
  assert.deepEqual([expiredIndex, kept.length], [999 - 10 * MAX_SESSIONS, MAX_SESSIONS])
  assert.ok(kept.every(([, , , results]) => results.length === 1))
})
