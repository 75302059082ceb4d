import assert from 'node:assert/strict'
import { test } from 'node:test'
import { COMMIT, delivered, end, sendHalf, transactionLeader } from './transactions-fake.ts'

test('commits beyond the limit of writes in flight wait for their turn', (t) => {
  const broker = transactionLeader(t)
  const halves = Array.from({ length: 10_050 }, (_, number) => sendHalf(broker, `m${number}`))
  broker.port.autoCommit = false
  for (const half of halves) assert.equal(end(broker, half!, COMMIT), undefined)
  broker.port.autoCommit = true
  broker.port.commit()
  broker.run()
  assert.deepEqual(
    delivered(broker),
    halves.map((half) => half?.key),
  )
})
