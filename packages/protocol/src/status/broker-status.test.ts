import assert from 'node:assert/strict'
import { test } from 'node:test'
import { awaitedReplicasIn, awaitingReplicas } from './awaited-replicas.ts'
import { BrokerStatus } from './broker-status.ts'

/** A field, a value, its released format, and malformed texts. */
const SAMPLES = [
  ['raftTerm', 7, '7', ['', ' ', '-1', '1.5', '0x7', 'NaN']],
  ['commitLogMinOffset', -1, '-1', ['1e3', '9007199254740993']],
  ['diskFull', false, 'false', ['', '0']],
  ['diskLevel', 0, '0', ['', '4']],
  ['commitLogDiskRatio', -1, '-1.0', ['', '1e999']],
  ['putLatency99', 1.5, '1.50', ['1,50']],
  ['putTps', [0, 1e-7, 2.5], '0 1e-7 2.5', ['0 x 1']],
  ['runtime', 93_784, '[ 1 days, 2 hours, 3 minutes, 4 seconds ]', ['']],
  ['dLegerLearners', [], '', []],
  ['dLegerWitnesses', ['n2', 'n5'], 'n2;n5', []],
  ['slowClients', [['[::1]:5', 9]], '[::1]:5=9', ['9', 'a:5=']],
  ['limitedGroups', [['G', 'consumers']], 'G:consumers', ['G', 'G:x']],
  ['limits', [{ name: 'topics', used: 1, capacity: 2 }], 'topics=1/2', ['topics=1']],
  ['raftDegraded', { n1: 'slow_disk' }, '{"n1":"slow_disk"}', ['', '[]', 'null', '{"n1":1}']],
  ['sameClientIds', [], '', ['[', '{}', '[null]', '[{"group":"G"}]']],
]

for (const [field, value, text, malformed] of SAMPLES) {
  test(`${field} keeps its format, and a malformed text yields no value`, () => {
    assert.deepEqual(BrokerStatus.of({ [field]: value }).toJSON(), { [field]: text })
    assert.deepEqual(new BrokerStatus({ [field]: text }).require(field), value)
    for (const bad of malformed) {
      const status = new BrokerStatus({ [field]: bad })
      assert.deepEqual(status.malformedFields, [field], bad)
      assert.deepEqual(status.forDisplay(), {})
      for (const accessor of ['require', 'optional', 'or']) {
        assert.throws(() => status[accessor](field, 0), { field, state: 'malformed' })
      }
    }
  })
}

test('an absent field has only the value that the reader names', () => {
  const status = BrokerStatus.decode(Buffer.from('{"table":{"future":1}}'), 'a:1')
  assert.deepEqual(status.read('damagedEntries'), { state: 'absent' })
  assert.equal(status.or('damagedEntries', 'unknown'), 'unknown')
  assert.throws(() => status.require('damagedEntries'), /at a:1 does not report damagedEntries/)
  assert.equal(JSON.stringify(status), '{"future":"1"}')
})

test('a replica names those that it waits for', () => {
  const response = awaitingReplicas(['n1', 'n2'])
  assert.deepEqual(awaitedReplicasIn({ ...response, remark: 'reworded' }), ['n1', 'n2'])
  const remark = 'this replica has not started yet: its new group waits for n1, n2'
  assert.equal(response.remark, remark)
  assert.equal(awaitedReplicasIn({ code: 14, remark: 'stopping', ext: {} }), undefined)
})
