import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  findDeadLetters,
  findMixedSubscriptions,
  findSameClientIds,
} from './applications/consumer-findings.ts'
import { reporting, silent } from './facts/facts-fake.ts'

test('the finding names the consumer group, the clients and the difference', () => {
  const variants = [
    { topic: 'Orders', type: 'TAG', expression: 'paid', consumers: 3, clientIds: ['a', 'b'] },
    { topic: 'Orders', type: 'NONE', expression: '', consumers: 1, clientIds: ['c'] },
  ]
  const [{ problem }] = findMixedSubscriptions({ mixed: new Map([['billing', variants]]) })
  assert.match(problem, /^billing has consumers with different subscriptions/)
  assert.match(problem, /Orders: tags "paid" \(a, b and 1 more\), not subscribed \(c\)$/)
})

test('the finding says for whom queues wait', () => {
  const absent = { topic: 'Orders', consumers: 0, clientIds: [] }
  const variants = [
    { ...absent, type: 'TAG', expression: 'refund', waitingQueues: 2 },
    { ...absent, type: 'UNKNOWN', expression: '', waitingQueues: 1 },
  ]
  const [{ problem }] = findMixedSubscriptions({ mixed: new Map([['billing', variants]]) })
  assert.match(problem, /so queues wait at messages that only other consumers want/)
  assert.match(problem, /tags "refund" \(a consumer that has left .*; 2 queues wait for it\)/)
  assert.match(problem, /an unknown filter \(.* the new leader.*; 1 queue waits for it\)$/)
})

test('a suggested command quotes the consumer group', () => {
  const [{ advice }] = findDeadLetters({ deadLetters: [{ group: 'billing|old', messages: 1 }] })
  assert.match(advice, /deadLetterList -g 'billing\|old',/)
})

test('consumers with one client id are named once, whichever replicas report them', () => {
  const same = { group: 'billing', clientId: 'host@1', consumers: 2, addresses: ['a:1', 'b:2'] }
  const runtime = { sameClientIds: JSON.stringify([same]) }
  const nodes = [
    ...[runtime, runtime, {}, { sameClientIds: '{' }].map((one) => reporting(one)),
    silent(),
  ]
  assert.deepEqual(
    findSameClientIds({ nodes }).map(({ problem }) => problem),
    [
      'billing has 2 consumers with the client id host@1 (a:1, b:2): each of them consumes the same messages',
    ],
  )
})
