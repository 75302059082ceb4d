import assert from 'node:assert/strict'
import { test } from 'node:test'
import { leader, pop, send, subscribe } from './lite-client-fake.ts'

test('the next pop takes the lite topics that the last one has prefetched', (t) => {
  const broker = leader(t)
  const names = Array.from({ length: 80 }, (_, at) => `t${at}`)
  subscribe(broker, 'c1', names)
  for (const name of names) send(broker, name, 'x'.repeat(4_000))
  broker.makeCold()
  const first = pop(broker)
  assert.ok(first.length > 0 && first.length < 8, 'the first pop does not wait for all reads')
  assert.deepEqual(
    [...first, ...pop(broker)].map(({ liteTopic }) => liteTopic),
    names.slice(0, first.length + 8),
  )
})
