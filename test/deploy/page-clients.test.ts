/**
 * docs/operate/three-servers.md with addresses and with DNS names, and then the program of each
 * client guide, as the page's user and with TLS. The operator's machine is the load balancer, which
 * gRPC clients need, and the host of the applications.
 */
import { after, before, describe, it } from 'node:test'
import { shellWord } from '@ringledger/base'
import { adminCommandsOf, assertAllReceived } from '../examples/client-examples.ts'
import { type SecuredExample, securedExamples } from '../examples/secured-examples.ts'
import { missingTools } from '../support/external-tools.ts'
import { Operator } from './operator.ts'
import { commandsOf } from './page.ts'
import { noSystemd } from './systemd-server.ts'

/** Only ends a program that waits for a message which never comes, so that its output is shown. */
const PROGRAM_SECONDS = 180

const skip = noSystemd() || missingTools('haproxy', 'java', 'mvn', 'go')
// Before the machines boot: they see the files that this one has by then.
const examples = skip ? [] : securedExamples(commandsOf('tls.md', 'Clients')[0].trim().split(' '))

async function runExample(operator: Operator, example: SecuredExample): Promise<void> {
  const { desk, servers } = operator
  const commands = adminCommandsOf(example.guide).join('\n')
  const resources = [
    ...Array.from(commands.matchAll(/ -t (\S+)/g), ([, topic]) => `Topic:${topic}`),
    ...example.consumerGroups.map((group) => `Group:${group}`),
  ]
  await operator.administer(
    servers[0],
    `${commands.replaceAll('bin/', '').replaceAll('RaftCluster', 'DefaultCluster')}
    mqadmin createAcl -c DefaultCluster -s User:shop -r ${resources} -a Pub,Sub -d Allow`,
  )
  const nameServers = servers.map((server) => `${operator.hostOf(server)}:9876`).join(';')
  const { command, args, env } = example.program
  const variables = Object.entries({
    PATH: process.env.PATH,
    NAMESRV_ADDR: example.needsRelay ? '127.0.0.1:9876' : nameServers,
    ROCKETMQ_ENDPOINTS: `${operator.hostOf(desk)}:10901`,
    ...env,
  }).map((pair) => pair.join('='))
  // Within the package, where a module finds ringledger/messaging.
  const directory = `/root/package/${example.name}`
  desk.copyIn(example.sources, directory)
  const line = ['env', ...variables, command, ...args].map(shellWord).join(' ')
  const script = `cd ${directory} && rm -f package.json && timeout ${PROGRAM_SECONDS} ${line}`
  const output = await operator.type(desk, script)
  assertAllReceived(output.split('\n'), output)
}

for (const hosts of ['DNS names', 'addresses']) {
  describe(`three servers with ${hosts}`, { skip, concurrency: 3 }, () => {
    const operator = new Operator()

    before(async () => {
      await operator.boot()
      if (hosts === 'DNS names') await operator.useNames()
      const { desk } = operator
      const [haproxy] = commandsOf('load-balancer.md', 'HAProxy')
      await operator.followPage(
        (commands) =>
          commands
            .replace('--tls', `$& --load-balancer ${operator.hostOf(desk)}`)
            // One of the programs expects an empty topic of that name.
            .replaceAll('orders', 'greetings'),
        () => operator.type(desk, `cd cluster\n${haproxy.replace(/^apt-get .*/, '')}`),
      )
      await operator.type(desk, 'package/bin/ringledger install cluster/client')
    })

    after(() => operator.remove())

    for (const example of examples) {
      // Its guide says that it cannot use TLS to an IP address.
      if (example.name === 'nodejs-grpc' && hosts === 'addresses') continue
      it(`serves the program of the ${example.name} guide`, () => runExample(operator, example))
    }
  })
}
