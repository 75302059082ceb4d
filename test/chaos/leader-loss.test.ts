import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RemotingClient } from '@ringledger/network'
import { ResponseCode } from '@ringledger/protocol'
import { useCluster } from '../harness/cluster.ts'
import { endAndAudit } from '../load/audit.ts'
import { Load } from '../load/load.ts'
import { loadBody, newRun, sendRequest, sequenceOf } from '../load/load-message.ts'
import { readTopic } from '../load/read-topic.ts'

/** Acknowledgements that show that the group works. */
const SOME = 200
const RESPONSE_LIMIT_MS = 60_000
const cluster = useCluster({ nodes: 3 })

function startLoad(topic: string): Load {
  return new Load({ nameServer: cluster().nameServer, topic })
}

/** The response codes of sends on one connection, whoever leads. The index is the sequence. */
async function sendSome(
  client: RemotingClient,
  topic: string,
  run: number = newRun(),
): Promise<number[]> {
  const responses = Array.from({ length: SOME }, (_, sequence) => {
    const body = loadBody(run, sequence, 256)
    return client.request(sendRequest(topic, sequence % 4, body), RESPONSE_LIMIT_MS)
  })
  return (await Promise.all(responses)).map(({ code }) => code)
}

test('kill -9 of the leader, and of the next one, loses nothing', async (context) => {
  const load = startLoad('KillLeader')
  for (let round = 0; round < 2; round++) {
    await load.more(SOME)
    const leader = await cluster().leader()
    await cluster().kill(leader, 'SIGKILL')
    await load.more(SOME)
    await cluster().restart(leader)
  }
  await load.more(SOME)
  await endAndAudit(load, context)
})

test('a leader that was stopped acknowledges only what the next one has stored', async (context) => {
  const load = startLoad('StopLeader')
  await load.more(SOME)
  const leader = await cluster().leader()
  const loyal = new RemotingClient()
  await loyal.connect(cluster().addressOf(leader))
  await cluster().kill(leader, 'SIGSTOP')
  await load.more(SOME)
  const run = newRun()
  const responses = sendSome(loyal, 'StopLeader', run)
  // Writes of the next term are acknowledged now. The stopped leader will find its own in its
  // socket.
  await load.more(SOME)
  await cluster().kill(leader, 'SIGCONT')
  const codes = await responses
  await cluster().whole()
  await loyal.close()
  const stored = new Set<number | undefined>()
  const next = cluster().addressOf(await cluster().leader())
  await readTopic(next, 'StopLeader', ({ body }) => {
    const sequence = sequenceOf(run, body)
    if (sequence === undefined || body.equals(loadBody(run, sequence, 256))) stored.add(sequence)
  })
  const lost = codes.flatMap((code, sequence) => {
    return code === ResponseCode.SUCCESS && !stored.has(sequence) ? [sequence] : []
  })
  assert.deepEqual(lost, [])
  await load.more(SOME)
  await endAndAudit(load, context)
})
