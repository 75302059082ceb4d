/** The procedures of docs/operate/security.md for secret keys, and a claim without a proof. */
import assert from 'node:assert/strict'
import {
  type Credentials,
  RequestCode,
  ResponseCode,
  SUPERSEDED_NAMESPACE,
} from '@ringledger/protocol'
import { loadNameServerConfig } from '../../../../packages/config/src/name-server-config.ts'
import { awaitNoProblem } from '../../broker/environment.ts'
import { ADMIN, APPLICATION } from '../../broker/settings.ts'
import { Client } from '../../clients/script-client.ts'
import type { Broker } from '../../model/cluster.ts'
import { CLUSTER } from '../../model/script.ts'
import type { Case, Drill } from '../drill.ts'

const NODE = { accessKey: 'node', secretKey: 'first-secret' }
const NEW_NODE = { accessKey: 'node2', secretKey: 'second-secret' }

function keysOf(admin: Credentials, inner: Credentials, alternate?: Credentials) {
  return {
    authenticationEnabled: 'true',
    initAuthenticationUser: JSON.stringify({
      username: admin.accessKey,
      password: admin.secretKey,
    }),
    innerClientAuthenticationCredentials: JSON.stringify(inner),
    innerClientAlternateCredentials: alternate ? JSON.stringify(alternate) : '',
  }
}
type Keys = ReturnType<typeof keysOf>

/** Every replica is in the routes, and serves a client whose permission depends on its address. */
async function checkService(drill: Drill): Promise<void> {
  await drill.mqadmin('doctor --wait 60')
  for (const { host, settings } of drill.broker.nodes) {
    const address = `${host.address}:${settings.listenPort}`
    await drill.producer.send({ loop: drill.broker.loop, address } as Broker, 1)
    for (const nameServer of drill.cluster.nameServers.addresses) {
      const { body } = await drill.admin.ask(nameServer, {
        code: RequestCode.GET_BROKER_CLUSTER_INFO,
      })
      assert.ok(body.includes(address), `${nameServer} lacks ${address}`)
    }
  }
}

async function restartNameServers(drill: Drill, keys: Keys): Promise<void> {
  const { nameServers } = drill.cluster
  for (const address of nameServers.addresses) {
    nameServers.configureAt(address, loadNameServerConfig(undefined, keys).options.users)
    await drill.pass(1_000)
    await checkService(drill)
  }
}

async function restartBrokers(drill: Drill, keys: Keys): Promise<void> {
  for (const node of [...drill.broker.nodes, ...drill.other.nodes]) {
    // As in the manual. After so many kills, `doctor` would rightly report crashes.
    const { process } = node
    node.stopInOrder(Number.POSITIVE_INFINITY)
    await awaitNoProblem(drill.cluster.loop, () =>
      node.process === process ? 'it stays' : undefined,
    )
    await drill.restart(node, { ...keys, authorizationEnabled: true })
    await checkService(drill)
  }
}

/** Steps 1 and 2 of the manual. */
async function signAs(drill: Drill, old: Credentials, next: Credentials): Promise<void> {
  for (const keys of [keysOf(ADMIN, old, next), keysOf(ADMIN, next, old)]) {
    await restartNameServers(drill, keys)
    await restartBrokers(drill, keys)
  }
}

/** The number of name servers and leaders that accept the key. */
async function accepting(drill: Drill, credentials: Credentials): Promise<number> {
  const client = new Client(drill.cluster, 'keyHolder', credentials)
  const { nameServers, brokers } = drill.cluster
  const responses = await Promise.all([
    ...nameServers.addresses.map((at) => client.ask(at, { code: RequestCode.GET_NAMESRV_CONFIG })),
    ...brokers.map(({ address }) => client.ask(address, { code: RequestCode.AUTH_LIST_USER })),
  ])
  await client.close()
  return responses.filter(({ code }) => code === ResponseCode.SUCCESS).length
}

async function changeApplicationKey(drill: Drill): Promise<void> {
  const next = { accessKey: 'second', secretKey: 'second-secret' }
  await drill.mqadmin(`createUser -c ${CLUSTER} -u second -p ${next.secretKey}`)
  await drill.mqadmin(`createAcl -c ${CLUSTER} -s User:second -r Topic:*,Group:* -a All -d Allow`)
  for (const { client } of [drill.producer, drill.consumer]) {
    await checkService(drill)
    await client.close()
    Object.assign(client, { credentials: next })
  }
  await drill.mqadmin(`deleteUser -c ${CLUSTER} -u ${APPLICATION.accessKey}`)
  await drill.consumer.consume()
}

export const CASES: readonly Case[] = [
  {
    kind: 'nameServerKey',
    name: 'the keys of an application and of the administrator are changed',
    settings: { followersTakeSends: true },
    async run(drill) {
      await changeApplicationKey(drill)
      const old = { accessKey: 'operator', secretKey: 'leaked' }
      const next = { ...old, secretKey: 'changed' }
      await drill.mqadmin(`createUser -c ${CLUSTER} -u operator -p leaked -t Super`)
      await restartNameServers(drill, keysOf(old, ADMIN))
      await drill.awaitHealth()
      drill.cluster.operator = old
      await drill.mqadmin(`updateUser -c ${CLUSTER} -u operator -p changed`)
      drill.cluster.operator = ADMIN
      await drill.advice(/key of the user operator/)
      drill.cluster.operator = next
      const advice = await drill.advice(/key of your user/)
      advice.says(/^update or remove that user in namesrv\.conf, and restart/)
      await restartNameServers(drill, keysOf(next, ADMIN))
      assert.deepEqual([await accepting(drill, old), await accepting(drill, next)], [0, 4])
    },
  },
  {
    kind: 'nameServerKey',
    name: "the brokers' key is changed",
    settings: { followersTakeSends: true },
    async run(drill) {
      const entry = `-r Topic:* -a All -d Allow -i ${drill.cluster.loop.director.host.address}`
      await drill.mqadmin(`updateAcl -c ${CLUSTER} -s User:${APPLICATION.accessKey} ${entry}`)
      // The simulated brokers begin with the administrator's key.
      await signAs(drill, ADMIN, NODE)
      await signAs(drill, NODE, NEW_NODE)
      await restartBrokers(drill, keysOf(ADMIN, NEW_NODE))
      await drill.mqadmin(`deleteUser -c ${CLUSTER} -u node`)
      await drill.advice(/key of the user node that/)
      await restartNameServers(drill, keysOf(ADMIN, NEW_NODE))
      assert.deepEqual([await accepting(drill, NODE), await accepting(drill, NEW_NODE)], [0, 4])
    },
  },
  {
    kind: 'superseded',
    name: 'a claim without a proof is deleted',
    async run(drill) {
      const { groupId } = drill.leader.process.broker.agent.context.role.standing
      const claims = JSON.stringify([{ groupId, endPosition: 0, lastTerm: 0, proof: '' }])
      await drill.mqadmin([
        'updateKvConfig',
        '-s',
        SUPERSEDED_NAMESPACE,
        '-k',
        groupId,
        '-v',
        claims,
      ])
      const advice = await drill.advice(/^broker-a .* has not fenced n0, n1, n2/)
      const { findings } = await drill.cluster.doctor()
      assert.deepEqual(
        findings.map(({ kind }) => kind),
        ['superseded'],
      )
      await drill.follow(advice, 'deleteKvConfig')
    },
  },
]
