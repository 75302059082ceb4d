import assert from 'node:assert/strict'
import { test } from 'node:test'
import { useCluster } from '../harness/cluster.ts'
import { audit } from '../load/audit.ts'
import { NOTHING_WRONG } from '../load/checker.ts'
import { Load } from '../load/load.ts'
import { Strangers } from '../load/strangers.ts'

const COUNT = 200
const cluster = useCluster({ nodes: 1 })

test('clients continue beside 200 that never finish TLS, and 200 that send garbage', async (t) => {
  const { nameServer } = cluster()
  const leader = await cluster().leader()
  const load = new Load({ nameServer, topic: 'Unaffected', patient: true })
  await load.more(50)
  const strangers = await Strangers.come({ address: cluster().addressOf(leader), count: COUNT })
  t.after(() => strangers.leave())
  await load.more(100)
  await strangers.allClosed('garbage')
  await load.more(100)
  await strangers.allClosed('unfinished')
  const record = await load.end()
  assert.deepEqual([...record.failures], [])
  assert.deepEqual(await audit(nameServer, record), NOTHING_WRONG)
  await cluster().kill(leader, 'SIGTERM')
  const lines = cluster().logOf(leader).split('\n')
  assert.ok(lines.some((line) => line.includes('its TLS handshake was not finished within')))
  assert.ok(
    lines.some((line) => /suppressed \d+ |repeated \d+ times/.test(line)),
    'they are counted',
  )
  assert.ok(lines.length < COUNT, `${lines.length} lines for ${2 * COUNT} connections`)
})
