/**
 * `aclEnable=true`: the files of RocketMQ 4, with its own access control and client beside ours.
 */
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { type Credentials, RequestCode, signed } from '@ringledger/protocol'
import { useDriver } from '../harness/client-test.ts'
import { CLUSTER_NAME, useCluster } from '../harness/cluster.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { ask } from '../harness/name-server.ts'
import { javaAcl, signingClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'

const skip = missingTools('java', 'mvn')
const rocketmqHome = mkdtempSync(join(tmpdir(), 'rocketmq-home-'))
after(() => rmSync(rocketmqHome, { recursive: true }))
const ACL_DIRECTORY = join(rocketmqHome, 'conf', 'acl')
mkdirSync(ACL_DIRECTORY, { recursive: true })
writeFileSync(
  join(rocketmqHome, 'conf', 'plain_acl.yml'),
  `accounts:
  - accessKey: shop-user
    secretKey: 12345678
    defaultTopicPerm: DENY
    defaultGroupPerm: SUB
    topicPerms:
      - orders=PUB|SUB
      - news=SUB
      - inbox=PUB
    groupPerms:
      - closed=DENY
  - accessKey: boss-user
    secretKey: boss-secret
    admin: true
  - accessKey: half-boss
    secretKey: half-secret
    admin: true
    topicPerms:
      - orders=SUB
`,
)
writeFileSync(
  join(ACL_DIRECTORY, 'others.yml'),
  `accounts:
  - accessKey: near-user
    secretKey: near-secret
    whiteRemoteAddress: 127.0.0.*
  - accessKey: free-user
    secretKey: free-secret
    defaultTopicPerm: PUB
  - accessKey: shop-user
    secretKey: another-one
`,
)
const BOSS = { accessKey: 'boss-user', secretKey: 'boss-secret' }
const INNER = { accessKey: 'inner-user', secretKey: 'inner-secret' }

const cluster = useCluster({
  nodes: 1,
  settings: {
    aclEnable: 'true',
    rocketmqHome,
    innerClientAuthenticationCredentials: JSON.stringify(INNER),
  },
})
const oldAcl = useDriver(cluster, (home) => javaAcl(rocketmqHome, home))
const client = useDriver(cluster, (home) => signingClient('4.9.4', home))

const PEOPLE: readonly (Credentials | undefined)[] = [
  undefined,
  // The files are read in the order of the directory, and the first one counts.
  { accessKey: 'shop-user', secretKey: 'another-one' },
  { accessKey: 'shop-user', secretKey: 'wrong-secret' },
  BOSS,
  { accessKey: 'half-boss', secretKey: 'half-secret' },
  { accessKey: 'near-user', secretKey: 'wrong-secret' },
  { accessKey: 'free-user', secretKey: 'free-secret' },
  { accessKey: 'nobody', secretKey: 'nobody-secret' },
]
const RETRY = '%RETRY%'

interface Question {
  readonly code: number
  readonly ext: Readonly<Record<string, string>>
  readonly body?: string
}

/** What clients and administrators of RocketMQ 4 ask. */
function questions(topic: string, group: string): Question[] {
  const consumer = { consumerGroup: group, topic, queueId: '0' }
  const subscriptionDataSet = [{ topic, subString: '*', subVersion: 1 }]
  const heartbeat = { clientID: 'c', consumerDataSet: [{ groupName: group, subscriptionDataSet }] }
  return [
    { code: RequestCode.SEND_MESSAGE, ext: { topic, group } },
    { code: RequestCode.SEND_MESSAGE_V2, ext: { a: group, b: topic } },
    { code: RequestCode.SEND_MESSAGE_V2, ext: { a: group, b: `${RETRY}${group}` } },
    { code: RequestCode.PULL_MESSAGE, ext: consumer },
    { code: RequestCode.QUERY_MESSAGE, ext: { topic } },
    { code: RequestCode.HEART_BEAT, ext: { one: '1' }, body: JSON.stringify(heartbeat) },
    { code: RequestCode.UNREGISTER_CLIENT, ext: { clientID: 'c', consumerGroup: group } },
    { code: RequestCode.GET_CONSUMER_LIST_BY_GROUP, ext: { consumerGroup: group } },
    { code: RequestCode.UPDATE_CONSUMER_OFFSET, ext: { ...consumer, commitOffset: '0' } },
    { code: RequestCode.QUERY_CONSUMER_OFFSET, ext: consumer },
    { code: RequestCode.GET_MAX_OFFSET, ext: { topic, queueId: '0' } },
    { code: RequestCode.GET_BROKER_RUNTIME_INFO, ext: { one: '1' } },
    { code: RequestCode.UPDATE_BROKER_CONFIG, ext: { one: '1' } },
    { code: RequestCode.UPDATE_AND_CREATE_TOPIC, ext: { topic: 'T/' } },
    { code: RequestCode.DELETE_SUBSCRIPTIONGROUP, ext: { groupName: 'unknown' } },
  ]
}

/** Why the broker rejects the request; empty if it reached its handler, whatever the result. */
async function rejection(question: Question, credentials?: Credentials): Promise<string> {
  const body = Buffer.from(question.body ?? '')
  const address = cluster().addressOf('n0')
  try {
    await ask(address, signed({ ...question, ext: { ...question.ext }, body }, credentials))
    return ''
  } catch (error) {
    const text = (error as Error).message
    return /: code 1 org\.apache\.rocketmq\.acl\.common\.AclException: (.*)$/s.exec(text)?.[1] ?? ''
  }
}

function own(...words: string[]): Promise<string> {
  return mqadminAt(cluster(), words, BOSS)
}

async function stored(topic: string): Promise<number> {
  const request = { code: RequestCode.GET_MAX_OFFSET, ext: { topic, queueId: '0' } }
  const response = await ask(cluster().addressOf('n0'), signed(request, BOSS))
  return Number(response.ext.offset)
}

/** Which of two missing permissions is told first depends on the order of Java's tables. */
const withoutName = (reason: string): string => reason.replace(/(?<=^No default permission) .*/, '')

test("every request gets the response of RocketMQ's own access control", { skip }, async () => {
  const reasons: string[] = []
  for (const credentials of PEOPLE) {
    const { accessKey: user, secretKey: secret } = credentials ?? {}
    const compare = async (topic: string, group: string, question: Question): Promise<void> => {
      const { code, ext, body } = question
      const asked = { ...ext, code, ...(body && { body }), ...(user && secret && { user, secret }) }
      const { reason } = await oldAcl().call('check', asked)
      const ours = withoutName(await rejection(question, credentials))
      const what = `${user} asks ${code} about ${topic} and ${group}`
      assert.equal(ours, withoutName(String(reason)), what)
      reasons.push(ours)
    }
    for (const [topic, group] of [
      ['orders', 'open'],
      ['news', 'closed'],
      ['inbox', 'open'],
      ['secrets', 'open'],
      ['RMQ_SYS_TRACE_TOPIC', 'open'],
    ] as const) {
      const asked = questions(topic, group).map((question) => compare(topic, group, question))
      await Promise.all(asked)
    }
  }
  const rejected = reasons.filter((reason) => reason !== '').length
  assert.ok(rejected > 200 && reasons.length - rejected > 200, `${rejected} of ${reasons.length}`)
})

test('a client of RocketMQ 4 may do what its account may, also after the change to users', {
  skip,
}, async () => {
  for (const topic of ['orders', 'secrets']) {
    await own('updateTopic', '-c', CLUSTER_NAME, '-t', topic, '-r', '1', '-w', '1')
  }
  const shop = { user: 'shop-user', secret: 'another-one' }
  const send = { user: 'free-user', secret: 'free-secret', topic: 'orders', count: 1 }
  await client().call('send', send)
  for (const wrong of [
    { ...send, user: '' },
    { ...send, secret: 'wrong-secret' },
    { ...send, ...shop, topic: 'secrets' },
  ]) {
    await assert.rejects(client().call('send', wrong), /CODE: 1 .*AclException/)
  }
  assert.deepEqual([await stored('orders'), await stored('secrets')], [1, 0])

  assert.match(await own('importAcl', '-c', CLUSTER_NAME, '-f', ACL_DIRECTORY), /free-user/)
  await own('importAcl', '-c', CLUSTER_NAME, '-f', ACL_DIRECTORY, '--yes')
  await own(
    'importAcl',
    '-c',
    CLUSTER_NAME,
    '-f',
    join(rocketmqHome, 'conf/plain_acl.yml'),
    '--yes',
  )
  await cluster().kill('n0', 'SIGTERM')
  const config = join(cluster().directory, 'n0.conf')
  const protectedByUsers = 'authenticationEnabled=true\nauthorizationEnabled=true'
  writeFileSync(config, readFileSync(config, 'utf8').replace('aclEnable=true', protectedByUsers))
  await cluster().restart('n0')
  await client().call('send', send)
  await assert.rejects(client().call('send', { ...send, topic: 'orders', secret: 'x' }), /CODE: 16/)
  assert.equal(await stored('orders'), 2)
})
