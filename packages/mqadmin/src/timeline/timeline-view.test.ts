import assert from 'node:assert/strict'
import { test } from 'node:test'
import { timelineSections } from './timeline-view.ts'

test('a due time outside the calendar is shown as a timestamp', () => {
  for (const dueMs of [0, -1, Number.MAX_SAFE_INTEGER]) {
    const message = { status: 'TIMER_PENDING', dueMs }
    const events = [{ kind: 'TIMER_SET', timeMs: 1, dueMs }]
    const timeline = { topic: 'T', message, groups: [], events, missing: [] }
    const [{ fields }, { rows }] = timelineSections(timeline, [])
    const due = `due at timestamp ${dueMs}`
    assert.deepEqual(fields, [['Status', `TIMER_PENDING: waiting for its delivery time, ${due}`]])
    assert.equal(rows[0].at(-1), due)
  }
})
