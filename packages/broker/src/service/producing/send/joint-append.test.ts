import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JointAppend } from './joint-append.ts'

/** `steps` are places in the order in which their lookups end, with `!` for a failure, `=` for a duplicate. */
function outcomesOf(steps, { isFull = false, endsTerm = false } = {}) {
  const [scope, outcomes] = [{ isOver: false }, []]
  const appendBatch = (_slot, bytes, onDone) => {
    const count = isFull ? 0 : bytes.length / 32
    if (count > 0) onDone(Array.from({ length: count }, (_, at) => ({ ok: true, queueOffset: at })))
    return count > 0
  }
  const joint = new JointAppend({ port: { appendBatch }, role: { scope } }, steps.length)
  scope.isOver = endsTerm
  for (const [digit, mark] of steps) {
    const place = Number(digit)
    outcomes[place] = mark
    if (mark !== undefined) joint.end(place, mark === '=')
    else {
      joint.appendAt(place)(0, Buffer.alloc(32), (result) => {
        outcomes[place] = result.ok ? result.queueOffset : result.code
        joint.end(place, result.ok)
      })
    }
  }
  return outcomes
}

test('messages are stored in the order of their call, up to the first failure', () => {
  assert.deepEqual(outcomesOf(['2', '1=', '3', '0']), [0, '=', 1, 2])
  assert.deepEqual(outcomesOf(['3', '0', '2!', '1']), [0, 1, '!', 'BUSY'])
  assert.deepEqual(outcomesOf(['1', '0'], { isFull: true }), ['BUSY', 'BUSY'])
  assert.deepEqual(outcomesOf(['1', '0'], { endsTerm: true }), ['NOT_LEADER', 'NOT_LEADER'])
})
