/** The step `drainDisks`: a full disk rejects only new messages, and its remedy loses none. */
import { awaitNoProblem } from '../broker/environment.ts'
import { UsedRatio } from '../broker/nemesis.ts'
import type { SimNode } from '../broker/node.ts'
import { ensure } from '../failure.ts'
import type { Cluster } from './cluster.ts'
import { CLUSTER } from './script.ts'
import { CLEAN_INTERVAL_MS } from './setup.ts'

export async function whileDisksAreFull(
  cluster: Cluster,
  deletes: boolean,
  consume: () => Promise<void>,
) {
  const nodes = cluster.brokers.flatMap((broker) => broker.nodes).filter(({ process }) => process)
  const leaders = nodes.filter(({ isServing }) => isServing)
  const followers = nodes.filter(({ isServing }) => !isServing)
  // In this order no leader makes way for a follower.
  for (const some of [followers, leaders]) await setUsage(cluster, some, UsedRatio.FULL)
  if (deletes) await deleteConsumed(cluster)
  const { say } = cluster
  // Every response to a client passes here.
  cluster.say = (who, text) => {
    say.call(cluster, who, text)
    ensure(
      !/not available now, the disk is full|DISK_FULL/.test(text),
      `${who} is rejected: ${text}`,
    )
  }
  await consume()
  cluster.say = say
  if (deletes) await deleteConsumed(cluster)
  for (const some of [leaders, followers]) await setUsage(cluster, some, 0)
}

async function setUsage({ loop }: Cluster, nodes: readonly SimNode[], ratio: number) {
  for (const { disk } of nodes) disk.shownUsedRatio = ratio
  await awaitNoProblem(loop, () => {
    const late = nodes.find(
      ({ process }) => process?.broker?.agent.context.diskFull() !== ratio > 0,
    )
    return late && `${late.name} does not notice the usage of its disk`
  })
}

async function deleteConsumed(cluster: Cluster): Promise<void> {
  const line = `deleteConsumedCommitLog --ignoreTopics Filler --yes -c ${CLUSTER}`
  const { exitCode, output } = await cluster.onEveryReplica(line.split(' '))
  ensure(exitCode === 0, `${line} fails: ${output}`)
  await cluster.loop.pass(3 * CLEAN_INTERVAL_MS)
}
