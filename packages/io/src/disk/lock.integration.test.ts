import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import fs from 'node:fs'
import { mkdtemp, readdir, readFile, rename, rm, stat, utimes, writeFile } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import os, { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Worker } from 'node:worker_threads'
import { IS_LINUX, LedgerError } from '@ringledger/base'
import { lockStore, removeLeftLock, waitForHolder } from './lock.ts'

const MODULE = fileURLToPath(new URL('./lock.ts', import.meta.url))

async function lockPath(t: { after(clean: () => Promise<void>): void }): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'ringledger-lock-'))
  t.after(() => rm(directory, { recursive: true, force: true }))
  return join(directory, 'lock')
}

function rejected(path: string, pattern: RegExp): void {
  assert.throws(
    () => lockStore(path),
    (error) =>
      error instanceof LedgerError && error.code === 'IN_USE' && pattern.test(error.message),
  )
}

test('a store can be locked only once, and again after its release', async (t) => {
  const path = await lockPath(t)
  const lock = lockStore(path)
  rejected(path, new RegExp(`this process .${process.pid}., which already has it open`))
  lock.refresh()
  lock.release()
  lockStore(path).release()
  assert.deepEqual(await readdir(join(path, '..')), ['lock-spare'])
})

test('the lock of a killed process is taken over, but not that of a living one', async (t) => {
  const path = await lockPath(t)
  const code = `import { lockStore } from ${JSON.stringify(MODULE)}
    lockStore(${JSON.stringify(path)}); process.stdout.write('locked'); process.stdin.resume()`
  const child = spawn(process.execPath, ['--input-type=module', '-e', code])
  await once(child.stdout, 'data')
  rejected(path, new RegExp(`process ${child.pid}, which is running`))
  child.kill('SIGKILL')
  await once(child, 'exit')
  const lock = lockStore(path)
  assert.match(await readFile(path, 'utf8'), new RegExp(`"processId":${process.pid}`))
  lock.release()
})

test("a process that has reused the holder's process id does not count as the holder", async (t) => {
  const path = await lockPath(t)
  const lock = lockStore(path)
  const holder = JSON.parse(await readFile(path, 'utf8'))
  lock.release()
  await writeFile(path, JSON.stringify({ ...holder, startTime: '1' }))
  lockStore(path).release()
})

test('a holder in another container counts as gone only when it has been silent for a while', async (t) => {
  const path = await lockPath(t)
  const lock = lockStore(path)
  const holder = JSON.parse(await readFile(path, 'utf8'))
  lock.release()
  await writeFile(path, JSON.stringify({ ...holder, namespace: 'pid:[1]' }))
  rejected(path, /another container .the lock expires in \d+ s unless it is refreshed/)
  const longAgo = new Date(Date.now() - 60_000)
  await utimes(path, longAgo, longAgo)
  lockStore(path).release()
})

/** A lock as another process, by default in another container, has left it `silentMs` ago. */
async function leaveForeignLock(
  path: string,
  silentMs: number,
  other: object = { namespace: 'pid:[1]' },
): Promise<void> {
  const lock = lockStore(path)
  const holder = JSON.parse(await readFile(path, 'utf8'))
  lock.release()
  await writeFile(path, JSON.stringify({ ...holder, ...other }))
  const refreshed = new Date(Date.now() - silentMs)
  await utimes(path, refreshed, refreshed)
}

test('a container that was killed and starts again waits until its last run counts as gone', async (t) => {
  const path = await lockPath(t)
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() })
  await leaveForeignLock(path, 13_000)
  const said: string[] = []
  const say = (line: string): unknown => said.push(line)
  await waitForHolder(path, say, async (pauseMs) => t.mock.timers.tick(pauseMs))
  assert.equal(said.length, 1)
  assert.match(said[0] ?? '', /another container.* waiting up to 7 s /)
  lockStore(path).release()
})

test('the wait ends as soon as a holder in another container shows that it is alive', async (t) => {
  const path = await lockPath(t)
  await leaveForeignLock(path, 2_000)
  let pauses = 0
  const refresh = async (): Promise<void> => {
    pauses++
    await utimes(path, new Date(), new Date())
  }
  await waitForHolder(path, () => {}, refresh)
  assert.equal(pauses, 1)
  rejected(path, /another container/)
})

const OTHER_BOOT = { bootId: '11111111-2222-3333-4444-555555555555' }
const FileSystem = { ext4: 0xef53, NFS: 0x6969, virtiofs: 0x6573_5546 }

function pretendHost(t, type: number, uptimeMs: number): void {
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() })
  t.mock.method(fs, 'statfsSync', () => ({ type }))
  // The file system has the pretended clock too.
  const { statSync } = fs
  t.mock.method(fs, 'statSync', (path, options) => {
    const found = statSync(path, options)
    return found && { ...found, ctimeMs: path.endsWith('.clock') ? Date.now() : found.mtimeMs }
  })
  t.mock.method(os, 'uptime', () => uptimeMs / 1000)
  syncBuiltinESMExports()
  t.after(() => {
    t.mock.restoreAll()
    syncBuiltinESMExports()
  })
}

for (const [holder, type, uptimeMs] of [
  ['on another host', FileSystem.NFS, 3_600_000],
  ['in a sandbox of this host', FileSystem.ext4, 3_600_000],
  ['outside of a sandbox that has just booted', FileSystem.virtiofs, 1_000],
] as const) {
  test(`a running holder ${holder} keeps its lock`, async (t) => {
    const path = await lockPath(t)
    pretendHost(t, type, uptimeMs)
    await leaveForeignLock(path, 4_000, OTHER_BOOT)
    await waitForHolder(
      path,
      () => {},
      () => utimes(path, new Date(), new Date()),
    )
    removeLeftLock(path)
    rejected(path, /another host.* expires in 2\d s/)
  })
}

for (const [name, type, silentMs, expectedSeconds] of [
  ['a quick reboot', FileSystem.ext4, 8_000, IS_LINUX ? 0 : 12],
  ['a quick reboot with a shared volume', FileSystem.NFS, 8_000, 12],
  ['a slow reboot with a shared volume', FileSystem.NFS, 30_000, 0],
  ['a reboot with a clock that is a day behind', FileSystem.ext4, -86_400_000, 20],
] as const) {
  test(`after ${name}, the start waits ${expectedSeconds} s`, async (t) => {
    const path = await lockPath(t)
    pretendHost(t, type, 5_000)
    await leaveForeignLock(path, silentMs, OTHER_BOOT)
    const startMs = Date.now()
    await waitForHolder(
      path,
      () => {},
      async (pauseMs) => t.mock.timers.tick(Math.ceil(pauseMs)),
    )
    assert.equal(Math.round((Date.now() - startMs) / 1000), expectedSeconds)
    lockStore(path).release()
    assert.deepEqual(await readdir(join(path, '..')), ['lock-spare'])
  })
}

test('a running holder whose clock is ahead keeps its lock', async (t) => {
  const path = await lockPath(t)
  await leaveForeignLock(path, -60_000, OTHER_BOOT)
  const ahead = new Date(Date.now() + 65_000)
  await waitForHolder(
    path,
    () => {},
    () => utimes(path, ahead, ahead),
  )
  rejected(path, /another host/)
})

for (const [name, holderBehindMs, ownAheadMs] of [
  ["the holder's clock is behind", 30_000, 0],
  ["the other host's clock is ahead", 0, 30_000],
] as const) {
  test(`a running holder keeps its lock if ${name}`, async (t) => {
    const path = await lockPath(t)
    t.mock.method(os, 'uptime', () => 3_600)
    syncBuiltinESMExports()
    t.after(() => {
      t.mock.restoreAll()
      syncBuiltinESMExports()
    })
    await leaveForeignLock(path, holderBehindMs, OTHER_BOOT)
    const refreshed = new Date(Date.now() - holderBehindMs + 5_000)
    t.mock.timers.enable({ apis: ['Date'], now: Date.now() + ownAheadMs })
    await waitForHolder(
      path,
      () => {},
      () => utimes(path, refreshed, refreshed),
    )
    rejected(path, /another host/)
  })
}

test('without /proc, the holder on another host is not looked up among the own processes', async (t) => {
  const path = await lockPath(t)
  const { readFileSync } = fs
  t.mock.method(fs, 'readFileSync', (file, options) =>
    readFileSync(String(file).startsWith('/proc/') ? `${path}.missing` : file, options),
  )
  const host = t.mock.method(os, 'hostname', () => 'east')
  syncBuiltinESMExports()
  t.after(() => {
    t.mock.restoreAll()
    syncBuiltinESMExports()
  })
  const lock = lockStore(path)
  const text = await readFile(path, 'utf8')
  lock.release()
  await writeFile(path, text.replace(/"processId":\d+/, '"processId":999999999'))
  host.mock.mockImplementation(() => 'west')
  rejected(path, /on another host/)
  host.mock.mockImplementation(() => 'east')
  lockStore(path).release()
})

test('a holder notices that its lock was taken by another process', async (t) => {
  const path = await lockPath(t)
  const lock = lockStore(path)
  await writeFile(path, 'someone else')
  assert.throws(
    () => lock.refresh(),
    (error) => error instanceof LedgerError && error.code === 'DISK_FAILED',
  )
  lock.release()
  assert.equal(await readFile(path, 'utf8'), 'someone else')
})

test('a flipped bit in the lock file is corrected by its holder', async (t) => {
  const path = await lockPath(t)
  const lock = lockStore(path)
  const before = await readFile(path)
  for (const at of [0, 15, before.length - 2]) {
    const corrupted = Buffer.from(before)
    corrupted[at]! ^= 1
    await writeFile(path, corrupted)
    lock.refresh()
    assert.deepEqual(await readFile(path), before)
  }
  lock.release()
})

test('nobody is waited for at a path that cannot be read', async (t) => {
  const path = await lockPath(t)
  await writeFile(path, '')
  await waitForHolder(join(path, 'in-a-file'), () => assert.fail('there is nothing to wait for'))
})

test('the lock of a terminated thread is free, and that of a running one is not', async (t) => {
  const path = await lockPath(t)
  const code = `import(${JSON.stringify(MODULE)}).then(({ lockStore }) => {
    lockStore(${JSON.stringify(path)}); require('node:worker_threads').parentPort.postMessage('locked')
    setInterval(() => {}, 1000)
  })`
  const worker = new Worker(code, { eval: true })
  await once(worker, 'message')
  rejected(path, /this process/)
  removeLeftLock(path)
  rejected(path, /this process/)
  await worker.terminate()
  lockStore(path).release()
})

test('the lock of an earlier release, which did not keep the file open, counts as held', async (t) => {
  const path = await lockPath(t)
  const lock = lockStore(path)
  const { isOpen: _isOpen, ...holder } = JSON.parse(await readFile(path, 'utf8'))
  lock.release()
  await writeFile(path, JSON.stringify(holder))
  rejected(path, /this process/)
})

test('the file of a released or left lock is used again, so that a full disk can be locked', async (t) => {
  const path = await lockPath(t)
  const lock = lockStore(path)
  const { ino } = await stat(path)
  lock.release()
  const again = lockStore(path)
  assert.equal((await stat(path)).ino, ino)
  const left = await readFile(path, 'utf8')
  again.release()
  await rename(`${path}-spare`, path)
  await writeFile(path, left.replace(/"processId":\d+/, '"processId":999999999'))
  removeLeftLock(path)
  lockStore(path).release()
  assert.equal((await stat(`${path}-spare`)).ino, ino)
})
