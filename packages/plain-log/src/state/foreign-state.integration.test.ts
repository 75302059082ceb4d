/** Stores of Apache's 5.5.0 broker, recorded by test/upgrade/record-pending-stores.ts. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { keepExpiredQueues, takeOverTables } from './foreign-state.ts'
import { QUEUE_ENDS_FILE } from './queue-ends.ts'
import { parseListings, QUEUE_LISTINGS_FILE, saveOwnListing } from './queue-listing.ts'
import { readTableTexts, saveFromPeers } from './table-files.ts'

const TESTDATA = join(import.meta.dirname, '../../../store/testdata')
const FIRST_POSITION = 131_072
const scratch = mkdtempSync(join(tmpdir(), 'foreign-state-'))
after(() => rmSync(scratch, { recursive: true }))

function unpack(name: string): string {
  const directory = mkdtempSync(join(scratch, 'store-'))
  execFileSync('tar', ['xzf', join(TESTDATA, `${name}.tar.gz`), '-C', directory])
  return join(directory, 'store')
}

const config = (root: string, name: string) => readFileSync(join(root, 'config', name))

test('the saved ends survive a start that was killed after it deleted the consume queues', () => {
  const root = unpack('pending-plain-5.5.0')
  keepExpiredQueues(root, FIRST_POSITION)
  rmSync(join(root, 'consumequeue'), { recursive: true })
  keepExpiredQueues(root, FIRST_POSITION)
  assert.match(`${config(root, QUEUE_ENDS_FILE)}`, /\["Idle",1,57\]/)
})

test("an empty replica gets the ends and the progress of Apache's timer from its peers", () => {
  const master = unpack('pending-plain-5.5.0')
  keepExpiredQueues(master, FIRST_POSITION)
  const lagging = { timercheck: Buffer.alloc(4096).toString('base64') }
  const empty = mkdtempSync(join(scratch, 'empty-'))
  saveFromPeers(empty, [lagging, readTableTexts(master), { timercheck: 'AAAA' }, {}])
  for (const name of [QUEUE_ENDS_FILE, 'timercheck']) {
    assert.deepEqual(config(empty, name), config(master, name), name)
  }
})

test('a store whose state would be lost is rejected unchanged', () => {
  const root = unpack('pending-rocksdb-5.5.0')
  const before = readTableTexts(root)
  assert.throws(() => takeOverTables(root), { code: 'BAD_CONFIG', message: /rocksDBConfigToJson/ })
  assert.deepEqual(readTableTexts(root), before)
})

test("the listing of Apache's queues survives their rebuild, and reaches an empty replica", () => {
  const root = unpack('pending-plain-5.5.0')
  rmSync(join(root, 'consumequeue/Timed'), { recursive: true })
  saveOwnListing(root)
  rmSync(join(root, 'consumequeue'), { recursive: true })
  saveOwnListing(root)
  const empty = mkdtempSync(join(scratch, 'empty-'))
  saveFromPeers(empty, [readTableTexts(root), readTableTexts(root), {}])
  const [listing, ...others] = parseListings(`${config(empty, QUEUE_LISTINGS_FILE)}`, '')
  assert.deepEqual(others, [])
  assert.ok(listing.position > FIRST_POSITION)
  assert.deepEqual(
    ['Popped/0', 'Timed/0'].map((name) => listing.queues.includes(name)),
    [true, false],
  )
})
