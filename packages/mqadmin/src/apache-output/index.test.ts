/** What test/clients/mqadmin-pairs.test.ts cannot show with Apache's tool and a healthy broker. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { mqadminMain } from '../main.ts'
import { apacheText, wantsApacheOutput } from './index.ts'
import { doubleText } from './java-text.ts'

function printed(command: string, json: unknown, options = {}) {
  let err = ''
  const out = apacheText(command, json, options, { write: (text) => (err += text) })
  return { out, err }
}

test('an unknown value is rejected before a request is sent', async () => {
  const values = [undefined, '', 'default', 'apache']
  const wanted = values.map((MQADMIN_OUTPUT) => wantsApacheOutput({ MQADMIN_OUTPUT }))
  assert.deepEqual(wanted, [false, false, false, true])
  let text = ''
  const sink = { write: (more: string) => (text += more) }
  const argv = ['topicList', '-n', 'no address']
  const code = await mqadminMain(argv, { stdout: sink, stderr: sink }, { MQADMIN_OUTPUT: 'Apache' })
  assert.equal(code, 64)
  assert.equal(text, "mqadmin: MQADMIN_OUTPUT: 'Apache' must be apache or default\n")
})

test('a preview, our own options and other commands keep the default output', () => {
  assert.equal(printed('deleteTopic', { changed: false }, { dryRun: true }).out, undefined)
  assert.equal(printed('clusterList', [], { replication: true }).out, undefined)
  assert.equal(printed('doctor', {}).out, undefined)
})

test('a replica that does not respond is listed as not activated', () => {
  const { out } = printed('clusterList', [{ cluster: 'C', broker: 'b', id: 2, address: 'h:1' }])
  assert.match(out, /\nC +b +2 +h:1 +0\.00\(,ms\) +0\.00\(,ms\|,ms\) +0-0\(0\.0w.* false\n$/)
})

test('the total is the whole lag, a lower bound says so, and no offsets give no total', () => {
  const offsets = { brokerOffset: 9, consumerOffset: 9, lastTimestamp: 0 }
  const queue = { topic: 'T', broker: 'b', queueId: 0, ...offsets, diff: 4, inflight: 3 }
  const progress = { group: 'G', consumeTps: 0, diffTotal: 4, queues: [queue] }
  const { out, err } = printed('consumerProgress', { ...progress, isLowerBound: true })
  assert.match(out, /\nT +b +0 +9 +9 +4 +3 +N\/A\n\n.*\nConsume Diff Total: 4\n.*Total: 3\n$/)
  assert.match(err, /^warning: the lag may be higher/)
  assert.deepEqual(printed('consumerProgress', { ...progress, queues: [] }), {
    out: '',
    err: 'warning: the consumer group G has no offsets on any broker\n',
  })
})

test('a client cannot add a line, and a consumer group without one has no table', () => {
  const member = { clientId: 'a\nb', clientAddr: 'h:1', language: 'GO', version: 'V5_0_0' }
  const online = { group: 'G', online: true, members: [member], subscriptions: [] }
  assert.match(printed('consumerConnection', online).out, /\na\\nb +h:1 +GO +V5_0_0\n/)
  const { out, err } = printed('consumerConnection', { group: 'G', online: false })
  assert.equal(out, '')
  assert.match(err, /CODE: 206 .* not online/)
})

test('the warnings of a change go to the standard error, each once', () => {
  const warnings = ['messages are stranded', 'b is down']
  const json = { topic: 'T', attributes: '', brokers: [], warnings, missingBrokerGroups: ['b'] }
  assert.equal(printed('updateTopic', json).err, 'warning: messages are stranded\n')
})

test('rates are written as Java writes them', () => {
  const texts = [0, 2, 0.25, 0.0005, 12_500_000].map(doubleText)
  assert.deepEqual(texts, ['0.0', '2.0', '0.25', '5.0E-4', '1.25E7'])
})
