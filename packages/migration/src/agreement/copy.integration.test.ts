import assert from 'node:assert/strict'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { LegacyLogCopy } from './copy.ts'
import { FAKE_FILE_BYTES, makePlainStore } from './plain-store-fake.ts'

test('the state leaves out a file that retention deletes after the listing', async (t) => {
  const root = fs.mkdtempSync(join(tmpdir(), 'copy-'))
  t.after(() => fs.rmSync(root, { recursive: true }))
  makePlainStore(root, { messages: 80 })
  const commitLog = join(root, 'commitlog')
  const copy = new LegacyLogCopy({ root, commitLog, raftLog: join(root, 'raft') })
  const [first, ...rest] = (await copy.state([])).report.files.map(({ name }) => name)

  const { statSync } = fs
  const stat = t.mock.method(fs, 'statSync', (path, options) => {
    const stats = statSync(path, options)
    if (path === join(commitLog, first)) fs.rmSync(path, { force: true })
    return stats
  })
  syncBuiltinESMExports()
  try {
    const { report, modifiedMs } = await copy.state([])
    assert.equal(report.firstOffset, FAKE_FILE_BYTES)
    assert.deepEqual(
      report.files.map(({ name }) => name),
      rest,
    )
    assert.deepEqual(Object.keys(modifiedMs), rest)
  } finally {
    stat.mock.restore()
    syncBuiltinESMExports()
  }
})
