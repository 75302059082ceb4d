/**
 * Checkpoints, snapshots and restores with a crash or a full disk at each step. A crash leaves a
 * copy of the files, in which the state may be older than the log or lost, and the log may be lost.
 */
import assert from 'node:assert/strict'
import * as fs from 'node:fs'
import promises from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
// biome-ignore lint/correctness/noUnresolvedImports: the linter does not know this module
import { DatabaseSync } from 'node:sqlite'
import { after, mock, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { replaceSnapshot, SNAPSHOT_FILE, writeSnapshot } from '@ringledger/io'
import { Database } from '../../../../examples/sqlite-store.ts'
import { commandAt, openModel, pointAt } from '../../../../test/support/machine-model.ts'

const TOP = fs.mkdtempSync(join(tmpdir(), 'ringledger-crash-points-'))
after(() => fs.rmSync(TOP, { recursive: true }))
const [PEER_FIRST, PEER_INDEX, LAST] = [10, 11, 16]
/** By root directory. */
const steps = new Map()
let freeBytes = 2 ** 50

function step(path, name) {
  for (const [root, onStep] of steps) if (String(path).startsWith(`${root}/`)) onStep(name)
}

function wrap(object, name, before) {
  const original = object[name]
  object[name] = function (...args) {
    before(...args)
    return original.apply(this, args)
  }
}

for (const name of ['rm', 'rename']) wrap(promises, name, (path) => step(path, name))
const { open } = promises
mock.method(promises, 'open', async (path, ...rest) => {
  step(path, 'open')
  const file = await open(path, ...rest)
  wrap(file, 'write', () => step(path, 'write'))
  return file
})
mock.method(promises, 'statfs', async () => ({ bavail: freeBytes, bsize: 1 }))
syncBuiltinESMExports()

// As on a full disk, where SQLite cannot move its WAL into the database.
const { close } = DatabaseSync.prototype
DatabaseSync.prototype.close = function () {
  const paths = [this.location(), `${this.location()}-wal`].filter(fs.existsSync)
  const contents = paths.map((path) => fs.readFileSync(path))
  close.call(this)
  for (const [at, path] of paths.entries()) fs.writeFileSync(path, contents[at])
}

/** Commits each row of a restore by itself, and a snapshot's checkpoint first or not at all. */
class Rows {
  constructor(path, copiesCheckpoint) {
    Object.assign(this, { path, copiesCheckpoint }).rollBackToCheckpoint()
  }
  rollBackToCheckpoint() {
    this.state = fs.existsSync(this.path) ? JSON.parse(fs.readFileSync(this.path)) : { keys: [] }
  }
  apply([{ key }]) {
    this.state.keys.push(key)
  }
  saveCheckpoint(checkpoint) {
    this.state.checkpoint = checkpoint
    fs.writeFileSync(this.path, JSON.stringify(this.state))
  }
  loadCheckpoint() {
    return this.state.checkpoint
  }
  *snapshotStream() {
    yield Buffer.from(JSON.stringify(this.state))
  }
  async restoreStream(chunks) {
    const { keys, checkpoint } = JSON.parse(Buffer.concat(await Array.fromAsync(chunks)))
    this.state.keys = []
    for (let at = 0; at === 0 || at < keys.length; at += 5) {
      this.state.keys.push(...keys.slice(at, at + 5))
      const stored = this.copiesCheckpoint ? checkpoint : this.state.checkpoint
      Rows.prototype.saveCheckpoint.call(this, stored)
      step(this.path, 'restored rows')
    }
  }
  keys() {
    return this.state.keys.toSorted()
  }
  close() {}
}

class Example extends Database {
  keys() {
    const rows = this.sql('SELECT key, version FROM pairs ORDER BY key').all()
    return rows.flatMap(({ key, version }) => Array(version).fill(key))
  }
}

/** `peerLast`: the peer's snapshot has later commands than its index says. */
const KINDS = {
  'the SQLite example': { make: (path) => new Example(path), peerLast: PEER_INDEX + 2 },
  'a restore that begins with the checkpoint': {
    make: (path) => new Rows(path, true),
    peerLast: PEER_INDEX + 2,
  },
  'a restore that keeps the old checkpoint': {
    make: (path) => new Rows(path, false),
    peerLast: PEER_INDEX,
  },
}

function newRoot(image = {}) {
  const root = fs.mkdtempSync(join(TOP, 'replica-'))
  for (const part of ['log', 'state']) {
    fs.mkdirSync(join(root, part))
    for (const [name, bytes] of image[part] ?? []) fs.writeFileSync(join(root, part, name), bytes)
  }
  return root
}

function filesOf(directory) {
  return fs.readdirSync(directory).flatMap((name) => {
    try {
      return [[name, fs.readFileSync(join(directory, name))]]
    } catch {
      // A removal was in progress.
      return []
    }
  })
}

async function peerSnapshotOf({ make, peerLast }) {
  const root = newRoot()
  const machine = make(join(root, 'state', 'db'))
  for (let index = 0; index <= peerLast; index++) machine.apply(commandAt(index))
  machine.saveCheckpoint(JSON.stringify({ ...pointAt(peerLast), stateId: 'peer', sessions: '' }))
  const head = { ...pointAt(PEER_INDEX), sessions: '' }
  await replaceSnapshot(root, (draft) => writeSnapshot(draft, head, machine.snapshotStream()))
  machine.close()
  return fs.readFileSync(join(root, SNAPSHOT_FILE))
}

/** Opens a replica, runs `work` with it, and closes it. */
async function session({ make, root, log, peerSnapshot, ...more }, work) {
  const machine = make(join(root, 'state', 'db'))
  for (const name of ['apply', 'saveCheckpoint', 'restoreStream']) {
    wrap(machine, name, () => step(`${root}/`, name))
  }
  const onTrim = () => step(`${root}/`, 'trimmed')
  const opening = openModel({ root, log, machine, peerSnapshot, onTrim, ...more })
  try {
    const replica = await opening
    const check = async (what = '') => {
      const expected = Array.from({ length: log.last + 1 }, (_, index) => `k${index}`).sort()
      assert.deepEqual(await replica.read(() => machine.keys()), expected, what)
    }
    await work(replica, check, machine).finally(() => replica.close())
  } finally {
    machine.close()
  }
}

/** As a caller would, when there is space again. */
async function retried(work) {
  for (;;) {
    try {
      return await work()
    } catch (error) {
      if (error.code !== 'DISK_FULL' && error.code !== 'ENOSPC') throw error
    }
  }
}

/** Applies, saves and trims, fetches the peer's snapshot, and restores its own without its state. */
async function life(replicaOptions) {
  const { root, log } = replicaOptions
  await session(replicaOptions, async (replica, check) => {
    await retried(() => replica.saveSnapshot())
    for (const last of [2, 5]) {
      replica.advance(last)
      await check()
      await retried(() => replica.saveSnapshot())
    }
    replica.advance(PEER_INDEX + 3, PEER_FIRST)
    await check()
    await retried(() => replica.saveSnapshot())
  })
  for (const [name] of filesOf(join(root, 'state'))) fs.rmSync(join(root, 'state', name))
  log.last = LAST
  await retried(() => session(replicaOptions, (_, check) => check()))
}

for (const [name, kind] of Object.entries(KINDS)) {
  test(`${name} is right after a crash at each step`, async () => {
    const peerSnapshot = await peerSnapshotOf(kind)
    const [root, log, images] = [newRoot(), { first: 0, last: -1 }, []]
    steps.set(root, () => {
      const [logFiles, state] = ['log', 'state'].map((part) => filesOf(join(root, part)))
      const image = { log: logFiles, state, range: { ...log } }
      if (!isDeepStrictEqual(image, images.at(-1))) images.push(image)
    })
    await life({ ...kind, root, log, peerSnapshot })
    steps.delete(root)
    assert.ok(images.length > 25, `${images.length} crash points`)
    const seen = []
    for (const [at, image] of images.entries()) {
      const variants = Object.entries({
        'all files': image,
        'no state': { ...image, state: [] },
        'an older state': { ...image, state: images[Math.max(0, at - 3)].state },
        'no log': { ...image, log: [], range: { first: 0, last: -1 } },
        'only the entries of the log': { ...image, log: [] },
      }).filter(([, one]) => !seen.some((other) => isDeepStrictEqual(one, other)) && seen.push(one))
      const recover = ([variant, { range, ...files }]) =>
        session(
          { ...kind, root: newRoot(files), log: { ...range }, peerSnapshot },
          async (replica, check) => {
            replica.advance(LAST, variant === 'no log' ? PEER_FIRST : undefined)
            await check(`crash point ${at} with ${variant}`)
          },
        )
      await Promise.all(variants.map(recover))
    }
  })

  test(`${name} continues after a full disk at each step`, async () => {
    const peerSnapshot = await peerSnapshotOf(kind)
    const failed = new Set()
    const run = async (fullAt) => {
      const root = newRoot()
      let count = 0
      steps.set(root, (name) => {
        if (name === 'rm' || name === 'trimmed' || ++count < fullAt || count > fullAt + 1) return
        failed.add(name)
        throw Object.assign(new Error('no space'), { code: 'ENOSPC', syscall: name })
      })
      await life({ ...kind, root, log: { first: 0, last: -1 }, peerSnapshot })
      steps.delete(root)
      return count
    }
    const stepCount = await run(Number.POSITIVE_INFINITY)
    await Promise.all(Array.from({ length: stepCount }, (_, at) => run(at + 1)))
    for (const name of ['open', 'write', 'rename', 'apply', 'saveCheckpoint', 'restoreStream']) {
      assert.ok(failed.has(name), name)
    }
  })
}

const plain = (more = {}) => ({
  ...KINDS['the SQLite example'],
  root: newRoot(),
  log: { first: 0, last: -1 },
  ...more,
})

test('a snapshot leaves the last free space to a state on disk', async (t) => {
  t.after(() => (freeBytes = 2 ** 50))
  await session(plain({ minimumFreeBytes: 1_000_000 }), async (replica, check) => {
    await replica.saveSnapshot()
    replica.advance(3)
    await check()
    freeBytes = 499_999
    await assert.rejects(replica.saveSnapshot(), { code: 'DISK_FULL' })
    freeBytes = 500_000
    assert.equal((await replica.saveSnapshot()).index, 3)
  })
})

test('SQLite that is out of space pauses the example, and halts a state that cannot roll back', async () => {
  await session(plain(), async (replica, check, database) => {
    await replica.saveSnapshot()
    const limit = (pages) => database.sql(`PRAGMA max_page_count = ${pages}`).get()
    const rolledBack = Promise.withResolvers()
    wrap(database, 'rollBackToCheckpoint', rolledBack.resolve)
    limit(1)
    replica.advance(40)
    await rolledBack.promise
    limit(1_000)
    await check()
    assert.match(replica.lines.join(), /the disk is full: .*database or disk is full/)
    database.rollBackToCheckpoint = undefined
    limit(1)
    replica.advance(80)
    await assert.rejects(check(), {
      code: 'HALTED',
      message: /; free disk space, and open it again/,
    })
  })
})

test('a saved snapshot with commands beyond the log is not used', async () => {
  const kind = KINDS['the SQLite example']
  const root = newRoot({ log: [[SNAPSHOT_FILE, await peerSnapshotOf(kind)]] })
  const peerSnapshot = await peerSnapshotOf({ ...kind, peerLast: PEER_INDEX })
  const log = { first: PEER_FIRST, last: PEER_INDEX }
  await session({ ...kind, root, log, peerSnapshot }, async (replica, check) => {
    await check()
    assert.match(replica.lines.join(), /the saved snapshot is ignored: its state does not end at/)
  })
})
