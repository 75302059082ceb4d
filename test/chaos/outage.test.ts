/** What an operator is told when a whole group is down, or has not started yet. */
import { test } from 'node:test'
import { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { runMqadmin } from '../harness/mqadmin.ts'

/** Resolves when `mqadmin doctor` says this; it ends with 1 then. */
function says(cluster, words) {
  const what = `doctor to say ${words}`
  return eventually(
    async () => {
      const { code, stdout } = await runMqadmin(['doctor', '-n', cluster.nameServer])
      return code === 1 && words.test(stdout) ? true : undefined
    },
    { what },
  )
}

async function started(context, options) {
  const cluster = await Cluster.start({ nodes: 3, ...options })
  context.after(() => cluster.stop())
  return cluster
}

test('all members die: the group is missed, also by a name server that was restarted', async (context) => {
  const cluster = await started(context, {})
  await Promise.all(cluster.ids.map((id) => cluster.kill(id, 'SIGKILL')))
  const isDown = /TestGroup is down .*none of n0 \(127\.0\.0\.1\), n1 .*, n2 .* responds/
  await says(cluster, isDown)
  await cluster.restartNameServer()
  await says(cluster, /TestGroup is down.*: none of n0/)
  // One alone follows nobody, so it does not register. It is asked nevertheless.
  const alone = cluster.boot('n0').catch(() => {})
  await says(
    cluster,
    /n1 \(127\.0\.0\.1\) and n2 .* are down, two replicas of three: writes are unavailable/,
  )
  await cluster.kill('n0', 'SIGKILL')
  await alone
})

test('a first start that waits for a member says for whom', async (context) => {
  const cluster = await started(context, { later: ['n0', 'n1', 'n2'] })
  const starts = ['n0', 'n1'].map((id) => cluster.boot(id).catch(() => {}))
  await says(cluster, /TestGroup has not started yet: its topics are not writable until n2 is up/)
  await cluster.restart('n2')
  await Promise.all(starts)
})
