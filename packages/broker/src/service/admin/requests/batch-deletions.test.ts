/** RocketMQ 5.5.1's deletions of several topics or consumer groups. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultConsumerGroupConfig, defaultTopicConfig } from '@ringledger/store/state'
import { needsLeader } from '../../../shared/leader-requests.ts'
import { needsOf } from '../../access/needs.ts'
import { pop, popLeader, send } from '../../consuming/pop/pop-client-fake.ts'

/** More than two batches. */
const NAMES = Array.from({ length: 120 }, (_, at) => `N${at}`)

function withRetry(t) {
  const broker = popLeader(t)
  const { changes } = broker.agent.context
  for (const name of NAMES) {
    changes.propose({ kind: 'topic', config: defaultTopicConfig(name, 1) }, () => {})
    changes.propose({ kind: 'group', config: defaultConsumerGroupConfig(name) }, () => {})
  }
  send(broker, 'm')
  pop(broker)
  broker.advance(11_000)
  return broker
}

for (const [code, list, table, used, type] of [
  [5002, 'topicList', 'topics', 'T', 'Topic'],
  [5003, 'groupNameList', 'groups', 'G', 'Group'],
]) {
  const request = (names) => ({
    code,
    body: JSON.stringify({ [list]: names, cleanOffset: true, force: true }),
  })

  test(`${code} deletes each name as a single request does, or none if one is invalid`, (t) => {
    const broker = withRetry(t)
    const { state } = broker.store
    const left = () => [...NAMES, used].filter((name) => state[table].has(name))
    const invalid = [' ', 'a@b', 7].map((name) => [...NAMES, name])
    for (const names of [undefined, [], Array(10_001).fill('N1'), ...invalid]) {
      assert.ok(broker.request(request(names)).code > 0)
    }
    assert.deepEqual([left().length, state.topics.has('%RETRY%G_T')], [121, true])
    assert.equal(broker.request(request([...NAMES.slice(1), 'Unknown', used, used])).code, 0)
    assert.deepEqual(left(), ['N0'])
    assert.deepEqual([state.hasOffsets('T', 'G'), state.topics.has('%RETRY%G_T')], [false, false])
  })

  test(`${code} needs the leader, and Delete on every name, however the list is spelled`, () => {
    assert.ok(needsLeader(code))
    const body = Buffer.from(JSON.stringify({ [list.toUpperCase()]: ['a', 'b'] }))
    const needs = needsOf({ code, ext: {}, body }, {})
    assert.deepEqual(
      needs.map((need) => `${need.type}:${need.name} ${need.actions}`),
      [`${type}:a Delete`, `${type}:b Delete`],
    )
  })
}

test('5003 keeps offsets and retries without cleanOffset', (t) => {
  const broker = withRetry(t)
  const { state } = broker.store
  assert.equal(broker.request({ code: 5003, body: '{"groupNameList":["G"],"force":true}' }).code, 0)
  const kept = [state.groups.has('G'), state.hasOffsets('T', 'G'), state.topics.has('%RETRY%G_T')]
  assert.deepEqual(kept, [false, true, true])
})
