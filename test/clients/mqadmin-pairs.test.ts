/**
 * Every command of RocketMQ's mqadmin, run by Apache's tool and by ours on the same broker. Tables
 * look different; what they tell must not. With MQADMIN_OUTPUT=apache, they look the same.
 */
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { APACHE_COMMANDS } from '../../packages/mqadmin/src/apache-output/index.ts'
import { replaced } from '../../packages/mqadmin/src/commands/replaced.ts'
import { mqadminMain } from '../../packages/mqadmin/src/main.ts'
import type { Program } from '../harness/client-driver.ts'
import { newDriver, patient, produce } from '../harness/client-test.ts'
import { CLUSTER_NAME, STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { ConsumerGroup } from '../harness/group.ts'
import { javaAdmin, javaClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'

const skip = missingTools('java', 'mvn')
const [USER, SECRET] = ['root', 'root-secret']
const cluster = useCluster({
  nodes: 1,
  settings: {
    ...STEADY_LEADER,
    initAuthenticationUser: JSON.stringify({ username: USER, password: SECRET }),
    enableLmq: 'true',
    enableMultiDispatch: 'true',
  },
})

/**
 * Commands that only show. The groups of each expression are facts that Apache's tool prints; ours
 * must have those of one match in one line, or with `anywhere` somewhere.
 */
const SHOWN = [
  ['clusterList', /^(TestCluster) +(TestGroup) +(0) +(\S+) +(V\S+) /gm],
  ['clusterList -m', /^(TestCluster) +(TestGroup) +(\d+) +(\d+) +(\d+) +(\d+)$/gm],
  ['topicList', /^(\S+)$/gm],
  ['topicList -c', /^(TestCluster) +(\S+) +(\S*) *$/gm],
  ['topicRoute -t T -l', /^(TestCluster) +(TestGroup) +\{(0)=(\S+)\} +(\d+) +(\d+) /gm],
  ['topicStatus -t T', /^(TestGroup) +(\d+) +(\d+) +(\d+) /gm],
  ['topicClusterList -t T', /^(\S+)$/gm],
  ['brokerStatus -b ADDRESS', /^(?!wallClockMs)(\w+) *: ((?!.*(?:\d\.\d|Time|Offset))\S+)$/gm],
  ['getBrokerConfig -b ADDRESS', /^(\w+) += +(\S+)$/gm],
  ['getNamesrvConfig', /^(\w+) += +(\S+)$/gm],
  ['brokerConsumeStats -b ADDRESS', /^(T) +(G) +(TestGroup) +(\d) +(\d+) +(\d+) +(\d+) /gm],
  ['statsAll -t T', /^(T) +(G) +(\d+) +[\d.]+ +[\d.]+ +(\d+) +(\d+)$/gm],
  ['consumerProgress', /^(G) +(1) +(V\S+) +PUSH +(CLUSTERING) +\d+ +(0)$/gm],
  ['consumerProgress -g G', /^(\S+) +(TestGroup) +(\d) +(\d+) +(\d+) +(\d+) +(\d+) /gm],
  ['consumerProgress -g G -s true', /^(\S+) +(TestGroup) +(\d) +(\d+) +(\d+) +[\d.]+ /gm],
  ['consumerConnection -g G', /^(\S+@\S+) +(\S+) +(JAVA) +(V\S+)/gm],
  ['consumerConnection -g G', /^(?:ConsumeType|MessageModel|ConsumeFromWhere): (\w+)$/gm],
  // Without -i Apache's writes files into the working directory.
  ['consumerStatus -g G -i CLIENT', /^(pullBatchSize|consumeThreadMin|language) *: (\S+)$/gm],
  ['producerConnection -g P -t T', /(\S+@\S+) +(\S+) +(JAVA) +(V\S+)/g],
  ['producer -b ADDRESS', /\((\w+)\) .*clientId=([^,]+),remoteIP=\/([\d.:]+), language=(JAVA)/g],
  [
    'queryCq -t T -q 1 -i 0 -c 3 -b ADDRESS',
    /physicOffset=(\d+), physicSize=(\d+), tagsCode=(\d+)/g,
  ],
  ['queryMsgById -t T -i OFFSET_ID', /consumerGroup=(\w+), trackType=(\w+)/g],
  [
    'queryMsgByUniqueKey -t T -i MESSAGE_ID',
    /^(?:Topic|Queue ID|Queue Offset|Born Host): +(\S+)$/gm,
  ],
  ['queryMsgByOffset -t T -b TestGroup -i 0 -o 0', /^(?:OffsetID|CommitLog Offset): +(\S+)$/gm],
  ['queryMsgByKey -t T -k KEY', /^(\w{32,56}) +(\d+) +(\d+) /gm],
  ['printMsg -t T', /^MSGID: (\w+) .*queueId=(\d), .*queueOffset=(\d+)/gm],
  ['printMsgByQueue -t T -a TestGroup -i 1 -p true -d true', /^MSGID: (\w+) .*queueOffset=(\d+)/gm],
  ['consumeMessage -t T', /^MSGID: (\w+) .*queueId=(\d), .*queueOffset=(\d+)/gm],
  ['getConsumerConfig -g G', /^(\w+) += +(\w+)$/gm],
  ['getUser -b ADDRESS -u root', /^(root) +\S+ +(Super) +(enable)/gm],
  ['listUser -b ADDRESS', /^(root) +\S+ +(Super) +(enable)/gm],
  ['getBrokerLiteInfo -b ADDRESS', /^\S+ +(default) +/gm],
  ['getParentTopicInfo -p Lite', /^TestGroup +(-1) +\d+ +/gm],
  ['getLiteTopicInfo -p Lite -l room', /^TestGroup +(\d+) +(\d+) /gm],
  ['getLiteGroupInfo -p Lite -g LG', /^Total Lag Count: (\d+)/gm],
] as const

/**
 * Commands that change something: each tool changes something of its own, whose name replaces
 * `$`. After that a look at both shows the same, with a text in it that was not there before.
 */
const CHANGES = [
  ['updateTopic -c TestCluster -t $ -r 2 -w 3', 'topicRoute -t $', /2 +3 +RW/],
  ['updateTopicPerm -b ADDRESS -t $ -p 4', 'topicRoute -t $', /2 +3 +R\b/],
  ['updateTopicList -c TestCluster -f DIRECTORY/$-topics.json', 'topicRoute -t $-list', /5 +5 +RW/],
  ['updateOrderConf -t $ -m put -v TestGroup:4', 'updateOrderConf -t $ -m get', /TestGroup:4/],
  ['updateOrderConf -t $ -m delete', 'updateOrderConf -t $ -m get', /exit 1/],
  [
    'updateSubGroup -c TestCluster -g $ -r 3 -m true -d true',
    'getConsumerConfig -g $',
    /retryMaxTimes +3\n/,
  ],
  [
    'updateSubGroupList -c TestCluster -f DIRECTORY/$-groups.json',
    'getConsumerConfig -g $-list',
    /retryMaxTimes +4\n/,
  ],
  ['cloneGroupOffset -s G -d $ -t T', 'consumerProgress -g $ -t T', /Total lag +0/],
  ['resetOffsetByTime -g $ -t T -s 0', 'consumerProgress -g $ -t T', /Total lag +20/],
  ['resetOffsetByTime -g $ -t T -s -1', 'consumerProgress -g $ -t T', /Total lag +0/],
  ['resetOffsetByTime -g $ -t T -s 0', 'consumerProgress -g $ -t T', /Total lag +20/],
  ['skipAccumulatedMessage -g $ -t T', 'consumerProgress -g $ -t T', /Total lag +0/],
  ['updateTopicPerm -b ADDRESS -t $ -p 6', 'topicRoute -t $', /2 +3 +RW/],
  [
    'sendMessage -t $ -p hello -k key -c tag -b TestGroup -i 1',
    'statsAll -t $',
    /\$ +- +0 .* 1 +-/,
  ],
  ['createUser -b ADDRESS -u $ -p secret123', 'getUser -b ADDRESS -u $', /Normal/],
  ['updateUser -b ADDRESS -u $ -t Super', 'getUser -b ADDRESS -u $', /Super/],
  [
    'createAcl -b ADDRESS -s User:$ -r Topic:T -a Pub -d Allow',
    'getAcl -b ADDRESS -s User:$',
    /Topic:T +Pub +Allow/,
  ],
  [
    'updateAcl -b ADDRESS -s User:$ -r Topic:T -a Sub -d Deny',
    'getAcl -b ADDRESS -s User:$',
    /Topic:T +Sub +Deny/,
  ],
  ['getAcl -b ADDRESS -s User:$', 'getAcl -b ADDRESS -s User:$', /Topic:T +Sub +Deny/],
  ['deleteAcl -b ADDRESS -s User:$', 'getAcl -b ADDRESS -s User:$', /./],
  ['deleteUser -b ADDRESS -u $', 'getUser -b ADDRESS -u $', /./],
  ['deleteSubGroup -c TestCluster -g $', 'getConsumerConfig -g $', /exit 1/],
  ['deleteTopic -c TestCluster -t $', 'topicRoute -t $', /exit 1/],
] as const

/** Both tools say that it is done. */
const DONE = [
  'updateKvConfig -s ns -k $ -v v',
  'deleteKvConfig -s ns -k $',
  'updateNamesrvConfig -k waitSecondsForService -v 45',
  'updateBrokerConfig -b ADDRESS -k maxMessageSize -v 4194304',
  'wipeWritePerm -b TestGroup',
  'addWritePerm -b TestGroup',
  'cleanExpiredCQ -b ADDRESS',
  'cleanUnusedTopic -b ADDRESS',
  'deleteExpiredCommitLog -b ADDRESS',
  'setConsumeMode -c TestCluster -t T -g G2 -m POP',
  'updateColdDataFlowCtrGroupConfig -c TestCluster -g G2 -v 1000000',
  'getColdDataFlowCtrInfo -b ADDRESS',
  'removeColdDataFlowCtrGroupConfig -c TestCluster -g G2',
  'allocateMQ -t T -i 10.0.0.1,10.0.0.2',
  'sendMsgStatus -b TestGroup -c 2 -s 10',
  'checkMsgSendRT -t T -a 2 -s 10',
  'exportMetadata -c TestCluster -f DIRECTORY/$',
  'exportConfigs -c TestCluster -f DIRECTORY/$',
  'triggerLiteDispatch -p Lite -g LG',
] as const

/** With MQADMIN_OUTPUT=apache, both tools print the same characters. */
const SAME_TEXT = [
  'clusterList',
  'clusterList -m',
  'brokerStatus -b ADDRESS',
  'brokerStatus -c TestCluster',
  'topicList',
  'topicList -c',
  'topicStatus -t T',
  'topicStatus -t Lite',
  'topicRoute -t T',
  'topicRoute -t T -l',
  'consumerProgress',
  'consumerProgress -g G',
  'consumerProgress -g G -t T -s true',
  'consumerConnection -g G',
  'brokerConsumeStats -b ADDRESS',
  'updateTopic -c TestCluster -t Same -r 3 -w 2 -a +message.type=FIFO',
  'updateTopic -c TestCluster -t Same -o true -r 8 -w 8',
  'updateTopic -b ADDRESS -t Same -o true -r 4 -w 4 -p 4',
  'deleteTopic -c TestCluster -t Same',
  'updateSubGroup -c TestCluster -g Same -m true -d true',
  'updateSubGroup -b ADDRESS -g Same -m false -d false -r 3 --attributes +order.level=queue -p ' +
    '{"type":"CUSTOMIZED","customizedRetryPolicy":{"next":[1000,2000]}}',
  'deleteSubGroup -b ADDRESS -g Same',
  'deleteSubGroup -c TestCluster -g Same',
] as const

/** Apache's tool lists these in the order of a hash table. */
const UNSORTED = /^(topicList|consumerConnection|consumerProgress$)/

/** Without rates, ages and the values of statistics, which change between two commands. */
function steady(command: string, text: string): string[] {
  const lines = text.split('\n').map((line) => {
    if (command.startsWith('brokerStatus')) return line.replace(/: .*/, ':')
    // The rate in whole messages per second.
    if (command === 'consumerProgress') return line.replace(/(?<=^.{122})\d[\d ]{6}/, 'rate')
    return line.replace(/TPS: \d+\.\d+(E-\d)?$| *\d+\.\d{2,4}(?=[( ])/g, 'rate')
  })
  // Consumer groups without a retry topic are unknown to Apache's tool.
  const known = lines.filter((line) => !/^(G2|LG) +0 +OFFLINE/.test(line))
  return UNSORTED.test(command) ? known.sort() : known
}

/** Compared elsewhere, for they need more than one broker, a trace, or never end. */
const ELSEWHERE: Readonly<Record<string, string>> = {
  addBroker: 'test/clients/second-group.test.ts',
  removeBroker: 'test/clients/second-group.test.ts',
  electMaster: 'packages/mqadmin/src/commands/cluster/elect-master.integration.test.ts',
  queryMsgTraceById: 'packages/mqadmin/src/commands/messages/message-trace.integration.test.ts',
  clusterRT: 'packages/mqadmin/src/commands/runbook.integration.test.ts',
  copyUser: 'test/clients/users.test.ts',
  copyAcl: 'test/clients/users.test.ts',
  listAcl: 'test/clients/users.test.ts',
  getLiteClientInfo: 'packages/mqadmin/src/commands/runbook.integration.test.ts',
}

/** Runs a command of our mqadmin in this process. */
function own(...words: string[]): Promise<string> {
  return ownWith({}, words)
}

async function ownWith(variables: Record<string, string>, words: string[]): Promise<string> {
  let printed = ''
  const sink = { write: (text: string) => (printed += text) }
  const argv = [...words, '-n', cluster().nameServer]
  const environment = { ...variables, ROCKETMQ_ACCESS_KEY: USER, ROCKETMQ_SECRET_KEY: SECRET }
  const code = await mqadminMain(argv, { stdout: sink, stderr: sink }, environment)
  return code === 0 ? printed : `${printed}exit ${code}\n`
}

/** Apache's mqadmin takes the user from a file. */
function signingAdmin(home: string): Program {
  mkdirSync(join(home, 'conf'))
  writeFileSync(join(home, 'conf', 'tools.yml'), `accessKey: ${USER}\nsecretKey: ${SECRET}\n`)
  const program = javaAdmin(home, '5.5.0')
  return { ...program, args: [`-Drocketmq.home.dir=${home}`, ...program.args] }
}

/** A topic with messages that a group has consumed, and the values for the words in capitals. */
async function prepare(owner): Promise<Record<string, string>> {
  const directory = mkdtempSync(join(tmpdir(), 'mqadmin-pairs-'))
  owner.after(async () => rmSync(directory, { recursive: true }))
  const address = cluster().addressOf('n0')
  const onCluster = ['-c', CLUSTER_NAME]
  await own('updateTopic', ...onCluster, '-t', 'T', '-r', '4', '-w', '4')
  await own('updateTopic', ...onCluster, '-t', 'Lite', '-a', '+message.type=LITE')
  for (const group of ['G', 'G2']) await own('updateSubGroup', ...onCluster, '-g', group)
  const bound = ['-g', 'LG', '--attributes', '+lite.bind.topic=Lite']
  await own('updateSubGroup', ...onCluster, ...bound)
  for (const name of ['Theirs', 'Ours']) {
    const topic = { topicName: `${name}-list`, readQueueNums: 5, writeQueueNums: 5, perm: 6 }
    writeFileSync(join(directory, `${name}-topics.json`), JSON.stringify([topic]))
    const group = { groupName: `${name}-list`, retryMaxTimes: 4 }
    writeFileSync(join(directory, `${name}-groups.json`), JSON.stringify([group]))
  }
  const driver = newDriver(
    owner,
    cluster(),
    patient((home) => javaClient('5.5.0', home)),
  )
  const members = new ConsumerGroup(cluster(), driver, { topic: 'T', group: 'G', queues: 4 })
  await members.join('m1')
  const sent = await produce(driver, { topic: 'T', count: 20, mode: 'ordered', group: 'P' })
  await members.got(sent)
  await members.committed()
  const [first] = sent
  const { key = '', messageId = '', offsetMessageId = '' } = first ?? {}
  const ids = { KEY: key, MESSAGE_ID: messageId, OFFSET_ID: offsetMessageId }
  const { members: clients } = JSON.parse(await own('consumerConnection', '-g', 'G', '--json'))
  return { ...ids, ADDRESS: address, DIRECTORY: directory, CLIENT: clients[0].clientId }
}

/** Each match of `facts` in what Apache's tool has printed is in one line of ours. */
function assertTold(ours: string, theirs: string, facts: RegExp): void {
  const lines = ours.split('\n').map((line) => line.split(/[\s:,[\]]+|(?<=\w)=/))
  const found = [...theirs.matchAll(facts)].map(([, ...groups]) => groups.filter(Boolean))
  assert.notEqual(found.length, 0, theirs)
  for (const fact of found) {
    const words = fact.flatMap((part) => part.split(/[\s:,]+/))
    const has = lines.some((line) => words.every((word) => line.includes(word)))
    assert.ok(has, `${fact.join(' ')} is not in\n${ours}`)
  }
}

async function compareTexts(context, wordsOf, theirs): Promise<void> {
  for (const command of SAME_TEXT) {
    await context.test(`MQADMIN_OUTPUT=apache ${command}`, async () => {
      const ours = await ownWith({ MQADMIN_OUTPUT: 'apache' }, wordsOf(command))
      assert.deepEqual(steady(command, ours), steady(command, await theirs(...wordsOf(command))))
    })
  }
  assert.deepEqual(new Set(SAME_TEXT.map((line) => line.split(' ')[0])), new Set(APACHE_COMMANDS))
}

test("Apache's mqadmin and ours say the same", { skip }, async (context) => {
  const values = await prepare(context)
  const admin = newDriver(context, cluster(), signingAdmin)
  const wordsOf = (command: string, name = '') =>
    command
      .replace(/\b(?:OFFSET_ID|MESSAGE_ID|KEY|ADDRESS|DIRECTORY|CLIENT)\b/g, (word) => values[word])
      .replaceAll('$', name)
      .split(' ')
  // The tool gives a command five seconds, which a busy machine may need to load it: then again.
  const run = (words: string[]): Promise<string> =>
    eventually(
      async () => {
        const { output } = await admin.say('admin', [...words, '-n', cluster().nameServer])
        return /RemotingTimeout|RemotingConnect/.test(String(output)) ? undefined : String(output)
      },
      { what: `an answer to ${words[0]}` },
    )
  // This command works only once in a process, because it keeps its closed client.
  const consumeStats = await run(wordsOf('brokerConsumeStats -b ADDRESS'))
  const theirs = async (...words: string[]): Promise<string> =>
    words[0] === 'brokerConsumeStats' ? consumeStats : await run(words)

  for (const [command, facts] of SHOWN) {
    await context.test(command, async () => {
      assertTold(await own(...wordsOf(command)), await theirs(...wordsOf(command)), facts)
    })
  }

  await compareTexts(context, wordsOf, theirs)

  for (const [command, look, expected] of CHANGES) {
    await context.test(command, async () => {
      const response = await theirs(...wordsOf(command, 'Theirs'))
      assert.doesNotMatch(response, /Exception/)
      assert.doesNotMatch(await own(...wordsOf(command, 'Ours')), /exit/)
      const shown: string[] = []
      for (const name of ['Theirs', 'Ours']) {
        const text = await own(...wordsOf(look, name))
        shown.push(text.replaceAll(name, '$').replace(/-{2,}| {2,}|\d+\.\d\d /g, ' '))
      }
      assert.equal(shown[1], shown[0])
      assert.match(shown[0] ?? '', expected)
    })
  }

  for (const command of DONE) {
    await context.test(command, async () => {
      assert.doesNotMatch(await theirs(...wordsOf(command, 'Theirs')), /Exception|usage:/)
      assert.doesNotMatch(await own(...wordsOf(command, 'Ours')), /exit/)
    })
  }

  await context.test('no command is left out', async () => {
    const { output } = await admin.say('admin', [])
    // Run many times in one process, the tool lists its commands as often.
    const names = new Set(
      Array.from(String(output).matchAll(/^ {3}(\w+) +\S/gm), ([, name]) => name),
    )
    assert.ok(names.size > 90, String(output))
    const compared = [...SHOWN.map(([line]) => line), ...CHANGES.map(([line]) => line), ...DONE]
    const known = new Set([
      ...compared.map((line) => line.split(' ')[0]),
      ...Object.keys(ELSEWHERE),
    ])
    const left = [...names].filter((name) => !known.has(name))
    assert.deepEqual(left.sort(), Object.keys(replaced).sort())
    for (const name of left) assert.match(await own(name), /is not supported: .+\nexit 1/s, name)
  })
})
