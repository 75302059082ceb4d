/** The replicas' secret through a rolling upgrade, a wrong file, and a change of the key amid crashes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { runMqadmin, signedBy } from '../harness/mqadmin.ts'
import { reconfigure } from '../harness/reconfigure.ts'
import { lacksRelease, releasedCheckout } from '../harness/released.ts'
import { auditNode } from '../load/audit.ts'
import { NOTHING_WRONG } from '../load/checker.ts'
import { Load } from '../load/load.ts'
import { ROOT } from '../support/run-command.ts'

const SEED = Number(process.env.SEED ?? Math.floor(Math.random() * 1e9))
const random = seededRandom(SEED)
const SOME = 50
const ADMIN = { accessKey: 'admin', secretKey: 'secret' }
const OLD = JSON.stringify({ accessKey: 'node', secretKey: 'old' })
const NEW = JSON.stringify({ accessKey: 'node2', secretKey: 'new' })
const SETTINGS = {
  authenticationEnabled: 'true',
  initAuthenticationUser: JSON.stringify({ username: 'admin', password: ADMIN.secretKey }),
  innerClientAuthenticationCredentials: OLD,
}

const until = (what: string, holds: () => unknown) =>
  eventually(async () => (await holds()) || undefined, { what })

function keys(own: string, alternate?: string) {
  return { innerClientAuthenticationCredentials: own, innerClientAlternateCredentials: alternate }
}

function toolsOf(cluster: Cluster) {
  const doctor = (...options: string[]) =>
    runMqadmin(['doctor', '-n', cluster.nameServer, ...options], signedBy(ADMIN))
  const logs = (id: string, line: RegExp) =>
    until(`${line} on ${id}`, () => line.test(cluster.logOf(id)))
  return { doctor, logs }
}

async function changeKey(cluster: Cluster, restart): Promise<void> {
  for (const step of [keys(OLD, NEW), keys(NEW, OLD), keys(NEW)]) {
    // As in the last step of enabling authentication, the first restart gives it its users.
    reconfigure(cluster, 'namesrv', { ...SETTINGS, ...step })
    await cluster.restartNameServer()
    for (const left = [...cluster.ids]; left.length > 0;) {
      const [id = ''] = left.splice(randomBetween(random, 0, left.length), 1)
      await restart(id, step)
      // A failover while the replicas' files differ.
      if (left.length > 0 && random() < 0.4) await restart(await cluster.leader())
    }
  }
}

test('an upgrade turns the proof on permanently, and the key changes without downtime', {
  skip: lacksRelease(),
}, async (context) => {
  context.diagnostic(`SEED=${SEED}`)
  const upgraded = new Set<string>()
  const checkout = (id: string): string => (upgraded.has(id) ? ROOT : releasedCheckout())
  const cluster = await Cluster.start({ nodes: 3, witnesses: ['n2'], checkout, settings: SETTINGS })
  context.after(async () => {
    if (!context.passed) process.stderr.write(cluster.logs())
    await cluster.stop()
  })
  const load = new Load({
    nameServer: cluster.nameServer,
    topic: 'Proven',
    credentials: ADMIN,
    paceMs: 20,
  })
  const { doctor, logs } = toolsOf(cluster)
  const restart = async (id: string, settings = {}): Promise<void> => {
    await cluster.kill(id, random() < 0.5 ? 'SIGTERM' : 'SIGKILL')
    // The other two are a majority only if they accept each other.
    await load.more(SOME)
    reconfigure(cluster, id, settings)
    await cluster.restart(id)
    const { code, stdout } = await doctor('--wait', '60')
    assert.equal(code, 0, stdout)
  }

  await load.more(SOME)
  for (const id of cluster.ids) {
    upgraded.add(id)
    await restart(id)
    if (id === 'n0')
      assert.match((await doctor()).stderr, /whoever reaches the replication port of n0 /)
  }
  for (const id of cluster.ids) await logs(id, /all replicas have proven their secret/)
  assert.doesNotMatch((await doctor()).stderr, /replication port/)

  // n0 restarts while n1 is down, and must remember that n1 is not old.
  await cluster.kill('n1', 'SIGKILL')
  await cluster.kill('n0', 'SIGKILL')
  await cluster.restart('n0')
  upgraded.delete('n1')
  const rejected = cluster.boot('n1').catch(() => {})
  for (const id of cluster.ids) await logs(id, /n1 does not prove the replicas' secret: upgrade it/)
  await until('the finding', async () =>
    /the proof of their secret fails: n0 with n1/.test((await doctor()).stdout),
  )
  await cluster.kill('n1', 'SIGKILL')
  await rejected

  upgraded.add('n1')
  reconfigure(cluster, 'n1', keys(NEW))
  const wrong = cluster.boot('n1').catch(() => {})
  for (const id of cluster.ids) await logs(id, /has another secret: set the same/)
  assert.equal((await doctor()).code, 1)
  await cluster.kill('n1', 'SIGKILL')
  await wrong
  reconfigure(cluster, 'n1', keys(OLD))
  await cluster.restart('n1')
  assert.equal((await doctor('--wait', '60')).code, 0)

  await changeKey(cluster, restart)
  await load.more(SOME)
  const record = await load.end()
  const leader = cluster.addressOf(await cluster.leader())
  assert.deepEqual(await auditNode(leader, record, { credentials: ADMIN }), NOTHING_WRONG)
})
