/** The failures of docs/operate/witness.md, under Java and gRPC applications. A long run. */
import { type TestContext, test } from 'node:test'
import { Cluster } from '../harness/cluster.ts'
import { Applications } from './applications.ts'

async function open(context: TestContext, nodes: 3 | 5): Promise<[Cluster, Applications]> {
  const cluster = await Cluster.start({ nodes, witnesses: [`n${nodes - 1}`] })
  const applications = new Applications(cluster)
  context.after(() => applications.stop().then(() => cluster.stop()))
  const endpoints = cluster.ids.slice(0, -1).map((id) => cluster.addressOf(id))
  await applications.start(cluster.addressOf(await cluster.leader()), endpoints.join(';'))
  return [cluster, applications]
}

test('each replica is lost in turn, and then the follower and the leader', async (context) => {
  const [cluster, applications] = await open(context, 3)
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

test("of five voters, the leader's site is lost, and then the other", async (context) => {
  const [cluster, applications] = await open(context, 5)
  const sites = [
    ['n0', 'n1'],
    ['n2', 'n3'],
  ]
  if (sites[1].includes(await cluster.leader())) sites.reverse()
  for (const site of sites) {
    for (const id of site) await cluster.kill(id, 'SIGKILL')
    await applications.verify()
    await Promise.all(site.map((id) => cluster.boot(id)))
    await applications.admin('doctor', '--wait', '600')
  }
})
