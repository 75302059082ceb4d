import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TransferRequests } from './transfer-requests.ts'

function pair(leader = {}) {
  const [seen, replicas] = [[], {}]
  const group = {
    groupView: { leaderId: 'n0', members: [{ id: 'n0' }, { id: 'n1' }] },
    sendForeign: (to, message) => replicas[to].onMessage(message.from, message),
  }
  for (const selfId of ['n0', 'n1']) {
    const replica = { term: 1, ...(selfId === 'n0' && leader) }
    const log = { replica, transfer: (id) => seen.push(`${selfId} transfers to ${id}`) }
    const onFailed = (reason) => seen.push(`${selfId}: ${reason}`)
    replicas[selfId] = new TransferRequests({ selfId, log, group, onFailed })
  }
  return { seen, ...replicas }
}

test('a follower forwards a request, and a failure returns to whoever asked', () => {
  const { seen, n0, n1 } = pair()
  for (const asker of [n1, n0]) {
    asker.request(2)
    n0.onEnded(false, 'too late')
  }
  assert.deepEqual(seen, [
    'n0 transfers to n1',
    'n1: too late',
    'n0 transfers to n1',
    'n0: too late',
  ])
})

test('a request from another term, or during a transfer, starts nothing', () => {
  const [later, busy] = [pair({ term: 2 }), pair({ handingOver: true })]
  later.n1.request(2)
  busy.n1.request(2)
  assert.deepEqual([later.seen, busy.seen], [[], ['n1: another transfer is in progress']])
})
