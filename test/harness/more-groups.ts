import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freeBasePort } from '../support/ports.ts'
import { CLUSTER_NAME, type Cluster } from './cluster.ts'
import { eventually } from './eventually.ts'
import { mqadminAt } from './mqadmin.ts'
import { brokerIds } from './name-server.ts'

/** Starts one replica in the process of `n0`, unless it runs, and resolves with its address. */
export async function addBrokerGroup(cluster: Cluster, name: string): Promise<string> {
  const { directory, nameServer } = cluster
  const leader = async () => (await brokerIds(nameServer, name)).get(0)
  const known = await leader()
  if (known !== undefined) return known
  const port = await freeBasePort([-2, 0, 1])
  const path = join(directory, `${name}.conf`)
  const lines = [
    `brokerClusterName=${CLUSTER_NAME}`,
    `brokerName=${name}`,
    'brokerIP1=127.0.0.1',
    'bindAddress=127.0.0.1',
    `listenPort=${port}`,
    `namesrvAddr=${nameServer}`,
    `dLegerPeers=n0-127.0.0.1:${port + 1}`,
    'dLegerSelfId=n0',
    `storePathRootDir=${join(directory, name)}`,
    'mappedFileSizeCommitLog=67108864',
  ]
  writeFileSync(path, `${lines.join('\n')}\n`)
  await mqadminAt(cluster, ['addBroker', '-c', cluster.addressOf('n0'), '-b', path])
  return await eventually(leader, { what: `the registration of ${name}` })
}
