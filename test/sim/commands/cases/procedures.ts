/** Commands that move leaders, replicas, sites and traffic. */
import { readFileSync, writeFileSync } from 'node:fs'
import { KNOWN_BROKERS_NAMESPACE, RequestCode, SENDS_PAUSED } from '@ringledger/protocol'
import type { Scenario } from '../../broker/settings.ts'
import { TOPIC } from '../../remedies/applications.ts'
import type { Drill } from '../../remedies/drill.ts'
import { type CommandCase, kvIs, onBrokerGroups, onReplicas, withFile } from '../case.ts'

const NEW_REPLICA = '--brokerName broker-a -i n3 -m 10.0.0.4:40911'
const WITH_SPARE = {
  layout: 'replicas=3',
  scenario: ({ group }: Scenario) => (group === 0 ? { nodes: 4 } : {}),
}
const WITH_SITES = {
  layout: 'replicas=3',
  scenario: ({ members }: Scenario) => ({
    nodes: 2 * members,
    standby: { events: [], hasRetention: false, witnessSites: [] },
  }),
}
const ORDERED = `updateTopic -c C -t ${TOPIC} -o true`

/** `votes` is undefined for a replica that is no member. */
function roles(isRight: (node, votes: boolean | undefined) => boolean, only?: string) {
  return onBrokerGroups(async (_, { address, nodes }, { admin }) => {
    const { members } = await admin.read(address, { code: RequestCode.GET_MEMBERS })
    return nodes.every((node) => isRight(node, members.find(({ id }) => id === node.name)?.votes))
  }, only)
}

function memberIs(id: string, wanted: boolean | undefined) {
  return roles(({ name }, votes) => name !== id || votes === wanted, 'broker-a')
}

function topicIsWritable(isWritable: boolean, brokerName: string) {
  return onBrokerGroups(({ state }) => {
    const { perm, attributes } = state.topics.get(TOPIC) ?? {}
    return isWritable ? perm === 6 && !(SENDS_PAUSED in attributes) : perm === 4
  }, brokerName)
}

/** Makes broker-b a new broker group, without the topic and a user. */
async function emptyOther(drill: Drill): Promise<void> {
  const { admin, broker, consumer, other } = drill
  await consumer.consume()
  await admin.ask(other.address, {
    code: RequestCode.DELETE_TOPIC_IN_BROKER,
    ext: { topic: TOPIC },
  })
  for (const address of drill.cluster.nameServers.addresses) {
    await admin.ask(address, { code: RequestCode.DELETE_TOPIC_IN_NAMESRV, ext: { topic: TOPIC } })
  }
  await drill.mqadmin(`updateTopic -b ${broker.address} -t ${TOPIC} -r 3`)
  await drill.mqadmin(`createUser -b ${broker.address} -u guest -p first-secret`)
}

/** The broker.conf of a host of the second site. */
async function siteFile(drill: Drill) {
  // The broker groups of one host need ports of their own.
  await drill.restart(drill.other.nodes[1], { dLegerPeers: 'n1-10.1.0.2:40921' })
  const paths = drill.cluster.brokers.map(({ nodes, name }, at) => {
    const { configFile } = nodes.at(-1).settings
    const own = `siteName=west\nlistenPort=${10_911 + 10 * at}\nstorePathRootDir=${drill.directory}/${name}\n`
    writeFileSync(`${configFile}.site`, readFileSync(configFile) + own)
    return `${configFile}.site`
  })
  return withFile(`brokerConfigPaths=${paths.join(':')}\n`)(drill)
}

async function addSite(drill: Drill): Promise<void> {
  await drill.mqadmin(`site add --config ${(await siteFile(drill)).file}`)
}

const SPREAD = [
  onBrokerGroups(({ state }) => state.access.users.has('guest'), 'broker-b'),
  topicIsWritable(true, 'broker-b'),
]

const PROCEDURES: readonly CommandCase[] = [
  { line: 'spread -b broker-b', prepare: emptyOther, effects: SPREAD },
  {
    line: 'spread -b broker-b --ordered',
    async prepare(drill) {
      await emptyOther(drill)
      await drill.mqadmin(ORDERED.replace('-c C', `-b ${drill.broker.address}`))
    },
    needsConsumer: true,
    effects: [...SPREAD, kvIs('ORDER_TOPIC_CONFIG', TOPIC, 'broker-a:2;broker-b:2')],
  },
  { line: 'drain -b broker-a', needsConsumer: true, effects: [topicIsWritable(false, 'broker-a')] },
  {
    line: 'drain -b broker-b --ordered',
    given: [ORDERED],
    needsConsumer: true,
    effects: [topicIsWritable(false, 'broker-b'), kvIs('ORDER_TOPIC_CONFIG', TOPIC, 'broker-a:2')],
  },
  {
    line: 'drain -b broker-a --stop',
    layout: 'replicas=3',
    needsConsumer: true,
    effects: [
      onReplicas(({ process }) => !process, 'broker-a'),
      kvIs(KNOWN_BROKERS_NAMESPACE, 'broker-a', ''),
    ],
    alreadyDone: /has no broker group broker-a/,
  },
  {
    line: 'electMaster --brokerName broker-a -b 2',
    async prepare(drill) {
      if (drill.leader.name === 'n1') await drill.mqadmin('electMaster --brokerName broker-a -b 1')
    },
    effects: [onBrokerGroups((_, { leader }) => leader.name === 'n1', 'broker-a')],
  },
  { line: `addMember ${NEW_REPLICA}`, ...WITH_SPARE, effects: [memberIs('n3', true)] },
  {
    line: 'removeMember --brokerName broker-a -i n1',
    layout: 'replicas=3',
    effects: [memberIs('n1', undefined)],
    alreadyDone: /n1 is not a replica/,
  },
  {
    line: `replaceMember -o n1 ${NEW_REPLICA}`,
    ...WITH_SPARE,
    effects: [memberIs('n3', true), memberIs('n1', undefined)],
  },
  {
    line: 'site add --config <file>',
    ...WITH_SITES,
    prepare: siteFile,
    effects: [roles((_, votes) => votes !== undefined)],
  },
  {
    line: 'site switchover --to west',
    ...WITH_SITES,
    prepare: addSite,
    effects: [
      roles(({ site }, votes) => site === 0 || votes),
      roles(({ site }, votes) => site === 1 || !votes),
    ],
  },
  {
    line: 'site promote --to west --yes',
    ...WITH_SITES,
    async prepare(drill) {
      await addSite(drill)
      await drill.pass(1_000)
      for (const node of drill.cluster.brokers.flatMap(({ nodes }) => nodes))
        if (node.site === 0) drill.kill(node)
      await drill.pass(3_000)
    },
    effects: [onBrokerGroups((_, { leader }) => leader?.site === 1)],
  },
]

export const CASES: readonly CommandCase[] = PROCEDURES.map((one) => ({
  ...one,
  isProcedure: true,
}))
