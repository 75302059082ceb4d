import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { endAndAudit } from '../load/audit.ts'
import { Load } from '../load/load.ts'

/** Acknowledgements that fill several segments. */
const SOME = 600
const cluster = useCluster({
  nodes: 3,
  joining: 2,
  witnesses: ['n2', 'n4'],
  settings: { mappedFileSizeCommitLog: String(128 * 1024), maxMessageSize: '4096' },
})

const segmentsOf = (id) => readdirSync(join(cluster().storeOf(id), `witness-${id}`, 'data'))

async function replace(old, id, ...flags) {
  const booted = cluster().boot(id)
  const place = ['-o', old, '-i', id, '-m', cluster().peerAddressOf(id)]
  await mqadminAt(cluster(), ['replaceMember', ...place, ...flags])
  await booted
  await cluster().kill(old, 'SIGTERM')
}

function untilListed(pattern) {
  const isListed = async () =>
    pattern.test(await mqadminAt(cluster(), ['clusterList'])) || undefined
  return eventually(isListed, { what: `${pattern} in clusterList` })
}

test('a witness passes on what the follower lacks, and changes places with a data replica', async (context) => {
  const load = new Load({ nameServer: cluster().nameServer, topic: 'Witnessed' })
  await load.more(SOME)
  await untilListed(/n2 .* voting +\d+\.\d+\.\d+.* not growing +2$/m)
  const leader = await cluster().leader()
  const follower = leader === 'n0' ? 'n1' : 'n0'
  await cluster().kill(follower, 'SIGKILL')
  await load.more(SOME)
  await untilListed(/n2 .* voting .* 1$/m)
  await cluster().kill(leader, 'SIGKILL')
  await cluster().boot(follower)
  await cluster().leads(follower)
  assert.match(cluster().logOf('n2'), /passing on the log to a data replica/)
  await cluster().boot(leader)
  await load.more(SOME)
  await eventually(async () => segmentsOf('n2').length <= 3 || undefined, { what: 'a short log' })
  await assert.rejects(mqadminAt(cluster(), ['removeMember', '-i', leader]), /no second copy/)

  await replace('n2', 'n3')
  await load.more(SOME)
  await replace('n3', 'n4', '--witness')
  assert.ok(Number(segmentsOf('n4')[0]) > 0)
  await cluster().kill(await cluster().leader(), 'SIGKILL')
  await load.more(SOME)
  await endAndAudit(load, context)
})
