/**
 * What the Helm chart, with all its parts, shows to a client without credentials. The test cluster
 * enforces no NetworkPolicy, so the stranger reaches every port of every pod.
 */
import { test } from 'node:test'
import { shellWord } from '@ringledger/base'
import { stringify } from 'yaml'
import {
  assertClosed,
  BROKER,
  FILL,
  GATEWAY,
  NAME_SERVER,
  type Run,
  survey,
} from '../deploy/exposure/survey.ts'
import { ROOT } from '../support/run-command.ts'
import type { Resource } from './api.ts'
import { Cluster, noCluster } from './cluster.ts'
import { Release } from './release.ts'
import { imageOf } from './run-scenarios.ts'

test('the Helm chart', { skip: noCluster() }, async (context) => {
  const cluster = new Cluster()
  context.after(() => cluster.end(false))
  await cluster.start(imageOf(ROOT))
  const release = new Release(cluster)
  release.set({
    brokerGroups: { 'broker-a': { witness: true } },
    nameServer: { replicas: 1 },
    relay: { enabled: true, replicas: 1 },
    sqs: { enabled: true, replicas: 1 },
  })
  cluster.write('values.yaml', stringify(release.values))
  await cluster.sh('helm install ringledger deploy/helm -f values.yaml --wait')
  for (const command of FILL)
    await cluster.until(command, () => release.admin(`mqadmin ${command}`))

  const inside =
    (namespace: string): Run =>
    (words) =>
      cluster.sh(`nsenter --net=/run/netns/${namespace} ${words.map(shellWord).join(' ')}`)
  const { items } = await cluster.get('pods --field-selector status.phase=Running')
  const machines = items.map(({ metadata: { name, uid }, status }: Resource) => ({
    role: /^ringledger-([a-z]+)/.exec(name)?.[1] ?? 'broker',
    address: status.podIP,
    run: inside(`${name}.${uid.slice(0, 8)}`),
  }))
  const groupAddress = { 10899: BROKER, 10901: BROKER }
  const witness = { 40911: 'replication', 5557: 'http' }
  const ports = {
    broker: { ...witness, ...groupAddress, 10909: BROKER, 10911: BROKER },
    witness,
    namesrv: { 9876: NAME_SERVER },
    relay: { ...groupAddress, 5556: 'http' },
    sqs: { 9324: GATEWAY, 5555: 'http' },
    console: { 9877: 'http' },
  }
  // Its page, and what that needs to offer the sign-in.
  const page = ['/', '/api/about', '/api/sign-in'].map((path) => `http GET ${path}`)
  assertClosed(await survey(machines, inside('client')), ports, { console: page })
})
