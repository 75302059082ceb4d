import assert from 'node:assert/strict'
import { test } from 'node:test'
import { probes } from './probes.ts'

const FOLLOWER = {
  serving: false,
  role: 'follower',
  leaderId: 'n0',
  work: '',
  failure: '',
  diskFull: false,
  followerProblem: '',
  isStopping: false,
  sinceLeadingMs: Number.POSITIVE_INFINITY,
}
const LEADER = { serving: true, role: 'leader', followerProblem: 'unused' }
const slow = (more) => ({ health: { cause: 'slow_disk', description: 'slow', ...more } })

for (const [name, change, succeeding, balancing] of [
  ['a leader', LEADER, 'healthy ready leader writable', 'up'],
  ['a leader with a full disk', { ...LEADER, diskFull: true }, 'healthy ready leader', 'up'],
  ['a leader that does not serve yet', { role: 'leader' }, 'healthy', 'down'],
  ['a slow leader', { ...LEADER, ...slow() }, 'healthy ready leader', 'up'],
  ['a blocked leader', { ...LEADER, ...slow({ cause: 'blocked_dispatch' }) }, 'healthy', 'down'],
  ['a slow follower', slow({ stuckMs: 299_000 }), 'healthy', 'drain'],
  ['a follower that is stuck for 5 min', slow({ stuckMs: 300_000 }), '', 'drain'],
  ['a follower with a stuck network thread', slow({ thread: 'network' }), 'healthy', 'down'],
  ['a follower without name servers', slow({ cause: 'no_name_server' }), 'healthy ready', 'drain'],
  ['a follower', {}, 'healthy ready', 'drain'],
  ['a follower that has just led', { sinceLeadingMs: 10 }, 'healthy ready', 'up'],
  ['a follower without a vote', { followerProblem: 'no vote' }, 'healthy', 'drain'],
  ['a stopping follower', { isStopping: true }, '', 'drain'],
  ['a failed follower', { isStopping: true, failure: 'disk', leaderId: 'n0' }, '', 'down'],
  ['a replica without a leader', { leaderId: '', sinceLeadingMs: 10 }, 'healthy', 'down'],
]) {
  test(`the probes of ${name}`, () => {
    const all = probes(() => ({ ...FOLLOWER, ...change }))
    const reasons = {
      healthy: all.unhealthy(),
      ready: all.unready(),
      leader: all.notLeading(),
      writable: all.unwritable(),
    }
    const passed = Object.keys(reasons).filter((probe) => reasons[probe] === '')
    assert.deepEqual([passed.join(' '), all.balancing()], [succeeding, balancing])
  })
}
