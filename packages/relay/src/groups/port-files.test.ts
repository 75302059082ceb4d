import assert from 'node:assert/strict'
import { cpSync, mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { PortFiles } from './port-files.ts'

test('the state directory that 0.7.0 wrote binds the same ports', () => {
  using copy = mkdtempDisposableSync(join(tmpdir(), 'relay-'))
  cpSync(join(import.meta.dirname, '../../testdata/state-049c6466'), copy.path, { recursive: true })
  const files = new PortFiles(copy.path)
  assert.deepEqual(files.read({ host: '::1', port: 10_911 }), {
    brokerName: 'broker-a',
    groupId: '7b6e65a46d3b27d6',
    nameServers: ['192.0.2.1:9876', '192.0.2.2:9876'],
    chosenBy: undefined,
  })
  assert.deepEqual([...files.chosenBy({ host: '127.0.0.1', port: 9876 })], [['broker-b', 9880]])
})
