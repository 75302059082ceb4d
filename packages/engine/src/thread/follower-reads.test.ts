import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FollowerReads } from './follower-reads.ts'

/** A new process of the follower n1, with one read sent to the leader n0. */
function followerWithRead() {
  const requests = []
  const confirmed = []
  const reads = new FollowerReads({
    selfId: 'n1',
    leaderId: () => 'n0',
    canAsk: () => true,
    send: (_to, message) => requests.push(message),
    readHere: () => assert.fail('a follower confirms no read'),
    confirm: (token) => confirmed.push(token),
  })
  reads.add(7)
  reads.start()
  const respond = (from, id) => {
    reads.onMessage(from, { type: 'memberReadAnswer', from, to: 'n1', term: 0, id, position: 100 })
    reads.complete(100)
  }
  return { id: requests[0].id, respond, confirmed }
}

test('a response to the previous process of a follower confirms no read', () => {
  const previous = followerWithRead()
  const { id, respond, confirmed } = followerWithRead()
  respond('n0', previous.id)
  assert.deepEqual(confirmed, [])
  respond('n0', id)
  assert.deepEqual(confirmed, [7])
})

test('only the replica that was asked confirms a read', () => {
  const { id, respond, confirmed } = followerWithRead()
  respond('n2', id)
  assert.deepEqual(confirmed, [])
  respond('n0', id)
  assert.deepEqual(confirmed, [7])
})
