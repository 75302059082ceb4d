import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { LogFileReader } from '@ringledger/io/readers'
import { fileNameOfOffset } from '@ringledger/protocol'
import { ledgerSettingsOf } from '../../../../broker/src/settings/ledger-settings.ts'
import { testSettings } from '../../../../broker/src/settings/settings-fake.ts'
import { watchedFiles } from './log-files.ts'

const SEGMENT_BYTES = 1024 * 1024

test('an uncommitted segment that a new leader replaces is not read from the deleted file', (t) => {
  const root = mkdtempSync(join(tmpdir(), 'log-files-'))
  const directory = join(root, 'dledger-n0', 'data')
  const paths = { dLegerSelfId: 'n0', storePathRootDir: root, storePathDLedgerCommitLog: directory }
  const reader = new LogFileReader({
    ...ledgerSettingsOf(testSettings(paths)).store,
    segmentBytes: SEGMENT_BYTES,
  })
  t.after(() => {
    reader.close()
    rmSync(root, { recursive: true })
  })
  const log = { committed: 100 }
  const files = watchedFiles(reader, log, () => {})
  const path = join(directory, fileNameOfOffset(SEGMENT_BYTES))
  const read = () => {
    const bytes = Buffer.alloc(6)
    files.read(SEGMENT_BYTES, bytes, 0, bytes.length)
    return bytes.toString()
  }
  mkdirSync(directory, { recursive: true })
  writeFileSync(path, 'term 2')
  assert.equal(read(), 'term 2')
  rmSync(path)
  writeFileSync(path, 'term 3')
  log.committed = SEGMENT_BYTES + 6
  assert.equal(read(), 'term 3')
})
