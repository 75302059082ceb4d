/** Commands that change topics, consumer groups, users and settings. */
import { readFileSync } from 'node:fs'
import { KNOWN_BROKERS_NAMESPACE, RequestCode } from '@ringledger/protocol'
import {
  BROKER_NAMES,
  type CommandCase,
  kvIs,
  onBrokerGroups,
  onNameServers,
  onReplicas,
  routed,
  withFile,
} from '../case.ts'

const ORDER = 'ORDER_TOPIC_CONFIG'
const USER = 'createUser -c C -u guest -p first-secret'
const ACL = 'createAcl -c C -s User:guest -r Topic:News -a Pub -d Allow'
const COLD_LIMIT = 'updateColdDataFlowCtrGroupConfig -c C -g Billing -v 777'
const KV = 'updateKvConfig -s space -k colour -v blue'

/** A missing row has the text `undefined`. */
function row(
  table: 'topics' | 'groups' | 'users' | 'acls' | 'quotas',
  key: string,
  pattern: RegExp,
  only?: string,
) {
  return onBrokerGroups(
    ({ state }) => pattern.test(JSON.stringify((state[table] ?? state.access[table]).get(key))),
    only,
  )
}

const NONE = /^undefined$/

/** Runs the command on broker-b only. */
function toCopy(line: string): CommandCase['prepare'] {
  return async (drill) => {
    await drill.mqadmin(line.replace('-c C', `-b ${drill.other.address}`))
  }
}

export const CASES: readonly CommandCase[] = [
  {
    line: 'updateTopic -c C -t News -r 3 -w 3 -o true',
    effects: [
      row('topics', 'News', /"order":true/),
      ...BROKER_NAMES.map((name) =>
        onNameServers(
          RequestCode.GET_KV_CONFIG,
          { namespace: ORDER, key: 'News' },
          (text) => text.includes(`${name}:3`),
          [name],
        ),
      ),
    ],
  },
  {
    line: 'updateTopic -c C -t News -r 3 -w 3 --mustBeNew',
    effects: [row('topics', 'News', /"readQueueNums":3/)],
    alreadyDone: /already exists/,
  },
  {
    line: 'updateTopic -c C -t News -r 9 --mustExist',
    given: ['updateTopic -c C -t News'],
    effects: [row('topics', 'News', /"readQueueNums":9/)],
  },
  {
    line: 'updateTopicList -c C -f <file>',
    prepare: withFile('[{"topicName":"News"},{"topicName":"Orders","readQueueNums":5}]'),
    effects: [row('topics', 'News', /News/), row('topics', 'Orders', /"readQueueNums":5/)],
  },
  {
    line: 'updateTopicPerm -c C -t News -p 4',
    given: ['updateTopic -c C -t News'],
    effects: [row('topics', 'News', /"perm":4/)],
  },
  {
    line: 'deleteTopic -c C -t News',
    given: ['updateTopic -c C -t News -o true'],
    effects: [row('topics', 'News', NONE), ...routed('News', false), kvIs(ORDER, 'News', '')],
  },
  {
    line: 'updateSubGroup -c C -g Billing -r 7',
    effects: [row('groups', 'Billing', /"retryMaxTimes":7/)],
  },
  {
    line: 'updateSubGroup -c C -g Audit -r 7 -o true --attributes +order.level=key --mustBeNew',
    effects: [row('groups', 'Audit', /"retryMaxTimes":7/)],
    alreadyDone: /already exists/,
  },
  {
    line: 'updateSubGroup -c C -g Billing -r 7 --mustExist',
    effects: [row('groups', 'Billing', /"retryMaxTimes":7/)],
  },
  {
    line: 'updateSubGroupList -c C -f <file>',
    prepare: withFile('[{"groupName":"Audit"},{"groupName":"Billing","retryMaxTimes":7}]'),
    effects: [row('groups', 'Audit', /Audit/), row('groups', 'Billing', /"retryMaxTimes":7/)],
  },
  {
    line: 'deleteSubGroup -c C -g Audit -r true',
    async prepare(drill) {
      const consumer = Object.assign(drill.addConsumer('Audit'), { isFailing: true })
      await consumer.consume()
      await consumer.stop()
      drill.consumers.delete(consumer)
    },
    effects: [
      row('groups', 'Audit', NONE),
      ...['%RETRY%Audit', '%DLQ%Audit'].flatMap((topic) => [
        row('topics', topic, NONE),
        ...routed(topic, false),
      ]),
    ],
  },
  {
    line: 'setConsumeMode -c C -t Orders -g Billing -m POP',
    effects: [row('groups', 'Billing', /POP/)],
  },
  { line: COLD_LIMIT, effects: [row('groups', 'Billing', /"777"/)] },
  {
    line: 'removeColdDataFlowCtrGroupConfig -c C -g Billing',
    given: [COLD_LIMIT],
    effects: [row('groups', 'Billing', /^(?!.*"777")/)],
  },
  {
    line: 'updateQuota -c C -u guest -a +quota.send.messages=777',
    given: [USER],
    effects: [row('quotas', 'guest', /777/)],
  },
  { line: USER, effects: [row('users', 'guest', /guest/)] },
  {
    line: 'updateUser -c C -u guest -s disable',
    given: [USER],
    effects: [row('users', 'guest', /disable/)],
  },
  { line: 'deleteUser -c C -u guest', given: [USER, ACL], effects: [row('users', 'guest', NONE)] },
  { line: ACL, given: [USER], effects: [row('acls', 'User:guest', /News/)] },
  {
    line: 'updateAcl -c C -s User:guest -r Topic:News -a Pub -d Deny --mustExist',
    given: [USER, ACL],
    effects: [row('acls', 'User:guest', /Deny/)],
  },
  {
    line: 'deleteAcl -c C -s User:guest -r Topic:News',
    given: [USER, ACL],
    effects: [row('acls', 'User:guest', /^(?!.*News)/)],
  },
  {
    line: 'copyUser -f <broker-b> -t <broker-a>',
    prepare: toCopy(USER),
    effects: [row('users', 'guest', /guest/, 'broker-a')],
  },
  {
    line: 'copyAcl -f <broker-b> -t <broker-a>',
    given: [USER],
    prepare: toCopy(ACL),
    effects: [row('acls', 'User:guest', /News/, 'broker-a')],
  },
  {
    line: 'importAcl -c C -f <file> --yes',
    prepare: withFile(
      'accounts:\n- accessKey: imported\n  secretKey: old-secret\n  topicPerms:\n  - News=PUB\n',
    ),
    effects: [row('users', 'imported', /imported/), row('acls', 'User:imported', /News/)],
  },
  {
    line: 'updateBrokerConfig -c C -k fileReservedTime -v 99',
    effects: [onReplicas(({ settings }) => readFileSync(settings.configFile).includes('Time=99'))],
  },
  {
    line: 'updateNamesrvConfig -k orderMessageEnable -v false',
    effects: [
      onNameServers(RequestCode.GET_NAMESRV_CONFIG, {}, (text) =>
        text.includes('orderMessageEnable=false'),
      ),
    ],
  },
  { line: KV, effects: [kvIs('space', 'colour', 'blue')] },
  {
    line: 'deleteKvConfig -s space -k colour',
    given: [KV],
    effects: [kvIs('space', 'colour', '')],
  },
  {
    line: 'updateOrderConf -t News -m put -v broker-a:2',
    effects: [kvIs(ORDER, 'News', 'broker-a:2')],
  },
  {
    line: 'wipeWritePerm -b broker-b',
    // docs/reference/mqadmin.md: "Make a broker group read-only in the routes". Its example closes
    // RaftNode00, the only broker group of the quick start, so the last one may be closed too.
    closes: 'broker-b',
    // docs/reference/remoting.md: "It ends with `addWritePerm`, a new leader or a restart of the
    // name server"
    isVolatile: true,
    effects: routed('Orders', false, ['broker-b']),
  },
  {
    line: 'addWritePerm -b broker-b',
    given: ['wipeWritePerm -b broker-b'],
    effects: routed('Orders', true, ['broker-b']),
  },
  {
    line: 'forgetBroker -b broker-b',
    async prepare(drill) {
      await drill.consumer.consume()
      for (const node of drill.other.nodes) drill.kill(node)
    },
    effects: [kvIs(KNOWN_BROKERS_NAMESPACE, 'broker-b', '')],
    alreadyDone: /no name server has a record/,
  },
]
