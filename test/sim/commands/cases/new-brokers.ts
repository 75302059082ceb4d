/** Commands that bring a broker group into service: in a running process, or from Apache's brokers. */
import { appendFileSync, copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { BrokerGroups } from '../../../../packages/cli/src/commands/broker-groups.ts'
import { loadBrokerConfig } from '../../../../packages/config/src/broker-config.ts'
import type { SimNode } from '../../broker/node.ts'
import { pick } from '../../broker/settings.ts'
import type { Drill } from '../../remedies/drill.ts'
import { type CommandCase, onBrokerGroups } from '../case.ts'
import { Migration } from '../migration.ts'

/**
 * Lets the shipped supervisor handle the requests to `host`'s process. The replica that it starts
 * is `added`, which the simulation runs on a host of its own.
 */
async function supervise({ cluster }: Drill, host: SimNode, added: SimNode): Promise<void> {
  const say = (_: object, line: string) => cluster.say(host.name, line)
  const log = { child: () => log, debug: say, info: say, warn: say, error: say }
  const never = new Promise(() => {})
  const startBroker = async ({ brokerName }, _log, _onWork, _onWaits, changeGroups) => {
    if (brokerName === host.settings.brokerName) host.onAddition = changeGroups
    else await cluster.loop.call(cluster.loop.director, () => added.start())
    return { whenFailed: never, whenServing: never, status: () => ({}), preferLeader() {} }
  }
  const groups = new BrokerGroups({ log, startBroker, onFirst() {} })
  await groups.start([loadBrokerConfig(host.settings.configFile)])
}

/** Of the trial that runs now. */
let migration: Migration

export const CASES: readonly CommandCase[] = [
  {
    line: 'addBroker -c <address> -b <file>',
    async prepare(drill) {
      const [added] = drill.other.nodes
      const file = join(drill.directory, 'broker-b.conf')
      copyFileSync(added.settings.configFile, file)
      const own = `listenPort=10921\ndLegerPeers=n0-${added.host.address}:40921`
      appendFileSync(file, `${own}\nstorePathRootDir=${drill.directory}/broker-b\n`)
      await drill.consumer.consume()
      // Its consumer offsets are written by then.
      await drill.pass(1_000)
      drill.kill(added)
      await supervise(drill, drill.leader, added)
      return { address: drill.broker.address, file }
    },
    // The response does not wait for an election.
    effects: [
      (drill) =>
        drill.pass(2_000).then(() => onBrokerGroups((_, { leader }) => leader, 'broker-b')(drill)),
    ],
    alreadyDone: /already runs in this process/,
  },
  {
    line: 'migrate -s <replicas> --wait 2',
    async prepare(drill) {
      migration = new Migration(drill)
      await migration.start()
      return { replicas: migration.replicas.map(({ address }) => address).join() }
    },
    effects: [() => [{ names: ['broker-old'], isDone: migration.attempt?.seal !== undefined }]],
    isProcedure: true,
    // Its polls have the code of its changes, and take it through all phases.
    requestCounts: [16, 80],
    serves: () => migration.serves(),
    faults: {
      'a stopped replica': () =>
        migration.strike(0, (replica) => {
          replica.kill()
          return () => replica.start()
        }),
      'a slow replica': ({ cluster }) =>
        migration.strike(0.2, (replica) => {
          replica.syncMs = pick(cluster.random, [300, 2_000, 6_000])
          return () => (replica.syncMs = 0)
        }),
      'a full disk': () =>
        migration.strike(0.5, (replica) => {
          replica.isFull = true
          return () => (replica.isFull = false)
        }),
    },
  },
]
