import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { ReplicatedState } from './replicated-state.ts'
import { StateFiles } from './state-files.ts'
import { readTableSnapshot } from './table-snapshot.ts'

test('tables are read for a backup only when they match their recorded position', (context) => {
  const directory = mkdtempSync(join(tmpdir(), 'table-snapshot-'))
  context.after(() => rmSync(directory, { recursive: true }))
  assert.throws(() => readTableSnapshot(directory), { code: 'BUSY' })
  const files = new StateFiles(directory)
  const state = new ReplicatedState(files.load())
  const saveOffset = (offset, position) => {
    state.apply({ kind: 'offsets', entries: [['T', 'G', 0, offset]] }, position, position + 100)
    files.save(state)
  }
  saveOffset(5, 0)
  const snapshot = readTableSnapshot(directory)
  assert.equal(snapshot.appliedPosition, 100)
  assert.match(String(snapshot.files.get('consumerOffset.json')), /"T@G"/)
  saveOffset(9, 100)
  assert.equal(readTableSnapshot(directory).appliedPosition, 200)
  // As between the two steps of a save: the table is written, its position is not.
  const note = 'ringledger-state.json'
  writeFileSync(join(directory, note), snapshot.files.get(note))
  assert.throws(() => readTableSnapshot(directory), { code: 'BUSY' })
  const offsets = join(directory, 'consumerOffset.json')
  writeFileSync(offsets, readFileSync(offsets, 'utf8').replace('T@G', 'T@H'))
  assert.throws(() => readTableSnapshot(directory), { code: 'CORRUPT' })
})
