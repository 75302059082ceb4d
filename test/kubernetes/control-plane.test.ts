/** The chart on Kubernetes' API server and controllers. The node is cordoned, so no pod runs. */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { Cluster, noCluster } from './cluster.ts'

const EVERYTHING = {
  brokerGroups: { 'broker-a': { externalHost: 'a.example' }, b: { externalHost: '192.0.2.12' } },
  users: { shop: { permissions: [{ resources: ['Topic:orders'], actions: ['Pub'] }] } },
  tls: { existingSecret: 'tls', peerSecret: 'peers' },
  external: { enabled: true, sourceRanges: ['192.0.2.0/24'] },
  backup: { claim: 'backups', schedule: '0 0 29 2 *' },
  broker: { requireSpread: true },
}

describe('the chart on a control plane', { skip: noCluster() }, () => {
  let cluster: Cluster
  before(async () => {
    cluster = new Cluster()
    await cluster.start({})
    await cluster.sh('kubectl cordon node')
    cluster.write('values.yaml', JSON.stringify(EVERYTHING))
  })
  after(() => cluster.end(false))

  test('every object is valid, and every pod meets the restricted profile', async () => {
    await cluster.sh('kubectl label namespace mq pod-security.kubernetes.io/warn=restricted')
    const apply = 'kubectl apply --dry-run=server --warnings-as-errors -f -'
    for (const maintenance of ['', 'dry-b-2']) {
      const render = `helm template dry deploy/helm -f values.yaml --set maintenance=${maintenance}`
      assert.match(await cluster.sh(`${render} | ${apply}`), /cronjob.batch\/dry-b-backup created/)
    }
  })

  test('passwords survive an upgrade and an uninstall, and replicas change only if confirmed', async () => {
    const helm = 'helm upgrade --install mq deploy/helm -f values.yaml --no-hooks'
    const secrets = async () => {
      const { items } = await cluster.get('secret mq mq-credentials mq-user-shop')
      return items.map(({ data }) => data)
    }
    await cluster.sh(helm)
    const first = await secrets()
    assert.ok(atob(first[0]['b.conf']).includes(atob(first[1].node)))
    await cluster.sh(`${helm} --set maintenance=mq-b-0`)
    assert.deepEqual(await secrets(), first)
    await cluster.sh(`helm uninstall mq --no-hooks; ${helm}`)
    assert.deepEqual(await secrets(), first)
    const five = `${helm} --set brokerGroups.b.replicas=5`
    await assert.rejects(cluster.sh(five), /b has 3 replicas.*confirmReplicas=5/)
    await cluster.sh(`${five} --set confirmReplicas=5`)
    assert.equal((await cluster.get('statefulset mq-b')).spec.replicas, 5)
  })

  test('an upgrade keeps the rule for a full disk that the release was installed with', async () => {
    const helm = 'helm upgrade --install disk deploy/helm --no-hooks'
    const rejectsAfter = async (command) => {
      await cluster.sh(command)
      const { data } = await cluster.get('secret disk')
      return atob(data['broker.conf']).includes('cleanFileForciblyEnable=false')
    }
    assert.equal(await rejectsAfter(`${helm}; ${helm}`), true)
    const asOlderChart = 'kubectl annotate secret disk ringledger/full-disk-'
    assert.equal(await rejectsAfter(`${asOlderChart}; ${helm}; ${helm}`), false)
  })
})
