import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import {
  closeSync,
  linkSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { IS_LINUX } from '@ringledger/base'
import { Doorbell } from 'sharedarraybuffer-ringbuffer'
import { MAX_PENDING_REMOVALS } from './disk.ts'
import { NodeDisk } from './disk-node.ts'
import { Reclaimer } from './reclaimer.ts'

const MIB = 1024 ** 2
/** More than one step at any pace. */
const CONTENT = randomBytes(70 * MIB)
const ON_LINUX = { skip: !IS_LINUX && 'it looks at /proc' }

function setUp(t, content = CONTENT) {
  const directory = mkdtempSync(join(tmpdir(), 'reclaimer-'))
  const reclaimer = new Reclaimer(new Doorbell(Doorbell.allocate()))
  t.after(async () => {
    await reclaimer.close()
    rmSync(directory, { recursive: true })
  })
  const path = join(directory, 'segment')
  writeFileSync(path, content)
  /** The sizes of the files that this process has open. */
  const heldSizes = () =>
    readdirSync('/proc/self/fd').flatMap((name) => {
      try {
        const link = `/proc/self/fd/${name}`
        return readlinkSync(link).startsWith(directory) ? statSync(link).size : []
      } catch {
        return []
      }
    })
  const runUntil = async (isDone = () => reclaimer.pendingCount === 0) => {
    while (!isDone()) {
      reclaimer.wait(Number.POSITIVE_INFINITY, () => false)
      if (reclaimer.needsTurn()) await reclaimer.turn()
    }
  }
  return { directory, path, reclaimer, disk: new NodeDisk(reclaimer), heldSizes, runUntil }
}

test('the name goes at once, and the space in steps', ON_LINUX, async (t) => {
  const { directory, path, reclaimer, disk, heldSizes } = setUp(t)
  disk.removeInBackground(path)
  assert.deepEqual(readdirSync(directory), [], 'a crash would leave no file')
  assert.deepEqual([disk.pendingRemovals(), heldSizes()], [1, [CONTENT.length]])
  const sizes = new Set()
  for (; reclaimer.needsTurn(); await reclaimer.turn()) sizes.add(heldSizes()[0])
  assert.ok(sizes.has(6 * MIB), [...sizes].join())
  assert.deepEqual(heldSizes(), [])
})

test('a hard link and the target of a symbolic link keep their data', ON_LINUX, async (t) => {
  const { path, disk, heldSizes, runUntil } = setUp(t)
  linkSync(path, `${path}.hard`)
  symlinkSync(`${path}.hard`, `${path}.soft`)
  disk.removeInBackground(path)
  disk.removeInBackground(`${path}.soft`)
  await runUntil()
  assert.ok(readFileSync(`${path}.hard`).equals(CONTENT))
  assert.deepEqual(heldSizes(), [])
})

test(
  'another process reads all of an open file, which is freed afterwards',
  ON_LINUX,
  async (t) => {
    const { path, disk, heldSizes, runUntil } = setUp(t)
    const descriptor = openSync(path, 'r')
    const reader = spawn('sh', ['-c', 'read go; cat <&3'], {
      stdio: ['pipe', 'pipe', 'inherit', descriptor],
    })
    t.after(() => reader.kill())
    closeSync(descriptor)
    disk.removeInBackground(path)
    await runUntil()
    reader.stdin.end('\n')
    const [copy] = await Promise.all([buffer(reader.stdout), once(reader, 'exit')])
    assert.ok(copy.equals(CONTENT))
    assert.deepEqual(heldSizes(), [CONTENT.length], "the reader's close was not the last")
    await runUntil(() => heldSizes().length === 0)
  },
)

test('the descriptors are bounded, and a close frees everything', ON_LINUX, async (t) => {
  const { directory, path, reclaimer, disk, heldSizes } = setUp(t, '')
  for (let count = 0; count < 5 * MAX_PENDING_REMOVALS; count++) {
    writeFileSync(path, CONTENT.subarray(0, MIB))
    disk.removeInBackground(path)
  }
  assert.equal(heldSizes().length, 2 * MAX_PENDING_REMOVALS)
  await reclaimer.close()
  assert.deepEqual([readdirSync(directory), heldSizes()], [[], []])
})

test('a failed removal is thrown, and leaves the file alone', ON_LINUX, (t) => {
  const { path, reclaimer, disk, heldSizes } = setUp(t, CONTENT.subarray(0, MIB))
  assert.throws(() => disk.removeInBackground(`${path}.missing`), { errno: 'ENOENT' })
  assert.throws(() => reclaimer.remove(path, () => assert.fail('denied')), /denied/)
  assert.deepEqual([disk.pendingRemovals(), heldSizes()], [0, []])
})
