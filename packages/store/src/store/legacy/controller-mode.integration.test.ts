import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { decodeMessage } from '@ringledger/protocol'
import { openPlain } from './plain-sample.ts'

const SAMPLE = join(import.meta.dirname, '../../../testdata/controller-5.5.0.tar.gz')
/** What was sent before the Master was killed, to the next one, and when both were there again. */
const SENT = { first: 60, second: 60, third: 20 }

test('a store of controller mode is the old part of a Raft log, with all messages', (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'controller-mode-'))
  execFileSync('tar', ['xzf', SAMPLE, '-C', directory])
  const root = join(directory, 'store')
  const { store } = openPlain({ root, messages: [], segmentBytes: 262_144 })
  t.after(() => {
    store.close()
    rmSync(directory, { recursive: true })
  })
  const found: string[] = []
  const target = Buffer.alloc(65_536)
  for (const queueId of [0, 1]) {
    store.queues.read('Orders', queueId, 0, 1_000, (_offset, physicalOffset, sizeBytes) => {
      assert.ok(store.reader.read(physicalOffset, sizeBytes, target, 0))
      found.push(decodeMessage(target, 0).body.toString())
      return true
    })
  }
  const sent = Object.entries(SENT).flatMap(([name, count]) =>
    Array.from({ length: count }, (_, number) => `body ${name}-${number}`),
  )
  assert.deepEqual(found.sort(), sent.sort())
  assert.ok(store.state.topics.has('Orders'))
})
