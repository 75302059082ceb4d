/**
 * docs/operate/three-servers.md with addresses and with DNS names, and then the program of each
 * client guide, also those for SQS, as the page's user and with TLS. The operator's machine is
 * the load balancer, which gRPC clients need, and the host of the applications.
 */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { shellWord } from '@ringledger/base'
import { adminCommandsOf, assertAllReceived } from '../examples/client-examples.ts'
import { CA_PATH, type SecuredExample, securedExamples } from '../examples/secured-examples.ts'
import { eventually } from '../harness/eventually.ts'
import { javaAdmin } from '../harness/tools.ts'
import { guidePrograms, python } from '../sqs/programs.ts'
import { missingTools } from '../support/external-tools.ts'
import { Operator } from './operator.ts'
import { commandsOf } from './page.ts'
import { noSystemd } from './systemd-server.ts'

/** Only ends a program that waits for a message which never comes, so that its output is shown. */
const PROGRAM_SECONDS = 180

const JAVA_TLS = commandsOf('tls.md', 'Clients')[0].trim().split(' ')
const PROMETHEUS = '127.0.0.1:9099'

const skip =
  noSystemd() || missingTools('haproxy', 'java', 'mvn', 'go', 'curl', 'python3', 'php', 'promtool')
// Before the machines boot: they see the files that this one has by then.
const examples = skip ? [] : securedExamples(JAVA_TLS)
const apacheAdmin = skip ? [] : javaAdmin('/tmp', '5.5.1').args

const boto3 = skip ? {} : python('').env

function nameServersOf(operator: Operator): string {
  return operator.servers.map((server) => `${operator.hostOf(server)}:9876`).join(';')
}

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
  const { command, args, env } = example.program
  const variables = Object.entries({
    PATH: process.env.PATH,
    NAMESRV_ADDR: example.needsRelay ? '127.0.0.1:9876' : nameServersOf(operator),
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

/** Each program of the guide passes a message on, through the gateway of another host. */
async function runSqsGuide(operator: Operator): Promise<void> {
  const { desk, servers } = operator
  const permissions = '-r Topic:jobs,Group:jobs -a Pub,Sub,Create -d Allow'
  await operator.administer(
    servers[0],
    `mqadmin createAcl -c DefaultCluster -s User:shop ${permissions}`,
  )
  const variables = { ...boto3, PATH: process.env.PATH, AWS_EC2_METADATA_DISABLED: 'true' }
  const exported = Object.entries(variables).map((pair) => shellWord(pair.join('=')))
  const prelude = `export ${exported.join(' ')} AWS_CA_BUNDLE=${CA_PATH}
    mkdir -p vendor && echo "<?php require 'AsyncAws/Sqs/autoload.php';" >vendor/autoload.php`
  const curl = `curl -fsS --cacert ${CA_PATH} --aws-sigv4 aws:amz:any:sqs -u 'shop:a secret'`
  let output = ''
  for (const [at, { language, code }] of guidePrograms().entries()) {
    const secured = code
      .replaceAll('http://127.0.0.1', `https://${operator.hostOf(servers[at])}`)
      .replaceAll('its secret', 'a secret')
      .replaceAll('curl', curl)
    const run = { sh: 'sh -e', python: 'python3 -B -S', php: `php -d curl.cainfo=${CA_PATH}` }[
      language
    ]
    output = await operator.type(
      desk,
      `${prelude}\nprintf %s ${shellWord(secured)} >sqs\n${run} sqs`,
    )
  }
  assert.equal(output, 'hello from Python\n')
}

/** The name servers do not know this user, so they ask the brokers. */
async function runApacheAdmin(operator: Operator): Promise<void> {
  const { desk, servers } = operator
  await operator.administer(
    servers[0],
    `mqadmin createUser -c DefaultCluster -u viewer -p its-secret
    mqadmin createAcl -c DefaultCluster -s User:viewer -r 'Cluster:*,Topic:*,Group:*' \\
      -a Get,List -d Allow`,
  )
  const java = ['java', ...JAVA_TLS, ...apacheAdmin].map(shellWord).join(' ')
  const run = (secret: string, ...commands: string[]) =>
    operator.type(
      desk,
      `mkdir -p apache/conf &&
      printf 'accessKey: viewer\\nsecretKey: ${secret}\\n' >apache/conf/tools.yml
      printf '1 admin %s -n ${nameServersOf(operator)}\\n' ${commands.map(shellWord).join(' ')} |
      PATH=${shellWord(process.env.PATH)} ROCKETMQ_HOME=$PWD/apache ${java}`,
    )
  const commands = ['topicList', 'topicList -c', 'clusterList', 'topicStatus -t greetings']
  const output = await run('its-secret', ...commands)
  const [topics, ofCluster, brokers, queues] = output.split('\n').filter((line) => line[0] === '{')
  for (const list of [topics, ofCluster]) assert.match(list, /greetings/)
  assert.match(brokers, /DefaultCluster +broker-a +0 .* V\d/)
  assert.match(queues, /broker-a +0 /)
  assert.doesNotMatch(output, /Exception/)
  assert.match(await run('a-wrong-secret', 'topicList'), /CODE: 16/)
}

// One program at a time: on a busy machine, a new JVM misses its own 3 s limit for the first route.
for (const hosts of ['DNS names', 'addresses']) {
  describe(`three servers with ${hosts}`, { skip }, () => {
    const operator = new Operator()

    before(async () => {
      await operator.boot()
      if (hosts === 'DNS names') await operator.useNames()
      const { desk } = operator
      const [haproxy] = commandsOf('failover.md', 'HAProxy')
      await operator.followPage(
        (commands) =>
          commands
            .replace('--tls', `$& --sqs --load-balancer ${operator.hostOf(desk)}`)
            // One of the programs expects an empty topic of that name.
            .replaceAll('orders', 'greetings'),
        () => operator.type(desk, `cd cluster\n${haproxy.replace(/^apt-get .*/, '')}`),
      )
      await operator.type(desk, 'package/bin/ringledger install cluster/client')
      const files = '--config.file=/root/cluster/prometheus.yml --storage.tsdb.path=/tmp/series'
      await operator.type(
        desk,
        `systemd-run prometheus ${files} --web.listen-address=${PROMETHEUS}`,
      )
    })

    after(() => operator.remove())

    it('serves the programs of the SQS guide', () => runSqsGuide(operator))

    for (const example of examples) {
      // Its guide says that it cannot use TLS to an IP address.
      if (example.name === 'nodejs-grpc' && hosts === 'addresses') continue
      it(`serves the program of the ${example.name} guide`, () => runExample(operator, example))
    }

    it("serves Apache's mqadmin with a user's keys", () => runApacheAdmin(operator))

    it('serves Prometheus with the generated configuration', async () => {
      const query = `promtool query instant http://${PROMETHEUS} 'count(ringledger_metrics_complete)'`
      const look = async () => /=> 3 /.test(await operator.type(operator.desk, query)) || undefined
      await eventually(look, { what: 'the metrics of three replicas', pauseMs: 2_000 })
    })
  })
}
