/**
 * What deploy/docker/compose.yaml shows to a client without credentials. No engine runs: each
 * service is a network namespace, and HAProxy publishes their ports on the machine's address.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { parse } from 'yaml'
import { missingTools } from '../../support/external-tools.ts'
import { ROOT } from '../../support/run-command.ts'
import { noNamespaces } from '../namespaces.ts'
import { Hosts } from './hosts.ts'
import { assertClosed, BROKER, NAME_SERVER } from './survey.ts'

const DOCKER = join(ROOT, 'deploy/docker')
const HOST_IP = '10.0.0.2'
/** Every variable that the file requires is a secret, except for the address. */
const SECRET = 'a-long-secret-for-this-test'

function interpolated(text: string): string {
  return text
    .replace(/\$\{HOST_IP[^}]*\}/g, HOST_IP)
    .replace(/\$\{\w+:\?[^}]*\}/g, SECRET)
    .replace(/\$\{\w+:\+[^}]*\}/g, '')
    .replace(/\$\{\w+:-([^}]*)\}/g, '$1')
}

test('Compose', { skip: noNamespaces() || missingTools('haproxy') }, async (context) => {
  const text = interpolated(readFileSync(join(DOCKER, 'compose.yaml'), 'utf8'))
  const { services, configs } = parse(text, { merge: true })
  const hosts = new Hosts(context)
  const write = (name: string, content: string): string => {
    writeFileSync(join(hosts.directory, name), content)
    return join(hosts.directory, name)
  }
  const names = Object.keys(services)
  const addressOf = (name: string): string => `10.0.0.${11 + names.indexOf(name)}`

  const machine = hosts.join('machine', HOST_IP)
  const records = names.map((name) => `${name}=${addressOf(name)}`).join(' ')
  machine.start(`exec node ${ROOT}/test/deploy/dns-server.ts ${HOST_IP} ${records}`)
  const published = names.flatMap((name) =>
    services[name].ports.map((pair: string) => {
      const [outer, inner] = pair.split(':')
      return `listen p${outer}\n bind :${outer}\n server s ${addressOf(name)}:${inner}\n`
    }),
  )
  machine.start(
    `exec haproxy -db -f ${write('ports.cfg', `global\n maxconn 500\n${published.join('')}`)}`,
  )

  const resolver = write('resolv.conf', `nameserver ${HOST_IP}\n`)
  const starts: Promise<void>[] = []
  for (const name of names) {
    const { command = `haproxy -db -f ${DOCKER}/haproxy.cfg`, ...service } = services[name]
    mkdirSync(join(hosts.directory, name, 'data'), { recursive: true })
    let line = [command].flat().join(' ').replaceAll('\n', ' ')
    line = line.replaceAll('=/data', `=${hosts.directory}/${name}/data`)
    for (const config of service.configs ?? []) {
      line = line.replace(` /${config}`, ` ${write(`${name}/${config}`, configs[config].content)}`)
    }
    const variables = (service.environment ?? []).join(' ')
    const server = hosts
      .add(name, addressOf(name))
      .start(`mount --bind ${resolver} /etc/resolv.conf; exec env ${variables} ${line}`)
    if (service.command !== undefined) starts.push(server.reached('listening'))
  }
  await Promise.all(starts)
  await hosts.fill(
    `export NAMESRV_ADDR=${HOST_IP}:9876 ROCKETMQ_ACCESS_KEY=admin ROCKETMQ_SECRET_KEY=${SECRET}`,
  )
  const replica = (port: number) => ({
    ...{ [port - 2]: BROKER, [port]: BROKER, 10899: BROKER, 10901: BROKER },
    ...{ 40911: 'replication', 5557: 'http' },
  })
  assertClosed(await hosts.survey(), {
    namesrv: { 9876: NAME_SERVER },
    group: { 10901: BROKER },
    ...{ 'broker-0': replica(10911), 'broker-1': replica(10921), 'broker-2': replica(10931) },
  })
})
