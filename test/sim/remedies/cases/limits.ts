/** Capacity limits that are nearly reached. The cases lower them, so that little fills them. */
import assert from 'node:assert/strict'
import { LIMITS, randomBetween, seededRandom } from '@ringledger/base'
import { RequestCode } from '@ringledger/protocol'
import { awaitNoProblem } from '../../broker/environment.ts'
import { drawLimits, EXPIRY_LIMITS } from '../../broker/limits.ts'
import type { SimNode } from '../../broker/node.ts'
import { APPLICATION } from '../../broker/settings.ts'
import { consumerHeartbeat } from '../../clients/push-consumer.ts'
import { Client } from '../../clients/script-client.ts'
import { CLUSTER } from '../../model/script.ts'
import { TOPIC } from '../applications.ts'
import type { Case, Drill } from '../drill.ts'

const UNUSED = ['A', 'B', 'C', 'D', 'E', 'F', 'G', 'H'].map((letter) => `Unused${letter}`)

function stateOf(node: SimNode) {
  return node.process?.broker?.agent.context.store.state ?? assert.fail(`${node.name} is down`)
}

/** For a limit that servers read from the table at each use. */
async function withCapacity(
  limit: { capacity: number },
  capacity: number,
  run: () => Promise<void>,
) {
  const shipped = limit.capacity
  limit.capacity = capacity
  await run().finally(() => Object.assign(limit, { capacity: shipped }))
}

/** A broadcasting consumer starts and stops on every broker group. */
async function visit({ cluster }: Drill, client: Client, groupName: string): Promise<void> {
  const subscriber = { group: groupName, topics: [TOPIC], broadcasts: true }
  for (const { address } of cluster.brokers) {
    await client.ask(address, consumerHeartbeat('pod', subscriber))
    const ext = { clientID: 'pod', consumerGroup: groupName }
    await client.ask(address, { code: RequestCode.UNREGISTER_CLIENT, ext })
  }
}

/** Pods, an operator and failovers in random order. Returns the operator's consumer groups. */
async function runPods(drill: Drill, client: Client): Promise<Set<string>> {
  const random = seededRandom(drill.broker.scenario.seed)
  const updated = new Set<string>()
  for (let step = 0; step < 30; step++) {
    const group = `pod${randomBetween(random, 0, 12)}`
    const choice = random()
    if (choice < 0.6) await visit(drill, client, group)
    else if (choice < 0.75) await drill.pass(randomBetween(random, 0, 8_000))
    else if (choice < 0.9) {
      await drill.mqadmin(`updateSubGroup -c ${CLUSTER} -g ${group}`)
      updated.add(group)
    } else {
      await drill.restart(drill.leader)
      await drill.mqadmin('doctor --wait 60')
      await drill.consumer.connect()
    }
  }
  return updated
}

export const CASES: readonly Case[] = [
  {
    kind: 'limit',
    name: 'unused topics are deleted',
    async run(drill) {
      for (const topic of UNUSED) await drill.mqadmin(`updateTopic -c ${CLUSTER} -t ${topic}`)
      const state = stateOf(drill.leader)
      state.limits.topics = state.topics.size + 1
      const advice = await drill.advice(/broker-a .* near its limit on topics/)
      for (const topic of UNUSED) await drill.follow(advice, 'deleteTopic', { topic })
    },
  },
  {
    kind: 'limit',
    name: 'the offsets of unused consumer groups are deleted',
    async run(drill) {
      for (const group of UNUSED)
        await drill.mqadmin(`cloneGroupOffset -s Billing -d ${group} -t ${TOPIC}`)
      const state = stateOf(drill.leader)
      state.limits.offsets = state.offsetCount
      const advice = await drill.advice(/has reached its limit on consumer offsets/)
      for (const group of UNUSED) await drill.follow(advice, 'deleteSubGroup', { group })
    },
  },
  {
    kind: 'limit',
    name: "the consumer groups of dead pods expire, and an operator's are deleted",
    scenario: ({ limits }) => ({ limits: { ...limits, ...drawLimits(() => 0, EXPIRY_LIMITS) } }),
    async run(drill) {
      await drill.mqadmin(`updateSubGroup -c ${CLUSTER} -g pod`)
      const updated = await runPods(drill, new Client(drill.cluster, 'pod', APPLICATION))
      const kept = ['pod', ...updated]
      // It "is deleted, with its retry topic", and "stays if an operator has updated it".
      const expected = kept
        .flatMap((group) => [group, `%RETRY%${group}`])
        .sort()
        .join()
      await awaitNoProblem(drill.cluster.loop, () => {
        for (const node of drill.cluster.brokers.flatMap(({ nodes }) => nodes)) {
          const { groups, topics } = stateOf(node)
          const names = [...groups.keys(), ...topics.keys()].filter((name) => name.includes('pod'))
          if (names.sort().join() !== expected) return `${node.name} has ${names}, not ${expected}`
        }
        return undefined
      })
      const state = stateOf(drill.leader)
      state.limits.groups = state.groups.size
      const advice = await drill.advice(/limit on consumer groups/)
      for (const group of kept) await drill.follow(advice, 'deleteSubGroup', { group })
      // `doctor` rightly reports the leaders that `runPods` has killed, for 10 minutes.
      await drill.consumer.consume()
      await drill.pass(600_000)
    },
  },
  {
    kind: 'limit',
    name: 'the limit on light queues is raised',
    settings: { enableLmq: true, enableMultiDispatch: true, maxLmqConsumeQueueNum: 2 },
    async run(drill) {
      const into = (names: string) => ({ properties: { INNER_MULTI_DISPATCH: names } })
      await drill.producer.send(drill.broker, 1, into('%LMQ%a,%LMQ%b'))
      await drill.follow(await drill.advice(/light queues/), 'updateBrokerConfig', { number: '10' })
      await drill.producer.send(drill.broker, 1, into('%LMQ%c'))
    },
  },
  {
    kind: 'limit',
    name: 'an unused user is deleted',
    async run(drill) {
      await drill.mqadmin(`createUser -c ${CLUSTER} -u unused -p unused-password`)
      await withCapacity(LIMITS.users, stateOf(drill.leader).access.users.size, async () => {
        await drill.follow(await drill.advice(/on users/), 'deleteUser', { user: 'unused' })
        await drill.awaitHealth()
      })
    },
  },
  {
    kind: 'limit',
    name: "an entry of a name server's KV configuration is deleted",
    async run(drill) {
      await drill.mqadmin(`updateKvConfig -s old -k list -v ${'x'.repeat(8_000)}`)
      await withCapacity(LIMITS.nameServerKvCharacters, 10_000, async () => {
        const advice = await drill.advice(/the name server .* KV configuration/)
        await drill.follow(advice, 'deleteKvConfig', { namespace: 'old', key: 'list' })
        await drill.awaitHealth()
      })
    },
  },
]
