import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LedgerGroup } from './ledger-group-fake.ts'
import { openLedger } from './open-ledger.ts'

const SEGMENT_BYTES = 16 * 1024
const bodies = (fill) => Array.from({ length: 100 }, () => Buffer.alloc(1_000, fill))

async function openGroup(context) {
  const group = await LedgerGroup.open({ segmentBytes: SEGMENT_BYTES }, false, 'n2')
  context.after(() => group.close())
  return group
}

test('a witness keeps what a follower lacks, passes it on, and then deletes it', async (context) => {
  const group = await openGroup(context)
  const leader = await group.leader()
  const leaderId = leader.status().selfId
  const followerId = leaderId === 'n0' ? 'n1' : 'n0'
  const keptBytes = () => {
    const { first, end } = group.of('n2').status()
    return first.position > 0 ? end.position - first.position : Number.POSITIVE_INFINITY
  }
  await leader.appendAll(bodies(1))
  await group.until(() => keptBytes() <= 2 * SEGMENT_BYTES)
  await group.stop(followerId)
  const last = (await leader.appendBatch(bodies(2))).at(-1)
  await group.until(() => keptBytes() > 100_000)
  await group.stop(leaderId)
  await group.start(followerId)
  const next = await group.leader()
  assert.equal(next.status().selfId, followerId)
  assert.deepEqual(Buffer.from((await next.get(last.index)).body), Buffer.alloc(1_000, 2))
  await group.start(leaderId)
  await group.until(() => keptBytes() <= 2 * SEGMENT_BYTES)
})

test('a witness serves no client, and its role does not change in place', async (context) => {
  const group = await openGroup(context)
  const leader = await group.leader()
  const witness = group.of('n2')
  await assert.rejects(witness.append(Buffer.alloc(1)), { code: 'NOT_LEADER' })
  await assert.rejects(witness.get(0), /is a witness/)
  await assert.rejects(witness.trimPrefix(0), /is a witness/)
  await assert.rejects(leader.transferLeadership('n2'), /n2 is a witness/)
  const members = leader.members().map(({ id, host, port }) => ({ id, host, port }))
  assert.deepEqual(
    leader.members().map((one) => one.witness),
    [undefined, undefined, true],
  )
  await assert.rejects(leader.addMember(members[2]), /a role never changes in place/)
  await group.stop('n2')
  await assert.rejects(group.start('n2', { members }), /witness-n2 is the store of a witness/)
})

test('a Raft group with too many witnesses is rejected with the reason', async () => {
  const open = (roles, options) => {
    const members = [...roles].map((role, at) => {
      return { id: `n${at}`, host: '127.0.0.1', port: 1 + at, witness: role === 'w' }
    })
    return openLedger({ directory: '/nonexistent', members, ...options })
  }
  await assert.rejects(
    open('dww'),
    /2 of 3 voters would be witnesses, so older entries would have no second copy/,
  )
  await assert.rejects(open('dw'), /1 of 2 voters would be a witness/)
  await assert.rejects(open('ddww'), /there must be more data replicas than witnesses/)
  await assert.rejects(open('ddw', { preferredLeaderId: 'n2' }), /"n2" is a witness/)
})
