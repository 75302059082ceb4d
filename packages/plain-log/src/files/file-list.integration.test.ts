import assert from 'node:assert/strict'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { plainLogFiles } from './file-list.ts'

const [FIRST, SECOND] = ['00000000000000000000', '00000000000000000004']

function logDirectory(t: TestContext): string {
  const directory = fs.mkdtempSync(join(tmpdir(), 'file-list-'))
  t.after(() => fs.rmSync(directory, { recursive: true }))
  fs.writeFileSync(join(directory, SECOND), 'data')
  return directory
}

test('a file that retention deletes during the listing is left out', (t) => {
  const directory = logDirectory(t)
  const listing = t.mock.method(fs, 'readdirSync', () => [FIRST, SECOND])
  syncBuiltinESMExports()
  try {
    const path = join(directory, SECOND)
    assert.deepEqual(plainLogFiles(directory), [{ path, position: 4, sizeBytes: 4 }])
    assert.equal(listing.mock.callCount(), 1)
  } finally {
    listing.mock.restore()
    syncBuiltinESMExports()
  }
})

test('a link that retention deletes during the listing is left out', (t) => {
  const directory = logDirectory(t)
  fs.symlinkSync(join(directory, SECOND), join(directory, FIRST))
  const { statSync } = fs
  const stat = t.mock.method(fs, 'statSync', (path) => {
    fs.rmSync(join(directory, FIRST), { force: true })
    return statSync(path)
  })
  syncBuiltinESMExports()
  try {
    const positions = plainLogFiles(directory).map(({ position }) => position)
    assert.deepEqual(positions, [4])
  } finally {
    stat.mock.restore()
    syncBuiltinESMExports()
  }
})

test('a link counts with the size of its file, and fails if that is missing', (t) => {
  const directory = logDirectory(t)
  const target = join(directory, 'elsewhere')
  fs.symlinkSync(target, join(directory, FIRST))
  assert.throws(() => plainLogFiles(directory), /ENOENT/)
  fs.writeFileSync(target, 'abc')
  assert.deepEqual(
    plainLogFiles(directory).map(({ sizeBytes }) => sizeBytes),
    [3, 4],
  )
})
