import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { NodeDisk } from './disk-node.ts'

test('a listing omits the deleted files that a network file system has left behind', (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'listing-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const kept = ['.nfs-notes', '00000000000000000000']
  for (const name of [...kept, '.nfs000000000a3c51f200000007', '.fuse_hidden0000000200000001']) {
    writeFileSync(join(directory, name), '')
  }
  assert.deepEqual(new NodeDisk().list(directory), kept)
})
