import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BROKER_NAME, CLUSTER_NAME, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { mqadminAt } from '../harness/mqadmin.ts'

const cluster = useCluster({ nodes: 3, witnesses: ['n2'], together: ['Second'] })

test('one process is the witness of two broker groups, which both survive a server', async () => {
  const mqadmin = (...words) => mqadminAt(cluster(), words)
  const hasBoth = async () =>
    (await mqadmin('clusterList')).match(/n2 .* voting .* 2$/gm)?.length === 2 || undefined
  await eventually(hasBoth, { what: 'the witness in both broker groups' })
  await mqadmin('updateTopic', '-c', CLUSTER_NAME, '-t', 'Shared')
  await cluster().kill('n0', 'SIGKILL')
  for (const name of [BROKER_NAME, 'Second']) {
    const send = () => mqadmin('sendMessage', '-t', 'Shared', '-b', name, '-i', '0', '-p', name)
    assert.match(await eventually(send, { what: `a send to ${name}` }), /SEND_OK/)
  }
})
