import assert from 'node:assert/strict'
import { test } from 'node:test'
import { addressTail, ownAddress, ownHost, updateOwnHost, withSharedHost } from './own-host.ts'

test('a new address reaches those who keep the buffer, in both IP versions', () => {
  for (const [brokerIP1, next, text] of [
    ['10.0.0.1', '10.1.0.2', '10.1.0.2:10911'],
    ['fd00::1', 'fd01::a01:2', '[fd01::a01:2]:10911'],
  ]) {
    const settings = withSharedHost({ brokerIP1, listenPort: 10911 })
    const kept = ownHost(settings)
    updateOwnHost(settings, next)
    assert.equal(ownAddress(settings), text)
    assert.deepEqual([...addressTail(kept)], [10, 1, 0, 2])
  }
})
