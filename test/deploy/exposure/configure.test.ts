/** What the clusters of `ringledger configure` show to a client without credentials. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { missingTools } from '../../support/external-tools.ts'
import { noNamespaces } from '../namespaces.ts'
import { Hosts } from './hosts.ts'
import { assertClosed, BROKER, GATEWAY, NAME_SERVER } from './survey.ts'
import { NAMED_TOPIC } from './visit.ts'

const [A, B, C] = ['10.0.0.11', '10.0.0.12', '10.0.0.13']
const FRONT = '10.0.0.10'
const skip = noNamespaces() || missingTools('haproxy')

test('with a load balancer, a witness and SQS gateways', { skip }, async (context) => {
  const hosts = new Hosts(context)
  const folder = await hosts.configure(`${A} ${B} ${C} --load-balancer ${FRONT} --witness n2 --sqs`)
  const [own] = await Promise.all([
    hosts.install(hosts.add('replica', A), folder),
    hosts.install(hosts.add('replica', B), folder),
    hosts.install(hosts.add('witness', C), folder),
  ])
  hosts.add('balancer', FRONT).start(`exec haproxy -db -f ${folder}/haproxy.cfg`)
  await hosts.fill(`. ${own}/admin.env`)
  const everyHost = {
    ...{ 9876: NAME_SERVER, 40911: 'replication', 5557: 'http' },
    ...{ 9324: GATEWAY, 'local 5555': 'http' },
  }
  const groupAddress = { 10899: BROKER, 10901: BROKER }
  assertClosed(await hosts.survey(), {
    replica: { ...everyHost, ...groupAddress, 10909: BROKER, 10911: BROKER },
    witness: everyHost,
    balancer: groupAddress,
  })
})

test('with TLS, two broker groups and both kinds of relay', { skip }, async (context) => {
  const hosts = new Hosts(context)
  const folder = await hosts.configure(`${A} ${B} ${C} --tls --groups 2 --relay ${FRONT} --sqs`)
  const application = hosts.add('application', '10.0.0.21')
  const [own] = await Promise.all([
    ...[A, B, C].map((address) => hosts.install(hosts.add('replica', address), folder)),
    hosts.install(hosts.add('relay', FRONT), `${folder}/relay`),
    hosts.install(application, `${folder}/client`),
  ])
  await hosts.fill(`. ${own}/admin.env`)
  // A local relay opens a broker group's ports when a route first names it.
  await application.run(['mqadmin', 'topicRoute', '-n', '127.0.0.1:9876', '-t', NAMED_TOPIC])
  const secure = 'grpc+tls remoting+tls'
  const ofGroup = (port: number) => ({ [port - 2]: secure, [port]: secure })
  assertClosed(
    await hosts.survey(),
    {
      replica: {
        ...{ ...ofGroup(10911), ...ofGroup(10921), ...ofGroup(10901), ...ofGroup(11001) },
        ...{ 9876: 'remoting+tls', 40911: '', 40921: '', 5557: 'http', 5558: 'http' },
        ...{ 9324: 'http+tls', 'local 5555': 'http' },
      },
      relay: { ...ofGroup(10901), ...ofGroup(11001), 'local 5556': 'http' },
      application: {
        ...{ 'local 9876': 'remoting', 'local 5556': 'http' },
        // These follow from the names of the broker groups.
        ...Object.fromEntries(
          [10830, 10832, 10870, 10872].map((port) => [`local ${port}`, BROKER]),
        ),
      },
    },
    { application: ['http GET /metrics'] },
  )
})

test('with a standby site', { skip }, async (context) => {
  const hosts = new Hosts(context)
  const folder = await hosts.configure(`${A} --site east --standby ${B} --standby-site west`)
  const standby = hosts.add('standby', B)
  const [own, ofStandby] = await Promise.all([
    hosts.install(hosts.add('primary', A), `${folder}/east`),
    hosts.install(standby, `${folder}/west`),
  ])
  await hosts.fill(`. ${own}/admin.env`)
  await standby.run([
    'sh',
    '-c',
    `cd ${ofStandby} && . ./admin.env && mqadmin site add --config broker.conf`,
  ])
  const ports = {
    9876: NAME_SERVER,
    10909: BROKER,
    10911: BROKER,
    40911: 'replication',
    5557: 'http',
  }
  assertClosed(await hosts.survey(), { primary: ports, standby: ports })
})

test('the stranger gets in with each protocol where --open lets it', { skip }, async (context) => {
  const hosts = new Hosts(context)
  const own = await hosts.install(
    hosts.add('replica', A),
    await hosts.configure(`${A} --open --sqs`),
  )
  await hosts.fill(`. ${own}/admin.env`)
  const served = (await hosts.survey()).flatMap((finding) => finding.served)
  for (const expected of [
    /^remoting GET_ALL_TOPIC_LIST_FROM_NAMESERVER LEAKS$/,
    /^remoting GET_ALL_TOPIC_CONFIG LEAKS$/,
    /^grpc SendMessage/,
    /^http GET \/metrics LEAKS$/,
    /^http POST \/$/,
    /^replication HELLO/,
  ]) {
    assert.ok(
      served.some((one) => expected.test(one)),
      `nothing matches ${expected}`,
    )
  }
})
