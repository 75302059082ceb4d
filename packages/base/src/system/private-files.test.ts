import assert from 'node:assert/strict'
import { chmodSync, mkdirSync, mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { IS_WINDOWS } from '../platform.ts'
import { replaceFile } from './file-io.ts'
import { makeDirectory } from './make-directory.ts'
import { makePrivate } from './private-files.ts'

const skip = IS_WINDOWS && 'Windows has no modes'

test('on a volume of another user, the directories of the store are restricted', {
  skip,
}, (context) => {
  const volume = mkdtempSync(join(tmpdir(), 'volume-'))
  context.after(() => rmSync(volume, { recursive: true }))
  const paths = [volume, join(volume, 'lost+found'), join(volume, 'config')]
  for (const path of paths) {
    mkdirSync(path, { recursive: true })
    chmodSync(path, 0o775)
  }
  const modes = () => paths.map((path) => statSync(path).mode & 0o777)
  const failing = (code) => (path, mode) => {
    if (!path.endsWith('config')) throw Object.assign(new Error(code), { code })
    chmodSync(path, mode)
  }
  assert.throws(() => makePrivate(volume, failing('EIO')), /EIO/)
  for (const code of ['EPERM', 'EROFS']) makePrivate(volume, failing(code))
  assert.deepEqual(modes(), [0o775, 0o775, 0o700])
  makePrivate(volume)
  assert.deepEqual(modes(), [0o700, 0o775, 0o700])
})

test('new directories and files are private, and a shared directory stays shared', {
  skip,
}, (context) => {
  const shared = mkdtempSync(join(tmpdir(), 'shared-'))
  context.after(() => rmSync(shared, { recursive: true }))
  chmodSync(shared, 0o1777)
  const paths = [shared, join(shared, 'a'), join(shared, 'a', 'b'), join(shared, 'a', 'b', 'file')]
  makeDirectory(paths[2])
  replaceFile(paths[3], Buffer.from('secret'))
  const modes = () => paths.map((path) => statSync(path).mode & 0o1777)
  assert.deepEqual(modes(), [0o1777, 0o700, 0o700, 0o600])
  chmodSync(paths[1], 0o755)
  chmodSync(paths[3], 0o644)
  for (const path of [shared, paths[3], join(shared, 'missing')]) makePrivate(path)
  assert.deepEqual(modes(), [0o1777, 0o755, 0o700, 0o600])
})
