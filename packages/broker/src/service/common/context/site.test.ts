import assert from 'node:assert/strict'
import { test } from 'node:test'
import { promotionIn } from './site.ts'

function promote(ext = {}, role = {}, siteName = 'west') {
  return promotionIn(
    { ext: { siteName: 'west', groupId: 'old', voters: 'n3-10.1.0.11:40911', ...ext } },
    {
      settings: { siteName, dLegerSelfId: 'n3' },
      role: { leaderId: '', leaderlessSinceMs: 1, standing: { groupId: 'old' }, ...role },
    },
  )
}

test('a replica accepts a promotion only after it has lost its leader', () => {
  const voters = [{ id: 'n3', host: '10.1.0.11', port: 40911 }]
  assert.deepEqual(promote(), { kind: 'promote', groupId: 'old', voters })
  for (const role of [
    { leaderId: 'n0' },
    { leaderlessSinceMs: undefined },
    { standbySite: { hearsLeader: true } },
  ]) {
    assert.throws(() => promote({}, role), /has a leader/)
  }
})

test('a late or misdirected promotion is rejected', () => {
  assert.throws(() => promote({}, { standing: { groupId: 'new' } }), /has changed/)
  assert.throws(() => promote({ siteName: 'east' }), /not in the site/)
  assert.throws(() => promote({ siteName: '' }, {}, ''), /not in the site/)
  assert.throws(() => promote({ voters: 'n4-10.1.0.12:40911' }), /must include/)
  assert.throws(() => promote({ voters: '' }), /lists no replica/)
})
