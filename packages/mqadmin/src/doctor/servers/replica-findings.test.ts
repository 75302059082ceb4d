import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SERVER_CHECKS } from '../checks.ts'
import { reporting, silent } from '../facts/facts-fake.ts'
import { withReportedLeaders } from '../facts/group-state.ts'
import { findUnregisteredBrokers } from './name-server-findings.ts'
import { findUnfitMajority, findUnfitSuccessor, roundTripHint } from './replica-findings.ts'

/** n0 leads. By replica: `views` changes the leader's view, and `runtimes` its status or its silence. */
function cluster({ views = {}, runtimes = {}, count = 3, witness = '', listedLeader = 'n0' } = {}) {
  const ids = Array.from({ length: count }, (_, at) => `n${at}`)
  const progress = ids.map((id, at) => {
    const healthy = { votes: true, connected: true, behindBytes: 0, replicating: true }
    return { id, address: `h${at}:40911`, ...healthy, ...views[id] }
  })
  const dLegerPeers = progress.map(({ id, address }) => `${id}-${address}`).join(';')
  const nodes = ids
    .filter((id) => id !== witness)
    .map((id, at) => {
      const raftRole = at === 0 ? 'leader' : 'follower'
      const usual = { dLegerSelfId: id, raftRole, raftTerm: '2', raftLeaderId: 'n0' }
      return {
        broker: 'b',
        id: id === listedLeader ? 0 : at + 1,
        selfId: id,
        address: `h${at}:10911`,
        ...(typeof runtimes[id] === 'string'
          ? silent(runtimes[id])
          : reporting({ ...usual, ...runtimes[id] }, { dLegerPeers, dLegerWitnesses: witness })),
        ...(at === 0 && { progress }),
      }
    })
  const addresses = new Map(nodes.map(({ id, address }) => [id, address]))
  const nameServers = [{ address: 's:9876', brokers: [{ name: 'b', addresses }] }]
  return { nodes: withReportedLeaders(nodes), nameServers, known: new Map(), expected: [] }
}

/** What keeps `doctor --wait` waiting. */
const findings = (options) => SERVER_CHECKS.flatMap((find) => find(cluster(options)))
const kinds = (options) => findings(options).map(({ kind }) => kind)
const problems = (options) => findings(options).map(({ problem }) => problem)
const CLOSED = 'notListening'
const CUT = { connected: false, replicating: false }

test('a healthy broker group has no finding, also under load', () => {
  assert.deepEqual(kinds({ witness: 'n2' }), [])
  assert.deepEqual(kinds({ views: { n1: { behindBytes: 8e6, roundTripMs: 900 } } }), [])
})

test('a follower or witness that does not replicate prevents a restart', () => {
  assert.deepEqual(problems({ views: { n1: CUT } }), [
    'b: n1 (h1) is not replicating: the leader n0 has no connection to it',
  ])
  for (const options of [
    { views: { n2: { replicating: false } } },
    { views: { n2: { replicating: false } }, witness: 'n2' },
    { views: { n2: { replicating: undefined, connected: false } } },
  ]) {
    assert.deepEqual(kinds(options), ['memberNotReplicating'])
  }
  assert.deepEqual(kinds({ views: { n2: CUT }, witness: 'n2' }), ['memberDown'])
})

test('a new disk is reported once, also that of a witness', () => {
  const views = { n2: { recovering: true, replicating: false } }
  assert.deepEqual(kinds({ views, witness: 'n2' }), ['memberBehind'])
  assert.deepEqual(kinds({ views, runtimes: { n2: { raftRecovering: 'true' } } }), ['memberBehind'])
})

test('a degraded replica is named with its cause, and is not down', () => {
  const views = { n2: { degraded: 'slow_disk', replicating: false } }
  for (const options of [{}, { runtimes: { n2: CLOSED } }, { witness: 'n2' }]) {
    assert.deepEqual(problems({ views, ...options }), [
      'b: n2 (h2) is degraded: writes to its disk are slow or hang',
    ])
  }
  assert.deepEqual(problems({ views: { n0: { degraded: 'newer_cause' } } }), [
    'b: n0 (h0) is degraded: newer_cause. It is still the leader',
  ])
})

test('a full disk keeps its kinds, and prevents a restart', () => {
  const full = { degraded: 'disk_full' }
  assert.deepEqual(kinds({ runtimes: { n2: { diskFull: 'true' } } }), ['diskFull'])
  assert.deepEqual(kinds({ views: { n2: full }, runtimes: { n2: CLOSED } }), ['diskFull'])
  const views = { n2: { ...full, disk: { freeBytes: 0, fullInMs: 0 } } }
  assert.deepEqual(kinds({ views, witness: 'n2' }), ['witnessDisk'])
})

test('a full disk prevents no restart while its reserve lasts and it replicates', () => {
  const of = (more) => kinds({ views: { n2: { degraded: 'disk_full', ...more } } })
  assert.deepEqual([of({ diskLevel: 1 }), of({ diskLevel: 2 })], [[], []])
  assert.deepEqual(of({ diskLevel: 3 }), ['diskFull'])
  assert.deepEqual(of({ diskLevel: 1, replicating: false }), ['diskFull'])
})

test('a stuck replica is to be restarted only if the others are a healthy majority', () => {
  const n2 = { degraded: 'stuck_thread' }
  assert.match(findings({ views: { n2 } })[0].advice, /restart n2/)
  assert.doesNotMatch(findings({ views: { n1: CUT, n2 } })[0].advice, /restart n2/)
})

test('a replica that does not replicate is no spare', () => {
  const [down] = problems({ count: 5, views: { n3: CUT, n4: CUT }, runtimes: { n4: CLOSED } })
  assert.match(down, /n4 .* is down, one replica of five: the next failure stops writes/)
})

test('followers tell why their leader does not respond', () => {
  const n1 = { raftDegraded: '{"n0":"stuck_thread"}' }
  assert.deepEqual(problems({ runtimes: { n0: CLOSED, n1 } }), [
    'b has no reachable leader: n0 (h0) leads, but does not respond to this host',
    'b: n0 (h0) is degraded: one of its threads is stuck',
  ])
  assert.deepEqual(kinds({ runtimes: { n0: CLOSED } }), ['noLeader', 'memberUnreachable'])
  assert.deepEqual(kinds({ runtimes: { n1: CLOSED } }), ['memberUnreachable'])
})

test('the replicas say who leads, not the name servers', () => {
  const unrouted = ['b n0 (h0) is the leader, but no name server lists it as such']
  assert.deepEqual(problems({ listedLeader: '' }), unrouted)
  const deposed = { raftRole: 'leader', raftTerm: '1' }
  assert.deepEqual(problems({ listedLeader: 'n1', runtimes: { n1: deposed } }), unrouted)
  assert.deepEqual(findUnregisteredBrokers(cluster({ listedLeader: '' })), [])
})

test('a replica that is cut off is not expected to register', () => {
  const facts = cluster({ runtimes: { n1: { raftLeaderId: '' } } })
  facts.nameServers[0].brokers[0].addresses.delete(2)
  assert.deepEqual(findUnregisteredBrokers(facts), [])
})

test('a replica is expected to be registered if it has a leader in both samples', () => {
  const facts = cluster()
  facts.nameServers[0].brokers[0].addresses.delete(2)
  facts.nodes[1].earlier = reporting({ raftLeaderId: '' }).status.value
  assert.deepEqual(findUnregisteredBrokers(facts), [])
  facts.nodes[1].earlier = reporting({ raftLeaderId: 'n0' }).status.value
  assert.equal(findUnregisteredBrokers(facts).length, 1)
})

test('a majority that elects nobody is told to check its disks', () => {
  const n1 = { raftLeaderId: '' }
  const advice = (n2) => findings({ runtimes: { n0: CLOSED, n1, n2 } })[0].advice
  assert.match(advice(n1), /disk latency of n1 \(h1\) and n2 \(h2\),/)
  assert.match(advice({ ...n1, raftDegraded: '{"n2":"slow_disk"}' }), /latency of n2 \(h2\),/)
  assert.match(advice(CLOSED), /if a majority of its replicas are running/)
})

test('a long round trip is named, unless it is brief or due to queued entries', () => {
  const hint = (firstMs, behindBytes) => {
    const facts = cluster({ views: { n1: { roundTripMs: 310 } } })
    facts.nodes[0].earlierProgress = [{ id: 'n1', roundTripMs: firstMs, behindBytes }]
    return roundTripHint(facts)
  }
  assert.match(hint(300, 0), /^hint: b: a round trip from the leader n0 to n1 takes 300 ms/)
  assert.equal(hint(3, 0), '')
  assert.equal(hint(300, 4e6), '')
})

test('only a closed port that no peer contradicts means down', () => {
  const of = (n2, view) => problems({ runtimes: { n2 }, views: { n2: view } }).join()
  assert.match(of(CLOSED, CUT), /is down,/)
  assert.match(of('noConnection', CUT), /is down or cut off,/)
  assert.match(of('noResponse', CUT), /accepts connections, but does not respond$/)
  for (const silence of [CLOSED, 'noConnection', 'noResponse', 'disconnected']) {
    for (const replicating of [true, false])
      assert.match(of(silence, { replicating }), /^(?!.*down).+/)
  }
})

test('a stalled majority is not down, and the advice names its disks', () => {
  for (const n0 of [{}, 'noResponse']) {
    const found = findings({ runtimes: { n0, n1: 'noResponse', n2: 'noResponse' } })
    assert.notEqual(found.length, 0)
    for (const { problem, advice } of found) {
      assert.doesNotMatch(problem + advice, /down|restart (n\d|at least)/)
      assert.match(advice, /disk/)
    }
  }
})

test('a primary site with empty stores is told to promote the standby site', () => {
  const empty = { raftRole: 'follower', raftLeaderId: '', raftGroupId: '' }
  const n3 = {
    raftLeaderId: '',
    raftGroupId: 'a',
    standbyHearsLeader: 'false',
    standbyCompleteUntilMs: '1',
  }
  const textOf = (n2) => {
    const facts = cluster({ count: 4, runtimes: { n0: empty, n1: empty, n2, n3 } })
    facts.nodes[3].siteName = 'west'
    return JSON.stringify(SERVER_CHECKS.flatMap((find) => find(facts)))
  }
  assert.match(textOf(empty), /the stores of n0, n1, n2 are empty.* site promote --to west/)
  assert.doesNotMatch(textOf({ ...empty, raftGroupId: 'a' }), /promote/)
})

const FULL = { degraded: 'disk_full', diskLevel: 1 }
const SLOW = { degraded: 'slow_disk' }
const unfit = (check, options) => check(cluster(options)).flatMap(({ replicas }) => replicas)

test('a change of votes is rejected only if it makes the majority need a full or slow disk', () => {
  const [removal, promotion] = [findUnfitMajority('n2', false), findUnfitMajority('n1', true)]
  for (const n1 of [FULL, SLOW]) {
    assert.deepEqual(unfit(removal, { views: { n1 } }), ['n1'])
    assert.deepEqual(unfit(removal, { views: { n1 }, count: 5 }), [])
    assert.deepEqual(unfit(removal, { views: { n1, n2: CUT } }), [], 'a dead replica is replaced')
    assert.deepEqual(unfit(removal, { views: { n2: n1 } }), [], 'the unfit one is removed')
    const runtimes = { n0: { dLegerPeers: 'n0-h0:1;n1-h1:1', dLegerLearners: 'n1' } }
    assert.deepEqual(unfit(promotion, { views: { n1 }, runtimes, count: 2 }), ['n1'])
  }
  assert.deepEqual(unfit(removal, { views: { n1: FULL, n2: SLOW } }), ['n1'], 'slow sends succeed')
  assert.deepEqual(unfit(removal, { views: { n1: { ...FULL, ...SLOW }, n2: SLOW } }), ['n1'])
  assert.deepEqual(unfit(removal, { views: { n1: { degraded: 'slow_dispatch' } } }), [])
})

test('a transfer is rejected only if the successor would serve worse than the leader', () => {
  const transfer = findUnfitSuccessor(2)
  for (const n1 of [FULL, SLOW, { degraded: 'no_name_server' }]) {
    assert.deepEqual(unfit(transfer, { views: { n1 } }), ['n1'])
    assert.deepEqual(unfit(transfer, { views: { n0: n1, n1 } }), [])
    assert.deepEqual(unfit(transfer, { views: { n2: n1 } }), [])
  }
  assert.deepEqual(unfit(transfer, { views: { n0: SLOW, n1: FULL } }), ['n1'])
  assert.deepEqual(unfit(transfer, { views: { n0: FULL, n1: SLOW } }), [])
})
