import assert from 'node:assert/strict'
import { test } from 'node:test'
import { answered } from '../client/fact.ts'
import type { Broker } from '../queries/queries.ts'
import {
  findConsumerLimits,
  findDeadLetters,
  findIdleConsumerGroups,
  findLaggingConsumerGroups,
  findPopLimits,
} from './applications/consumer-findings.ts'
import type { ClusterFacts, Finding, NodeFacts, Values } from './facts/facts.ts'
import { reporting, silent } from './facts/facts-fake.ts'
import {
  findClocksApart,
  findDifferentAclFiles,
  findDifferentSettings,
  findJoiningReplicas,
  findLaggingReplicas,
  findOutdatedPeers,
  withoutRemovedReplicas,
} from './servers/broker-group-findings.ts'
import { findExpiringCertificates } from './servers/certificate-findings.ts'
import { findCorruption } from './servers/damage-findings.ts'
import {
  findDeadBrokerGroups,
  findMissingLeaders,
  findMissingReplicas,
  findNoBroker,
} from './servers/down-findings.ts'
import {
  findOldAddresses,
  findSilentNameServers,
  findUnregisteredBrokers,
} from './servers/name-server-findings.ts'
import { findDegradedReplicas } from './servers/replica-findings.ts'
import { findFillingDisks } from './servers/store-findings.ts'
import { findWitnessProblems } from './servers/witness-findings.ts'

const MIB = 1024 ** 2
const PEERS = 'n0-10.0.0.1:40911;n1-10.0.0.2:40911;n2-10.0.0.3:40911'
const NOW_MS = 1_800_000_000_000

/** A member of `broker-a`; n0 leads. */
function member(number: number, runtime: Values = {}, config: Values = {}): NodeFacts {
  return {
    broker: 'broker-a',
    id: number === 0 ? 0 : number + 1,
    address: `10.0.0.${number + 1}:10911`,
    selfId: `n${number}`,
    ...reporting(
      { commitLogMaxOffset: '1000', ...runtime },
      { dLegerPeers: PEERS, dLegerSelfId: `n${number}`, ...config },
    ),
    askedAtMs: NOW_MS,
  }
}

const dead = (node: NodeFacts): NodeFacts => ({ ...node, ...silent() })

function facts(part: Partial<ClusterFacts>): ClusterFacts {
  const none = { nameServers: [], known: new Map(), expected: [], nodes: [] }
  return { ...none, lookMs: 2_000, groups: [], deadLetters: [], ...part }
}

const findDiskProblems = (cluster) => [
  ...findDegradedReplicas(cluster),
  ...findFillingDisks(cluster),
]

const problems = (findings: readonly Finding[]): string[] => findings.map(({ problem }) => problem)

test('a member that is down, and what the next failure does', () => {
  const of = (nodes: NodeFacts[]): string[] => problems(findMissingReplicas(facts({ nodes })))
  assert.deepEqual(of([member(0), member(1), member(2)]), [])
  const next =
    'broker-a: n2 (10.0.0.3) is down, one replica of three: the next failure stops writes'
  assert.deepEqual(of([member(0), member(1)]), [next.replace('down', 'down or cut off')])
  assert.deepEqual(of([member(0), member(1), dead(member(2))]), [next])
  assert.deepEqual(of([dead(member(0)), member(1), dead(member(2))]), [
    'broker-a: n0 (10.0.0.1) and n2 (10.0.0.3) are down, two replicas of three: writes are unavailable',
  ])
  const alone = (node: NodeFacts): NodeFacts => ({
    ...node,
    selfId: undefined,
    config: answered({}),
  })
  const slave = alone(dead(member(1)))
  assert.deepEqual(of([alone(member(0)), slave]), [
    'broker-a 10.0.0.2:10911 is registered, but does not respond',
  ])
  assert.match(
    of([alone(member(0)), { ...slave, id: -1 }])[0] ?? '',
    / was registered, but does not/,
  )
})

test('a group of which no member responds, whether name servers still list it or not', () => {
  const members = [0, 1, 2].map((number) => dead(member(number)))
  const gone = members.map((node) => ({ ...node, id: -1 }))
  const known = new Map([
    ['broker-a', { cluster: 'C', members: {}, goneAtMs: Date.now() - 240_000 }],
  ])
  const none = 'none of n0 (10.0.0.1), n1 (10.0.0.2), n2 (10.0.0.3) responds'
  const effect = 'Its topics can be neither written nor read'
  const [listed] = findDeadBrokerGroups(facts({ nodes: members }))
  assert.equal(listed?.problem, `broker-a is down: ${none}. ${effect}`)
  assert.match(listed?.advice ?? '', /at least 2 of its 3 replicas/)
  const [missed] = findDeadBrokerGroups(facts({ nodes: gone, known }))
  assert.equal(missed?.problem, `broker-a is down for 4 min: ${none}. ${effect}`)
  assert.match(missed?.advice ?? '', /removed permanently: mqadmin forgetBroker -b broker-a$/)
  assert.deepEqual(findDeadBrokerGroups(facts({ nodes: [member(0), ...gone.slice(1)] })), [])
  assert.deepEqual(findMissingReplicas(facts({ nodes: members })), [])
})

test('a first start that waits for a member', () => {
  const waiting = { ...dead(member(1)), waitsFor: 'n2' }
  assert.deepEqual(problems(findDeadBrokerGroups(facts({ nodes: [dead(member(0)), waiting] }))), [
    'broker-a has not started yet: its topics are not writable until n2 is up',
  ])
})

test('no broker at all, and one that the operator expects', () => {
  const nameServers = [{ address: 'a:9876', brokers: [] }]
  assert.deepEqual(problems(findNoBroker(facts({ nameServers }))), [
    'no broker is registered at a:9876: writes are unavailable',
  ])
  const nodes = [member(0)]
  assert.deepEqual(findNoBroker(facts({ nameServers, nodes, expected: ['broker-a'] })), [])
  assert.deepEqual(
    problems(findNoBroker(facts({ nameServers, nodes, expected: ['broker-a', 'broker-b'] }))),
    ['broker-b: unknown at a:9876: writes are unavailable'],
  )
})

test('a certificate that ends within 30 days', () => {
  const DAY_MS = 86_400_000
  const ending = (days?: number) => {
    const certificateEndsAtMs = days === undefined ? undefined : NOW_MS + days * DAY_MS
    const nodes = [0, 1].map((number) => ({ ...member(number), certificateEndsAtMs }))
    const found = findExpiringCertificates(facts({ nodes }), NOW_MS)
    return problems(found).map((problem) => problem.replace(/:[^:]*$/, ''))
  }
  const both = 'the certificate of 10.0.0.1:10911, 10.0.0.2:10911'
  assert.deepEqual(ending(), [])
  assert.deepEqual(ending(31), [])
  assert.deepEqual(ending(12.5), [`${both} expires in 12 days`])
  assert.deepEqual(ending(-1), [`${both} has expired`])
})

test('a group without a leader', () => {
  assert.deepEqual(findMissingLeaders(facts({ nodes: [member(0), member(1)] })), [])
  const nodes = [dead(member(0)), member(1)]
  assert.match(
    problems(findMissingLeaders(facts({ nodes })))[0] ?? '',
    /broker-a has no reachable leader/,
  )
})

test('a member that is behind, and when it will have caught up', () => {
  const leader = member(0, { commitLogMaxOffset: String(900 * MIB), putMessageAverageSize: '1024' })
  const behind = member(2, { commitLogMaxOffset: String(500 * MIB) })
  const at = (mib: number): NodeFacts => ({
    ...behind,
    earlier: behind.status.value,
    ...reporting({ commitLogMaxOffset: String(mib * MIB) }),
  })
  const of = (node: NodeFacts): string[] =>
    problems(findLaggingReplicas(facts({ nodes: [leader, node] })))
  assert.deepEqual(of(at(505)), [
    'broker-a n2 (10.0.0.3) is about 409,600 entries (400 MiB) behind and catches up in about 3 min',
  ])
  assert.match(of(at(500))[0] ?? '', /is not catching up$/)
  assert.deepEqual(of(member(2, { commitLogMaxOffset: String(899 * MIB) })), [])
})

test('clocks that are apart', () => {
  const started = (secondsAgo: number, seconds: number): Values => ({
    bootTimestamp: String(NOW_MS - secondsAgo * 1000),
    runtime: `[ 0 days, 0 hours, 1 minutes, ${seconds} seconds ]`,
  })
  const of = (second: Values): string[] =>
    problems(findClocksApart(facts({ nodes: [member(0, started(61, 1)), member(1, second)] })))
  assert.deepEqual(of(started(62, 1)), [])
  assert.deepEqual(of(started(61, 31)), [
    'the clock of broker-a n1 (10.0.0.2) is 30 s ahead of that of broker-a n0 (10.0.0.1)',
  ])
})

test('settings that differ, but not those that each member has for itself', () => {
  const same = member(0, {}, { maxMessageSize: '4194304', listenPort: '1', storePathRootDir: '/a' })
  const other = member(1, {}, { maxMessageSize: '65536', listenPort: '2', storePathRootDir: '/b' })
  assert.deepEqual(problems(findDifferentSettings(facts({ nodes: [same, other] }))), [
    'broker-a: maxMessageSize differs between the replicas (n0: 4194304; n1: 65536)',
  ])
})

test('files of accounts that differ', () => {
  const found = (...digests: (string | undefined)[]): string[] => {
    const nodes = digests.map((aclFilesDigest, at) => {
      return member(at, aclFilesDigest === undefined ? {} : { aclFilesDigest })
    })
    return problems(findDifferentAclFiles(facts({ nodes })))
  }
  assert.deepEqual([...found('a', 'a'), ...found(undefined, undefined)], [])
  assert.deepEqual(found('a', 'b', 'a'), [
    'broker-a: plain_acl.yml differs between the replicas (n0, n2; n1)',
  ])
  assert.match(found('a', undefined)[0] ?? '', /\(n0; n1 \(none\)\)/)
})

test('disks that fill up, and corruption', () => {
  const of = (runtime: Values, config: Values = {}): string[] =>
    problems(findDiskProblems(facts({ nodes: [member(0, runtime, config)] })))
  assert.deepEqual(of({ commitLogDiskRatio: '0.60' }), [])
  assert.deepEqual(of({ commitLogDiskRatio: '0.80' }, { deleteWhen: '04;16' }), [
    'broker-a n0 (10.0.0.1): disk 80 %: the broker deletes expired messages now, and every day at 04 and 16, and rejects sends at 90 %',
  ])
  assert.match(of({ commitLogDiskRatio: '0.88' })[0] ?? '', /deletes the oldest messages now/)
  assert.match(of({ commitLogDiskRatio: '0.97', diskFull: 'true' })[0] ?? '', /the disk is full/)
  const corrupt = facts({ nodes: [member(0, { damagedEntries: '1' }), member(1)] })
  assert.deepEqual(problems(findCorruption(corrupt)), [
    'broker-a n0 (10.0.0.1): 1 entry of the log cannot be read',
  ])
})

test('what name servers do not know, or know no longer', () => {
  const told = (...addresses: [number, string][]): Broker[] => [
    { cluster: 'C', name: 'broker-a', addresses: new Map(addresses) },
  ]
  const moved = { ...dead(member(1)), address: '10.9.9.9:10911' }
  const cluster = facts({
    nodes: [member(0), member(1), moved],
    nameServers: [
      { address: 'a:9876', brokers: told([0, '10.0.0.1:10911'], [2, '10.0.0.2:10911']) },
      { address: 'b:9876', brokers: told([0, '10.0.0.1:10911'], [2, '10.9.9.9:10911']) },
      { address: 'c:9876', brokers: undefined },
    ],
  })
  assert.deepEqual(problems(findSilentNameServers(cluster)), [
    'the name server c:9876 does not respond',
  ])
  assert.deepEqual(problems(findUnregisteredBrokers(cluster)), [
    'broker-a at 10.0.0.2:10911 is not registered at b:9876: clients that query there cannot find it',
  ])
  assert.deepEqual(problems(findOldAddresses(cluster)), [
    'b:9876 still routes clients of broker-a to 10.9.9.9:10911, which does not respond; the current address is 10.0.0.2:10911',
  ])
})

test('groups without consumers, by the age of the oldest message, and dead letters', () => {
  const MINUTE_MS = 60_000
  const group = {
    broker: 'broker-a',
    group: 'readers',
    waiting: 7,
    waitingLater: 7,
    members: answered(0),
  }
  const groups = [
    { ...group, oldestMs: 180 * MINUTE_MS },
    { ...group, group: 'restarts', waitingLater: 8, oldestMs: MINUTE_MS },
    { ...group, group: 'unknown', waitingLater: 8 },
    { ...group, group: 'unasked', members: silent('noResponse').status, oldestMs: 6 * MINUTE_MS },
    { ...group, group: 'busy', members: answered(2), oldestMs: MINUTE_MS },
    { ...group, group: 'stuck', members: answered(2), oldestMs: 20 * MINUTE_MS },
    { ...group, group: 'CID_RMQ_SYS_TRANS', oldestMs: 180 * MINUTE_MS },
  ]
  assert.deepEqual(problems(findIdleConsumerGroups(facts({ groups }))), [
    'readers has no consumer: a backlog of 7 messages on broker-a, the oldest 3 hours old',
    'unknown has no consumer: a backlog of 8 messages on broker-a, and growing',
  ])
  assert.deepEqual(problems(findLaggingConsumerGroups(facts({ groups }))), [
    'stuck is lagging with 2 consumers: a backlog of 7 messages on broker-a, the oldest 20 min old',
  ])
  const deadLetters = [{ group: 'readers', messages: 1200 }]
  assert.deepEqual(problems(findDeadLetters(facts({ deadLetters }))), [
    'readers has 1,200 dead letters',
  ])
})

test('once members have changed, the brokers say who they are, and files may be outdated', () => {
  const now = `${PEERS};n3-10.0.0.4:40911`
  const log = { dLegerPeers: now, dLegerLearners: 'n3' }
  const updated = member(1, log, { dLegerPeers: now })
  const nodes = [member(0, log), updated, member(2, log), dead(member(3))]
  assert.deepEqual(problems(findMissingReplicas(facts({ nodes }))), [
    'broker-a: n3 (10.0.0.4) is down, one replica of four: one more may fail',
  ])
  assert.deepEqual(problems(findOutdatedPeers(facts({ nodes }))), [
    'broker-a: the membership has changed, and dLegerPeers is outdated in broker.conf of n0, n2',
  ])
  assert.deepEqual(problems(findDifferentSettings(facts({ nodes }))), [])
  assert.deepEqual(findOutdatedPeers(facts({ nodes: [member(0), member(1)] })), [])
})

test('a server that was removed from its group is not missed', () => {
  const log = { dLegerPeers: 'n0-10.0.0.1:40911', dLegerLearners: '' }
  const gone = { ...dead(member(1)), id: -1 }
  const numbers = (nodes: NodeFacts[]) => withoutRemovedReplicas(nodes).map(({ selfId }) => selfId)
  assert.deepEqual(numbers([member(0, log), gone]), ['n0'])
  assert.deepEqual(numbers([member(0), gone]), ['n0', 'n1'])
})

test('consumer groups whose pops are rejected', () => {
  const nodes = [
    member(0, { popLimitedGroups: 'A,B' }),
    member(1, { popLimitedGroups: '' }),
    member(2),
  ]
  assert.deepEqual(problems(findPopLimits(facts({ nodes }))), [
    'A has too many unacknowledged messages at broker-a: its pops are rejected',
    'B has too many unacknowledged messages at broker-a: its pops are rejected',
  ])
})

test('a blocked group is reported with its reason and the command to run', () => {
  const waits = member(1, { raftBlocked: 'waiting for n0 to start' })
  const stuck = member(2, { raftBlocked: 'put the originals back, or run force-new-group' })
  const adviceFor = (...nodes: NodeFacts[]) => findMissingLeaders(facts({ nodes }))[0]?.advice ?? ''
  assert.equal(adviceFor(waits, member(2)), 'n1 (10.0.0.2) reports: waiting for n0 to start')
  assert.match(
    adviceFor(waits, stuck),
    /^n2 .* originals back.*: mqadmin store force-new-group -c /,
  )
})

test('a replica that is not admitted yet counts as behind', () => {
  const nodes = [
    member(0),
    member(1, { raftRecovering: 'true' }),
    member(2, { raftRecovering: 'false' }),
  ]
  const findings = findLaggingReplicas(facts({ nodes }))
  assert.deepEqual(
    findings.map(({ kind }) => kind),
    ['memberBehind'],
  )
  assert.match(findings[0]!.problem, /n1 .* does not vote/)
})

test('a replica that is being added is joining, not down', () => {
  const log = { dLegerPeers: `${PEERS};n3-10.0.0.4:40911`, dLegerLearners: 'n3' }
  const joining = new Map([['n3', { isConnected: true, behindBytes: 3 * 2 ** 30 }]])
  const found = facts({ nodes: [{ ...member(0, log), joining }, member(1, log), member(2, log)] })
  assert.deepEqual(problems([...findMissingReplicas(found), ...findJoiningReplicas(found)]), [
    'broker-a: n3 is joining, with 3,072 MiB left to replicate',
  ])
})

test('a filling disk is reported with what prevents deletion', () => {
  const of = (runtime: Values): string =>
    problems(
      findDiskProblems(facts({ nodes: [member(0, { commitLogDiskRatio: '0.8', ...runtime })] })),
    ).join()
  assert.doesNotMatch(of({ deletionBlockedBy: '' }), /Nothing can be deleted/)
  assert.match(
    of({ deletionBlockedBy: 'timers', waitingTimers: '1200', diskFull: 'true' }),
    /rejected\. Nothing can be deleted: the oldest segment has pending timer messages \(1,200 /,
  )
  for (const deletionBlockedBy of [
    'transactions',
    'history',
    'snapshot',
    'pops',
    'unexpired',
    'lastSegment',
  ]) {
    assert.match(of({ deletionBlockedBy }), /Nothing can be deleted: \w/, deletionBlockedBy)
  }
})

test('consumer groups at another limit', () => {
  const nodes = [member(0, { limitedGroups: 'A:lightQueues' }), member(1, { limitedGroups: '' })]
  assert.deepEqual(problems(findConsumerLimits(facts({ nodes }))), [
    'A has reached a limit at broker-a: its subscriptions to new lite topics are rejected',
  ])
})

test('a witness: whether it runs, the copies of older messages, and its disk', () => {
  const of = (witness, copies: number): string[] => {
    const raftWitnesses = JSON.stringify([
      { id: 'n2', address: 'h:1', behindBytes: 0, votes: true, connected: true, ...witness },
    ])
    const config = { dLegerWitnesses: 'n2' }
    const runtime = { raftWitnesses, raftDataCopies: String(copies), dLegerSelfId: 'n0' }
    const nodes = [member(0, runtime, config), member(1, {}, config)].slice(0, copies)
    return problems(
      [findMissingReplicas, findWitnessProblems, findDegradedReplicas].flatMap((find) =>
        find(facts({ nodes })),
      ),
    )
  }
  assert.deepEqual(of({ disk: { freeBytes: MIB, fullInMs: -1 } }, 2), [])
  assert.match(of({ connected: false }, 2).join(), /n2.* is down.*the next failure stops writes/)
  const [down, copies, disk] = of({ disk: { freeBytes: 600 * MIB, fullInMs: 600_000 } }, 1)
  assert.match(down, /n1.* is down/)
  assert.match(copies, /older messages have one copy, on n0/)
  assert.match(disk, /witness n2 will be full in about 10 min.*600 MiB left/)
  assert.match(of({ disk: { freeBytes: 0, fullInMs: 0 } }, 1).at(-1), /is full: sends are rejected/)
})
