import assert from 'node:assert/strict'
import { test } from 'node:test'
import { copiesOf, nextStep } from './membership-steps.ts'

/** A letter for each replica: `d` has data, `w` is a witness; capitals are down. */
function viewOf(roles) {
  const members = [...roles].map((role, at) => ({
    id: `n${at}`,
    address: `h${at}:1`,
    votes: true,
    connected: role === role.toLowerCase(),
    behindBytes: 0,
    ...(role.toLowerCase() === 'w' && { witness: true }),
  }))
  return { leaderId: 'n0', leads: true, changing: false, members }
}

const first = (roles, id, by) => nextStep({ kind: 'replace', id, by }, viewOf(roles), true)
const N3 = { id: 'n3', address: 'h3:1' }

test('a dead data replica beside a witness is removed only after its successor has joined', () => {
  assert.deepEqual(first('dDw', 'n1', N3).change, { kind: 'add', ...N3 })
  assert.deepEqual(first('ddW', 'n2', N3).change, { kind: 'remove', id: 'n2' })
  assert.match(first('dDw', 'n1', { ...N3, id: 'n1' }).reason, /give the new replica another id/)
})

test('a witness replaces a data replica only if enough of them remain', () => {
  const witness = { ...N3, witness: true }
  assert.deepEqual(first('ddd', 'n2', witness).change, { kind: 'add', ...witness })
  assert.match(first('ddw', 'n1', witness).reason, /2 of 3 voters would be witnesses/)
})

test('only running and admitted data replicas are copies', () => {
  const { members } = viewOf('ddw')
  assert.equal(copiesOf(members), 2)
  assert.equal(copiesOf(viewOf('dDw').members), 1)
  assert.equal(copiesOf(members.with(1, { ...members[1], recovering: true })), 1)
})
