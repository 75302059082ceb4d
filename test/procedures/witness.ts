/** The failures of docs/operate/witness.md, under Java and gRPC applications. A long run. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { CLIENT, Deployment, GROUP_HOST, SITES } from '../deploy/deployment.ts'
import { noNamespaces } from '../deploy/namespaces.ts'
import { Cluster } from '../harness/cluster.ts'
import { missingTools } from '../support/external-tools.ts'
import { Applications, TOPIC } from './applications.ts'

test('each replica is lost in turn, and then the follower and the leader', async (context) => {
  const cluster = await Cluster.start({ nodes: 3, witnesses: ['n2'] })
  const applications = new Applications(cluster)
  context.after(() => applications.stop().then(() => cluster.stop()))
  const endpoints = ['n0', 'n1'].map((id) => cluster.addressOf(id))
  await applications.start(cluster.addressOf(await cluster.leader()), endpoints.join(';'))
  const roles = async () => ((await cluster.leader()) === 'n0' ? ['n0', 'n1'] : ['n1', 'n0'])
  for (const id of ['n2', ...(await roles()).toReversed()]) {
    await cluster.kill(id, 'SIGKILL')
    await applications.verify()
    await cluster.restart(id)
    await applications.admin('doctor', '--wait', '600')
  }
  const [leader, follower] = await roles()
  await cluster.kill(follower, 'SIGKILL')
  await applications.verify()
  await cluster.kill(leader, 'SIGKILL')
  await cluster.restart(follower)
  await applications.verify()
})

type HostChange = (deployment: Deployment, name: string) => void

/** Neither closes a connection, and a frozen host even accepts new ones. */
const SITE_FAULTS: Readonly<Record<string, { begin: HostChange; end: HostChange }>> = {
  disconnected: {
    begin: ({ network }, name) => network.cut(name),
    end: ({ network }, name) => network.heal(name),
  },
  frozen: {
    begin: (deployment, name) => deployment.freeze(name),
    end: (deployment, name) => deployment.thaw(name),
  },
}

for (const [state, { begin, end }] of Object.entries(SITE_FAULTS)) {
  test(`each of three sites is ${state} in turn, the leader's first`, {
    skip: noNamespaces() || missingTools('haproxy'),
  }, async (context) => {
    let applications: Applications | undefined
    context.after(() => applications?.stop())
    const deployment = await Deployment.start(context, 'haproxy', { hasSites: true })
    const { network, servers, directory } = deployment
    mkdirSync(join(directory, 'logs'))
    applications = new Applications({
      nameServer: servers.map(({ address }) => `${address}:9876`).join(';'),
      directory,
      clusterName: 'DefaultCluster',
      namespace: network.on(CLIENT.name),
    })
    await deployment.createTopic(TOPIC)
    await applications.startOnTopic(`${GROUP_HOST}:10901`)
    const { name: leader } = await deployment.settled()
    const leadersFirst = (site: readonly string[]): number => (site.includes(leader) ? 0 : 1)
    for (const site of SITES.toSorted((one, other) => leadersFirst(one) - leadersFirst(other))) {
      for (const name of site) begin(deployment, name)
      await applications.verify()
      for (const name of site) end(deployment, name)
      await applications.admin('doctor', '--wait', '600')
    }
    await applications.verify()
  })
}
