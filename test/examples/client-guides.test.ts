/** Runs the mqadmin commands and the program of each guide in docs/develop, on one cluster. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { OwnProcess } from '../harness/line-process.ts'
import { missingTools } from '../support/external-tools.ts'
import { runCommand } from '../support/run-command.ts'
import {
  adminCommandsOf,
  assertAllReceived,
  exampleDirectory,
  forJava4,
  goExample,
  guideOf,
  JAVA_EXAMPLES,
  java4Example,
  javaExample,
  nodeExample,
} from './client-examples.ts'

const cluster = useCluster({
  nodes: 1,
  settings: {
    ...STEADY_LEADER,
    // The quick start's name, which the guides use.
    brokerClusterName: 'RaftCluster',
    // The first retry would take 10 s.
    messageDelayLevel: '1s 1s 1s 1s',
  },
})

async function runAdminCommands(guide, env) {
  for (const command of adminCommandsOf(guide)) {
    const { code, stdout, stderr } = await runCommand('sh', ['-c', command], { env })
    assert.equal(code, 0, `${command}: ${stdout}${stderr}`)
  }
}

async function checkGuide(context, name, program, adapt = (guide) => guide) {
  const { nameServer, directory } = cluster()
  const endpoint = cluster().addressOf('n0')
  const env = { ...process.env, NAMESRV_ADDR: nameServer, ROCKETMQ_ENDPOINTS: endpoint }
  await runAdminCommands(adapt(guideOf(name)), env)

  const lines = []
  const logPath = join(directory, 'logs', `${context.name}.log`)
  const start = {
    ...program,
    env: { ...env, ...program.env },
    cwd: exampleDirectory(name),
    logPath,
  }
  const example = new OwnProcess(start, (line) => lines.push(line))
  context.after(() => example.end('SIGKILL'))
  await example.closed()

  const output = `${lines.join('\n')}\n${readFileSync(logPath, 'utf8')}`
  assert.equal(example.exitCode, 0, output)
  assertAllReceived(lines, output)
}

// Each program mostly waits for its delayed message and its retry.
describe('ordered, delayed, committed and retried messages arrive', { concurrency: 2 }, () => {
  for (const name of JAVA_EXAMPLES) {
    test(`${name} guide`, { skip: missingTools('java', 'mvn') }, (context) =>
      checkGuide(context, name, javaExample(name, cluster().directory)),
    )
  }
  test('java guide with the client 4.5.2', { skip: missingTools('java', 'mvn') }, (context) =>
    checkGuide(context, 'java', java4Example(cluster().directory), forJava4),
  )
  test('nodejs guide', (context) => {
    const program = { command: process.execPath, args: ['messaging.js'] }
    return checkGuide(context, 'nodejs', program)
  })
  test("nodejs guide with Apache's client", (context) =>
    checkGuide(context, 'nodejs', nodeExample(cluster().directory), () => guideOf('nodejs-grpc')))
  test('go guide', { skip: missingTools('go') }, (context) =>
    checkGuide(context, 'go', goExample()),
  )
})
