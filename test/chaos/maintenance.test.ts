import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RemotingClient } from '@ringledger/network'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { runMqadmin } from '../harness/mqadmin.ts'
import { auditNode, endAndAudit } from '../load/audit.ts'
import { NOTHING_WRONG } from '../load/checker.ts'
import { flood, Load } from '../load/load.ts'
import { catchesUp } from '../load/read-topic.ts'

const SOME = 200
/** The smallest possible: what a follower misses here is no longer in memory. */
const ARENA_BYTES = 16 * 1024 * 1024
const cluster = useCluster({
  nodes: 3,
  settings: { ...STEADY_LEADER, logArenaSizeBytes: String(ARENA_BYTES) },
})

function startLoad(topic: string): Load {
  return new Load({ nameServer: cluster().nameServer, topic, patient: true })
}

async function aFollower(): Promise<string> {
  const leader = await cluster().leader()
  return cluster().ids.find((id) => id !== leader) ?? assert.fail('no follower')
}

test('every node is restarted in turn while messages are written', async (context) => {
  const load = startLoad('Rolling')
  await load.more(SOME)
  const leader = await cluster().leader()
  const others = cluster().ids.filter((id) => id !== leader)
  for (const id of [...others, leader]) {
    await cluster().kill(id, 'SIGTERM')
    await load.more(SOME)
    await cluster().restart(id)
    await load.more(SOME)
  }
  const reasons = [...load.record.failures.keys()]
  assert.deepEqual(
    reasons.filter((reason) => reason.startsWith('code 2 ')),
    [],
    'a planned change must not be answered as overload: client 4.9 would give up',
  )
  await endAndAudit(load, context)
})

/** Kinds and sentences of what `mqadmin doctor` finds, by kind. */
async function doctor(): Promise<Map<string, string>> {
  const argv = ['doctor', '-n', cluster().nameServer, '--json']
  const { code, stdout, stderr } = await runMqadmin(argv)
  const findings = JSON.parse(stdout) as { kind: string; problem: string }[]
  assert.equal(code, findings.length === 0 ? 0 : 1, stderr)
  return new Map(findings.map(({ kind, problem }) => [kind, problem]))
}

test('mqadmin doctor reports that a member is down, until it is back', async () => {
  const follower = await aFollower()
  await cluster().whole()
  const before = await doctor()
  // The disk of this machine may be full, whatever the cluster does.
  before.delete('diskUse')
  assert.deepEqual([...before], [])
  await cluster().kill(follower, 'SIGKILL')
  const sentence = `${follower} (127.0.0.1) is down, one replica of three: the next failure stops writes`
  const problem = (await doctor()).get('memberDown') ?? ''
  assert.ok(problem.endsWith(sentence), problem)
  await cluster().restart(follower)
  await cluster().whole()
  assert.equal((await doctor()).get('memberDown'), undefined)
})

test('a leader that stops responds to its long polls first', async () => {
  const topic = 'Held'
  await cluster().createTopic(topic)
  const leader = await cluster().leader()
  const client = new RemotingClient({})
  await client.connect(cluster().addressOf(leader))
  const ext = { consumerGroup: 'holds', topic, queueId: '0', queueOffset: '0', maxMsgNums: '32' }
  const wait = { sysFlag: '6', commitOffset: '0', suspendTimeoutMillis: '60000', subVersion: '0' }
  const code = RequestCode.PULL_MESSAGE
  const pulls = ['0', '1', '2'].map((queueId) =>
    client.request({ code, ext: { ...ext, ...wait, queueId, subscription: '*' } }, 60_000),
  )
  // Its response follows those of the pulls, on the same connection.
  await client.request({ code: RequestCode.GET_BROKER_RUNTIME_INFO }, 10_000)
  await cluster().kill(leader, 'SIGTERM')
  const responses = await Promise.all(pulls)
  const again = ResponseCode.PULL_RETRY_IMMEDIATELY
  assert.deepEqual(
    responses.map((response) => response.code),
    [again, again, again],
  )
  client.close()
  await cluster().restart(leader)
})

test('a follower that was down gets what it missed from files', async (context) => {
  const load = startLoad('CatchUp')
  await load.more(SOME)
  const { nameServer } = cluster()
  const id = await aFollower()
  await cluster().kill(id, 'SIGKILL')
  const bodyBytes = 4096
  const messages = (2 * ARENA_BYTES) / bodyBytes
  const missed = await flood({ nameServer, topic: 'Missed', messages, bodyBytes })
  await cluster().restart(id)
  await load.more(SOME)
  const record = await load.end()
  context.diagnostic(record.summary())

  const leader = cluster().addressOf(await cluster().leader())
  const follower = cluster().addressOf(id)
  for (const sent of [missed, record]) {
    await catchesUp(cluster(), id, sent.topic)
    assert.deepEqual(await auditNode(follower, sent), NOTHING_WRONG)
    assert.deepEqual(await auditNode(leader, sent), NOTHING_WRONG)
  }
})

test('writes continue while the name server is replaced', async (context) => {
  const load = startLoad('NameServer')
  await load.more(SOME)
  const before = load.record.failures.size
  await cluster().replaceNameServer()
  await load.more(SOME)
  assert.equal(load.record.failures.size, before)
  const leader = await cluster().leader()
  await cluster().kill(leader, 'SIGKILL')
  await load.more(SOME)
  await cluster().restart(leader)
  await endAndAudit(load, context)
})
