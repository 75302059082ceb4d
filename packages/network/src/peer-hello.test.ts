import assert from 'node:assert/strict'
import { test } from 'node:test'
import { asHello, helloMismatch, witnessMismatch } from './peer-hello.ts'

const COMMON = { version: 2, group: 'g', segmentBytes: 1, maxEntryBytes: 1, sqsQueues: true }
const ours = (more) => ({ ...COMMON, selfId: 'n0', targetId: 'n2', ...more })
const theirs = (more) => asHello({ ...COMMON, selfId: 'n2', targetId: 'n0', ...more })
const mismatch = (own, other) => witnessMismatch(ours(own), theirs(other))

test('a release before 0.7.0 is rejected with the ways to upgrade', () => {
  for (const sqsQueues of [undefined, false, 'true']) {
    assert.match(
      helloMismatch(ours({}), theirs({ sqsQueues, derivedGroups: true })),
      /^n2 runs a release before 0\.7\.0.*to 0\.7\.0 first, or stop them all/,
    )
  }
  assert.equal(helloMismatch(ours({}), theirs({})), undefined)
})

test('settings must name the same witnesses, but a membership configuration may be outdated', () => {
  assert.equal(mismatch({ witnesses: ['n2'] }, { witnesses: ['n2'] }), undefined)
  assert.match(
    mismatch({ witnesses: ['n1'] }, { witnesses: [] }),
    /its witnesses are none, ours n1/,
  )
  assert.equal(mismatch({ witnesses: ['n1'], listed: true }, { witnesses: [] }), undefined)
  assert.equal(mismatch({ witnesses: [] }, { witnesses: ['n3'], listed: true }), undefined)
  assert.match(
    mismatch({ witnesses: [] }, { witnesses: ['n2'], listed: true }),
    /are n2, ours none/,
  )
  assert.equal(theirs({ witnesses: 'n2' }), undefined)
})

test('a replica of the library does not join brokers', () => {
  const broker = ours({ program: 'broker' })
  assert.match(helloMismatch(broker, theirs({ program: 'library' })), /it is a library/)
  assert.equal(helloMismatch(broker, theirs({})), undefined)
})
