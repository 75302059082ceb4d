/** The chart on Kubernetes' API server and controllers. The node is cordoned, so no pod runs. */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { lacksRelease, releasedCheckout } from '../harness/released.ts'
import { Cluster, noCluster } from './cluster.ts'

const EVERYTHING = {
  brokerGroups: {
    'broker-a': { externalHost: 'a.example' },
    b: { externalHost: '192.0.2.12' },
    w: { externalHost: 'w.example', witness: true },
  },
  users: { shop: { permissions: [{ resources: ['Topic:orders'], actions: ['Pub'] }] } },
  tls: { existingSecret: 'tls', peerSecret: 'peers' },
  external: { enabled: true, sourceRanges: ['192.0.2.0/24'] },
  backup: { claim: 'backups', schedule: '0 0 29 2 *' },
  broker: { requireSpread: true, spreadLeaders: true },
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

  test('a witness gets two data replicas, but an installed broker group keeps its three', async () => {
    const replicasAfter = async (name, options = '') => {
      const witness = '--set brokerGroups.broker-a.witness=true'
      await cluster.sh(`helm upgrade -i ${name} deploy/helm --no-hooks ${witness} ${options}`)
      return (await cluster.get(`statefulset ${name}`)).spec.replicas
    }
    assert.deepEqual([await replicasAfter('fresh'), await replicasAfter('fresh')], [2, 2])
    await replicasAfter('four', '--set brokerGroups.broker-a.replicas=3')
    assert.equal(await replicasAfter('four'), 3)
  })

  test('the preferred leaders of three broker groups get different nodes', async () => {
    // No agent runs the pods of these nodes, and the taint keeps the other releases away.
    const items = [0, 1, 2, 3, 4].map((at) => ({
      apiVersion: 'v1',
      kind: 'Node',
      metadata: { name: `spare${at}`, labels: { 'kubernetes.io/hostname': `spare${at}` } },
      spec: { taints: [{ key: 'spare', effect: 'NoSchedule' }] },
      status: { capacity: { cpu: '640', memory: '2560Gi', pods: '110' } },
    }))
    const broker = { spreadLeaders: true, tolerations: [{ key: 'spare', operator: 'Exists' }] }
    cluster.write('nodes.json', JSON.stringify({ apiVersion: 'v1', kind: 'List', items }))
    cluster.write('spread.yaml', JSON.stringify({ broker, brokerGroups: { b: {}, c: {} } }))
    await cluster.sh('kubectl create -f nodes.json')
    await cluster.sh('helm install spread deploy/helm -f spread.yaml --no-hooks')
    const pods = await cluster.until('nine scheduled pods', async () => {
      const all = (await cluster.get('pods -l ringledger/brokers=spread')).items
      return all.filter(({ spec }) => spec.nodeName).length === 9 ? all : undefined
    })
    for (const label of ['app', 'apps.kubernetes.io/pod-index']) {
      const places = pods.map(({ metadata, spec }) => `${metadata.labels[label]} ${spec.nodeName}`)
      assert.equal(new Set(places).size, 9, places.join())
    }
    const { data } = await cluster.get('secret spread')
    for (const file of ['broker.conf', 'b.conf', 'c.conf']) {
      assert.match(atob(data[file]), /^preferredLeaderId=n0$/m)
    }
  })

  describe('an upgrade of the last release while pods are down', { skip: lacksRelease() }, () => {
    const upgrade = (options: string) => cluster.sh(`helm upgrade up deploy/helm ${options}`)
    const hours = (count: number) => `--set broker.settings.fileReservedTime=${count}`
    const generation = async () => (await cluster.get('statefulset up')).metadata.generation

    /** Stands in for the kubelet. */
    async function report(pods: Record<string, boolean>): Promise<void> {
      const commands = Object.entries(pods).map(([name, isReady]) => {
        const conditions = [{ type: 'Ready', status: isReady ? 'True' : 'False' }]
        const patch = JSON.stringify({ status: { phase: 'Running', conditions } })
        return `kubectl patch pod ${name} --subresource=status -p '${patch}'`
      })
      await cluster.until('the pods', () => cluster.sh(commands.join('\n')))
    }

    before(() => cluster.sh(`helm install up ${releasedCheckout()}/deploy/helm`))

    test('is rejected if it would stop the majority or the last name server', async () => {
      await report({ 'up-0': false, 'up-1': true, 'up-2': true })
      const before = await generation()
      await assert.rejects(upgrade(hours(1)), /restart up-1 .* majority. Not ready: up-0\./)
      await report({ 'up-0': true, 'up-1': false })
      await assert.rejects(upgrade(hours(1)), /restart up-2 .* majority. Not ready: up-1\./)
      await report({ 'up-1': true, 'up-namesrv-0': false, 'up-namesrv-1': true })
      const nameServers = '--set nameServer.podAnnotations.update=yes'
      await assert.rejects(upgrade(nameServers), /restart up-namesrv-1 and leave no name server/)
      assert.equal(await generation(), before)
    })

    test('proceeds if the pod that is down restarts first, or if no pod restarts', async () => {
      await report({ 'up-2': false, 'up-namesrv-0': true })
      const before = await generation()
      await upgrade(hours(1))
      assert.ok((await generation()) > before)
      await report({ 'up-0': false })
      await upgrade(`${hours(1)} --set console.enabled=false`)
    })

    test('proceeds once if the outage is confirmed, and for maintenance', async () => {
      await assert.rejects(upgrade(hours(2)), /--set confirmOutage=4/)
      await upgrade(`${hours(2)} --set confirmOutage=4`)
      await assert.rejects(upgrade(`${hours(3)} --reuse-values`), /--set confirmOutage=5/)
      await upgrade(`${hours(3)} --set maintenance=up-1`)
    })

    test('proceeds with one of five replicas down, but not with two', async () => {
      const five = 'helm upgrade -i five deploy/helm --set brokerGroups.broker-a.replicas=5'
      await cluster.sh(five)
      await report({ 'five-2': true, 'five-3': true, 'five-4': true })
      await assert.rejects(cluster.sh(`${five} ${hours(1)}`), /Not ready: five-0, five-1\./)
      await report({ 'five-1': true })
      await cluster.sh(`${five} ${hours(1)}`)
    })
  })
})
