import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { makeDirectory } from './make-directory.ts'

function scratch(t): string {
  const directory = mkdtempSync(join(tmpdir(), 'make-directory-'))
  t.after(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}

test('a directory is made with those above it, once', (t) => {
  const root = scratch(t)
  const path = join(root, 'a', 'b', 'c')
  assert.equal(makeDirectory(path), join(root, 'a'))
  assert.ok(existsSync(path))
  assert.equal(makeDirectory(path), undefined)
  writeFileSync(join(root, 'file'), '')
  assert.throws(() => makeDirectory(join(root, 'file')), { code: 'EEXIST' })
  assert.throws(() => makeDirectory(join(root, 'file', 'a')), { code: 'ENOTDIR' })
})

test('where the directory above was deleted, the call fails', (t) => {
  const root = scratch(t)
  // The deleted directory can be named only as the one in which a process stands.
  const program = `
    import { rmdirSync } from 'node:fs'
    import { makeDirectory } from '${new URL('make-directory.ts', import.meta.url)}'
    rmdirSync(${JSON.stringify(root)})
    try { makeDirectory('./a/b') } catch (error) { process.stdout.write(error.code) }`
  const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', program], {
    cwd: root,
    encoding: 'utf8',
  })
  assert.equal(stdout, 'ENOENT')
})
