import assert from 'node:assert/strict'
import { test } from 'node:test'
import { STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { endAndAudit } from '../load/audit.ts'
import { Load } from '../load/load.ts'
import { NO_FRAMES, REJECTED_REQUESTS, UNKNOWN_CODE } from './frames.ts'
import { exchange } from './raw.ts'

const cluster = useCluster({ nodes: 3, settings: STEADY_LEADER })

/** The lines in the log of `name` that name this client. */
function linesAbout(name: string, from: string): string[] {
  const lines = cluster().logOf(name).split('\n')
  return lines.filter((line) => line.includes(`${from}:`) || line.includes(`${from} `))
}

async function assertClosedWithOneLine(name: string, address: string): Promise<void> {
  const clients: [string, string][] = []
  for (const { name: what, bytes } of NO_FRAMES) {
    const { from, response } = await exchange(address, bytes)
    assert.equal(response, undefined, `${what} was answered`)
    clients.push([what, from])
  }
  for (const [what, from] of clients) {
    await eventually(async () => (linesAbout(name, from).length > 0 ? true : undefined), {
      what: `a line about ${what}`,
    })
    assert.equal(linesAbout(name, from).length, 1, what)
  }
}

test('bytes that are no frame close the connection and give one line in the log', async () => {
  const leader = await cluster().leader()
  await assertClosedWithOneLine(leader, cluster().addressOf(leader))
  await assertClosedWithOneLine('namesrv', cluster().nameServer)
})

test("a request that cannot be served gets RocketMQ's response code", async () => {
  const leader = cluster().addressOf(await cluster().leader())
  for (const { name, bytes, code } of REJECTED_REQUESTS) {
    const { response } = await exchange(leader, bytes)
    assert.equal(response?.code, code, `${name}: ${response?.remark}`)
    assert.notEqual(response?.remark, '', name)
  }
  const { response } = await exchange(cluster().nameServer, UNKNOWN_CODE.bytes)
  assert.equal(response?.code, UNKNOWN_CODE.code)
})

test('other clients are not affected', async (context) => {
  const { nameServer } = cluster()
  const leader = await cluster().leader()
  const load = new Load({ nameServer, topic: 'Unaffected', patient: true })
  const inputs = [...NO_FRAMES, ...REJECTED_REQUESTS]
  await load.more(100)
  for (const { bytes } of inputs) await exchange(cluster().addressOf(leader), bytes)
  for (const { bytes } of inputs) await exchange(nameServer, bytes)
  await load.more(100)
  const record = await endAndAudit(load, context)
  assert.deepEqual([...record.failures], [])
  assert.equal(await cluster().leader(), leader)
})
