import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TestBroker } from '../../broker-agent-fake.ts'
import { PerTerm, TermOwner } from './term.ts'

test('a service exists only within its term, and its scope stays over in the next', () => {
  const service = new PerTerm((scope) => ({ scope, nextMs: 5, duty: () => true }))
  service.start()
  const first = service.state
  assert.deepEqual([service.duty(0), service.nextMs, first.scope.isOver], [true, 5, false])
  service.stop()
  assert.deepEqual([service.duty(0), service.nextMs], [false, Number.POSITIVE_INFINITY])
  assert.throws(() => service.state, /only the leader/)
  service.start()
  assert.deepEqual([first.scope.isOver, service.state.scope.isOver], [true, false])
})

test('each state ends once, also at a restart, and its requests cannot wait in it again', () => {
  const ended = []
  const owner = new (class extends TermOwner {
    begin = (scope) => scope
    end = (scope) => ended.push(scope.isOver && this.leading === undefined)
  })()
  for (const step of ['stop', 'start', 'start', 'stop', 'stop']) owner[step]()
  assert.deepEqual(ended, [true, true])
})

test("a request's scope ends with the term, even if the same replica leads the next", (t) => {
  const broker = new TestBroker().lead(1)
  t.after(() => broker.close())
  const { role } = broker.agent.context
  const { scope } = role
  broker.port.role('leader', 1)
  broker.run()
  assert.equal(scope.isOver, false)
  broker.lead(2)
  assert.deepEqual([scope.isOver, role.scope.isOver, role.serving], [true, false, true])
})
