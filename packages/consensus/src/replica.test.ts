import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LedgerError } from '@ringledger/base'
import { blankNeeded, ENTRY_HEADER_BYTES } from '@ringledger/protocol'
import { ClaimRefusal } from './entry-writer.ts'
import {
  ARENA_BYTES,
  MAX_ENTRY_BYTES,
  OtherLog,
  SEGMENT_BYTES,
  TestReplica,
} from './replica-fake.ts'

/** The file of `node` must have the same content as the other log. */
function assertSameFile(node: TestReplica, other: OtherLog): void {
  assert.equal(node.halted, '')
  assert.equal(node.storage.end.endPosition, other.end)
  assert.ok(node.storage.file.subarray(0, other.end).equals(other.bytes(0, other.end)))
}

/** Appends entries of `term` until the log is three laps longer. */
function fillLaps(other: OtherLog, term: number): void {
  const end = other.end + 3 * ARENA_BYTES
  for (let size = 500; other.end < end; size = (size + 777) % 3900) other.append(term, size)
}

/** A leader whose connection to `n2` no longer sends the bytes in its queue. */
function leaderWithStuckPeer(): TestReplica {
  const node = new TestReplica()
  node.elect()
  node.settle(['n1', 'n2'])
  node.peers.stuck.add('n2')
  node.append(3000)
  node.settle()
  assert.ok(node.arena.pinned < node.replica.endPosition, 'a socket holds bytes of the arena')
  return node
}

/** Another node becomes leader of `term`, with all entries that this node has. */
function depose(node: TestReplica, term: number): OtherLog {
  const other = new OtherLog()
  other.adopt(node, node.replica.endPosition)
  const { end } = other
  other.append(term, 100)
  other.send(node, 'n1', term, end, other.end)
  node.replica.endTurn()
  node.storage.run(node.replica)
  assert.equal(node.replica.leading, false)
  assert.equal(node.replica.endPosition, other.end)
  return other
}

test('entries appended before a message that ends the term are in the log with that term', () => {
  const node = new TestReplica()
  node.elect()
  const { term } = node.replica
  const end = node.append(100)
  // The entry is not published yet when the node hears of a higher term.
  node.receive({
    type: 'preVoteReply',
    from: 'n1',
    to: 'n0',
    term: term + 1,
    nextTerm: term + 2,
    askedTick: 0,
    granted: false,
    reason: 'termBehind',
  })
  assert.equal(node.replica.leading, false)
  assert.equal(node.roles.at(-1)?.role, 'follower')
  const status = node.replica.raft.status()
  assert.deepEqual([status.endPosition, status.lastTerm], [end, term])
  node.storage.run(node.replica)
  assert.deepEqual([node.storage.end.endPosition, node.storage.end.lastTerm], [end, term])
})

test('a former leader follows through whole laps once its sockets have sent what they had', () => {
  const node = leaderWithStuckPeer()
  const other = depose(node, 9)
  node.peers.drain('n2')
  fillLaps(other, 9)
  other.stream(node, 'n1', 9)
  assertSameFile(node, other)
  assert.deepEqual(node.peers.dropped, [])
})

test('a former leader disconnects a peer that never reads what it was sent', () => {
  const node = leaderWithStuckPeer()
  const other = depose(node, 9)
  fillLaps(other, 9)
  other.stream(node, 'n1', 9)
  assertSameFile(node, other)
  assert.deepEqual(
    node.peers.dropped.map(({ id }) => id),
    ['n2'],
  )
})

test('bytes of a truncated tail that a socket still has to send are not overwritten: the peer is disconnected', () => {
  const node = leaderWithStuckPeer()
  const kept = node.replica.endPosition
  node.append(2000, 7)
  node.replica.endTurn()
  node.storage.run(node.replica)
  const other = new OtherLog()
  other.adopt(node, kept)
  other.append(9, 3000)
  other.send(node, 'n1', 9, kept, other.end)
  node.replica.endTurn()
  node.storage.run(node.replica)
  assert.equal(node.replica.endPosition, kept)
  other.stream(node, 'n1', 9)
  assertSameFile(node, other)
  assert.deepEqual(
    node.peers.dropped.map(({ id }) => id),
    ['n2'],
  )
})

function eventsHandled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

function endAfter(node: TestReplica, bodyBytes: number): number {
  const { endPosition } = node.replica
  const entryBytes = ENTRY_HEADER_BYTES + bodyBytes
  const padding = blankNeeded(endPosition % SEGMENT_BYTES, entryBytes, SEGMENT_BYTES)
  return endPosition + padding + entryBytes
}

/** At first no majority responds; then one does, and the node leads a later term. */
function leadAgain(node: TestReplica): void {
  const { term } = node.replica
  for (let ticks = 0; ticks < 100 && node.replica.leading; ticks++) node.replica.tick()
  assert.equal(node.replica.leading, false)
  node.elect()
  assert.ok(node.replica.term > term)
  assert.equal(node.halted, '')
}

test('a leader whose disk is full appends its next barrier in the space that clients may not fill', () => {
  const node = new TestReplica()
  node.elect()
  node.settle(['n1', 'n2'])
  node.storage.full = true
  const durable = node.storage.end.endPosition
  for (const bodyBytes of [500, 0]) {
    while (node.replica.claim(bodyBytes) >= 0) {
      node.replica.seal()
      node.settle(['n1', 'n2'])
    }
  }
  assert.equal(node.replica.committedPosition, node.replica.endPosition)
  assert.equal(node.storage.end.endPosition, durable)
  const { endPosition } = node.replica
  leadAgain(node)
  assert.ok(node.replica.endPosition > endPosition)
  node.storage.full = false
  node.settle()
  assert.equal(node.storage.end.endPosition, node.replica.endPosition)
})

test('a leader that is elected again appends its barrier in place of what a stuck socket still has to send', () => {
  const node = leaderWithStuckPeer()
  const limit = node.arena.pinned + ARENA_BYTES
  for (const bodyBytes of [500, 0]) {
    while (endAfter(node, bodyBytes) <= limit) {
      node.append(bodyBytes)
      node.settle()
    }
  }
  assert.deepEqual(node.peers.dropped, [])
  leadAgain(node)
  assert.equal(node.storage.end.lastTerm, node.replica.term)
  assert.deepEqual(
    node.peers.dropped.map(({ id }) => id),
    ['n2'],
  )
})

test('entries accepted in the same turn as a truncation are written before it', () => {
  const node = new TestReplica()
  const older = new OtherLog()
  const shared = older.append(3, 100)
  older.append(4, 200)
  const newer = new OtherLog()
  newer.append(3, 100)
  newer.append(5, 300)
  // Messages of both leaders were waiting in the sockets, as after a process was stopped for a
  // while.
  older.send(node, 'n1', 4, 0, older.end)
  newer.send(node, 'n2', 5, shared, newer.end)
  node.replica.endTurn()
  node.storage.run(node.replica)
  assert.equal(node.replica.endPosition, shared)
  newer.stream(node, 'n2', 5)
  assertSameFile(node, newer)
})

/** A follower of `n1` with committed entries of term 3, and the log of its leader. */
function committedFollower(): { node: TestReplica; other: OtherLog } {
  const node = new TestReplica()
  const other = new OtherLog()
  for (let entries = 0; entries < 4; entries++) other.append(3, 100)
  other.stream(node, 'n1', 3)
  node.receive({ ...other.message('n1', 3, other.end, other.end), commitPosition: other.end })
  assert.equal(node.replica.committedPosition, other.end)
  return { node, other }
}

test('a node leaves the group rather than follow a leader that lost what is committed', () => {
  const { node, other } = committedFollower()
  const lost = new OtherLog()
  for (let entries = 0; entries < 3; entries++) lost.append(3, 100)
  const { end } = lost
  lost.append(5, 300)
  lost.send(node, 'n2', 5, end, lost.end)
  assert.match(node.halted, /lost acknowledged entries/)
  node.storage.run(node.replica)
  assert.equal(node.storage.end.endPosition, other.end)
})

test('a node also leaves the group if that leader has appended more since the logs differ', () => {
  const { node } = committedFollower()
  const lost = new OtherLog()
  for (let entries = 0; entries < 2; entries++) lost.append(3, 100)
  for (let entries = 0; entries < 2; entries++) lost.append(5, 100)
  const { end } = lost
  lost.append(5, 100)
  // Its entries are as long as those here, so that every position is the end of an entry in both
  // logs.
  lost.send(node, 'n2', 5, end, lost.end)
  assert.match(node.halted, /lost acknowledged entries/)
})

test('entries that are already committed here can be sent again without harm', () => {
  const { node, other } = committedFollower()
  const { end } = other
  other.append(3, 50)
  other.send(node, 'n1', 3, 0, other.end)
  node.replica.endTurn()
  node.storage.run(node.replica)
  assert.ok(other.end > end)
  assertSameFile(node, other)
})

test('a peer that does not read is disconnected, and gets what it missed from the files', async () => {
  const node = leaderWithStuckPeer()
  const begin = node.arena.pinned
  while (node.peers.dropped.length === 0) {
    node.append(1000)
    node.settle()
    assert.ok(node.replica.endPosition < 2 * ARENA_BYTES)
  }
  assert.deepEqual(node.peers.dropped, [{ id: 'n2', reason: 'too slow' }])
  while (node.arena.oldest < begin + ARENA_BYTES / 4) {
    node.append(1000)
    node.settle()
  }
  node.peers.stuck.delete('n2')
  node.replica.onPeerDisconnected('n2')
  node.replica.onPeerConnected('n2')
  node.peers.sent.length = 0
  const { endPosition } = node.replica
  let reads = 0
  let reached = begin
  node.accept('n2', reached)
  while (reached < endPosition) {
    node.replica.endTurn()
    await eventsHandled()
    assert.ok(node.reader.reads.length <= 1, 'one read per peer')
    for (const read of node.reader.reads.splice(0)) {
      reads += 1
      // The first read fails. It is tried again in a later turn, and nothing is skipped.
      const { wakes } = node
      read.finish(reads === 1 ? new Error('EIO') : undefined)
      await eventsHandled()
      assert.equal(node.wakes, reads === 1 ? wakes : wakes + 1)
    }
    for (const { to, message, payload } of node.peers.sent.splice(0)) {
      if (to !== 'n2' || message.type !== 'append' || payload.length === 0) continue
      assert.equal(message.prevPosition, reached)
      reached = message.endPosition
      assert.ok(payload.equals(node.storage.file.subarray(message.prevPosition, reached)))
    }
    node.accept('n2', reached)
  }
  assert.ok(reads > 2)
  assert.match(node.log.join(), /reading the log for n2 failed: EIO/)
})

test('a read that loses the race with a trim is no error, but any other missing file is', async () => {
  for (const isTrimmed of [true, false]) {
    const node = new TestReplica()
    node.elect()
    node.settle()
    const begin = node.replica.endPosition
    node.accept('n2', begin)
    node.peers.stuck.add('n2')
    while (node.arena.oldest < begin + ARENA_BYTES / 4) {
      node.append(1000)
      node.settle()
    }
    node.peers.stuck.delete('n2')
    node.replica.onPeerDisconnected('n2')
    node.replica.onPeerConnected('n2')
    node.accept('n2', begin)
    node.replica.endTurn()
    await eventsHandled()
    if (isTrimmed) node.replica.expectTrim(node.arena.oldest)
    node.reader.reads.shift().finish(new LedgerError('BAD_REQUEST', 'no such position'))
    await eventsHandled()
    assert.equal(/reading the log for n2 failed/.test(node.log.join()), !isTrimmed)
  }
})

test('a peer that is far behind gets a limited amount per tick while clients write', async () => {
  const node = new TestReplica()
  node.elect()
  node.replica.tick()
  while (node.replica.endPosition < 900 * 1024) {
    node.append(2000)
    node.settle()
  }
  node.replica.tick()
  let reached = 0
  const serve = async (): Promise<number> => {
    const before = reached
    for (let reads = 1; reads > 0;) {
      node.accept('n2', reached)
      node.replica.endTurn()
      await eventsHandled()
      const under = node.reader.reads.splice(0)
      reads = under.length
      for (const { to, finish } of under) {
        reached = to
        finish()
      }
      await eventsHandled()
      node.peers.sent.length = 0
    }
    return reached - before
  }
  const first = await serve()
  assert.ok(first >= 400 * 1024 && first < 410 * 1024, `${first} bytes in a tick`)
  assert.equal(await serve(), 0)
  node.replica.tick()
  assert.ok((await serve()) > 0)
})

test('a leader with a corrupt entry steps down only when it can commit nothing', async () => {
  const node = new TestReplica()
  node.elect()
  while (node.replica.endPosition < 2 * ARENA_BYTES) {
    node.append(2000)
    node.settle()
  }
  const { term } = node.replica
  const failReadsForN2 = async (inEachTick: () => void): Promise<void> => {
    for (let ticks = 0; ticks < 200 && node.replica.leading; ticks++) {
      node.accept('n2', 0)
      inEachTick()
      node.replica.tick()
      node.replica.endTurn()
      await eventsHandled()
      for (const read of node.reader.reads.splice(0)) read.finish(new LedgerError('CORRUPT', 'crc'))
      await eventsHandled()
    }
  }
  await failReadsForN2(() => {})
  await failReadsForN2(() => {
    node.settle()
    node.append(100)
  })
  assert.ok(node.replica.leading, 'neither an idle leader nor one that commits with n1')
  await failReadsForN2(() => {})
  const { role, lastElectionReason, ...status } = node.replica.raft.status()
  assert.deepEqual([role, status.term], ['follower', term])
  assert.match(lastElectionReason, /corrupt here/)
  for (let ticks = 0; ticks < 60; ticks++) node.replica.tick()
  assert.equal(node.replica.raft.role, 'follower', 'it leaves the election to the others')
})

test('entries whose read ends in a later term are not sent', async () => {
  const node = new TestReplica()
  node.elect()
  while (node.replica.endPosition < 2 * ARENA_BYTES) {
    node.append(2000)
    node.settle()
  }
  node.accept('n2', 0)
  node.replica.endTurn()
  await eventsHandled()
  const [read] = node.reader.reads
  assert.ok(read !== undefined)
  leadAgain(node)
  node.peers.sent.length = 0
  read.finish()
  await eventsHandled()
  assert.deepEqual(node.peers.sent, [])
})

test('a rejected claim says why', () => {
  const node = new TestReplica()
  node.elect()
  assert.equal(node.replica.claim(MAX_ENTRY_BYTES), ClaimRefusal.TOO_LARGE)
  node.settle(['n1', 'n2'])
  // No peer responds: at most half an arena may wait to be committed.
  while (node.replica.claim(1000) >= 0) {
    node.replica.seal()
    node.replica.endTurn()
    node.storage.run(node.replica)
  }
  assert.equal(node.replica.claim(1000), ClaimRefusal.BUSY)
  const waiting = node.replica.endPosition - node.replica.committedPosition
  assert.ok(Math.abs(waiting - ARENA_BYTES / 2) < 1100)
  node.accept('n1', node.replica.endPosition)
  assert.ok(node.replica.claim(1000) >= 0)
  node.replica.transfer('n2')
  assert.equal(node.replica.claim(1000), ClaimRefusal.HANDING_OVER)
})

test('entries that were taken back leave no trace on disk, at peers or in later entries', () => {
  const node = new TestReplica({ peerIds: [] })
  for (let ticks = 0; ticks < 5; ticks++) node.replica.tick()
  node.storage.run(node.replica)
  const kept: number[] = []
  for (let round = 0; round < 200; round++) {
    const before = node.replica.end
    // This also reaches the ends of segments and laps, so that padding and ends of laps are rolled
    // back, too.
    for (let size = 0; size < 3000; size += 500 + round) node.append(size, 0xee)
    node.replica.takeBack(before)
    kept.push(node.append((round * 331) % 1500, 0x11))
    node.replica.endTurn()
    node.storage.run(node.replica)
    assert.equal(node.commits.at(-1), kept.at(-1))
  }
  const { endPosition } = node.storage.end
  assert.equal(endPosition, node.replica.endPosition)
  assert.ok(endPosition > 2 * ARENA_BYTES)
  assert.equal(node.storage.file.subarray(0, endPosition).indexOf(Buffer.alloc(16, 0xee)), -1)
})

test('with ASYNC_FLUSH, an entry counts for the commit once the kernel has it', () => {
  const node = new TestReplica({ syncBeforeAck: false, writeBeforeAck: true })
  node.elect()
  const end = node.append(100)
  node.replica.endTurn()
  node.accept('n1', end)
  assert.equal(node.replica.committedPosition, 0)
  assert.ok(node.replica.awaitsOwnDisk)
  node.replica.onWritten(end)
  assert.equal(node.replica.committedPosition, end)
})

test('a barrier reports the power loss of its leader or of a voter', () => {
  for (const [isOwn, isOfVoter] of [
    [false, false],
    [true, false],
    [false, true],
  ]) {
    const node = new TestReplica({ hasLostPower: isOwn })
    node.elect({ hasLostPower: isOfVoter })
    assert.deepEqual(node.lossTerms, isOwn || isOfVoter ? [1] : [])
  }
})

test('votes report a power loss until a barrier after it has committed', () => {
  for (const commits of [false, true]) {
    const node = new TestReplica({ hasLostPower: true })
    node.elect()
    node.settle(commits ? ['n1'] : [])
    const log = { lastTerm: 1, endPosition: node.replica.endPosition }
    node.receive({ type: 'vote', from: 'n2', to: 'n0', term: 2, transfer: true, ...log })
    node.storage.run(node.replica)
    const [{ message }] = node.peers.take('voteReply')
    assert.deepEqual([message.granted, message.hasLostPower === true], [true, !commits])
  }
})

test("without syncBeforeAck, memory counts for the commit, but readers see only what is on the node's own disk", () => {
  const node = new TestReplica({ syncBeforeAck: false })
  node.elect()
  node.settle()
  const seen = node.commits.at(-1)
  const end = node.append(100)
  node.replica.endTurn()
  node.accept('n1', end)
  assert.equal(node.replica.committedPosition, end)
  assert.equal(node.commits.at(-1), seen)
  node.storage.run(node.replica)
  assert.equal(node.commits.at(-1), end)
})

test("readers that may do so see what the followers have committed before the leader's own sync", () => {
  for (const readsUnsynced of [false, true]) {
    const node = new TestReplica({ readsUnsynced })
    node.elect()
    node.settle(['n1', 'n2'])
    const before = node.arena.committed
    const end = node.append(100)
    node.append(100)
    node.replica.endTurn()
    node.accept('n1', end)
    assert.equal(node.arena.committed, before)
    node.accept('n2', end)
    assert.equal(node.arena.committed, readsUnsynced ? end : before)
    assert.equal(node.arena.durable, before)
  }
})

test('a deposed leader keeps the unsynced entries that it has shown, and shows no further ones', () => {
  const node = new TestReplica({ readsUnsynced: true })
  node.elect()
  node.settle(['n1', 'n2'])
  const shown = node.append(100)
  node.append(200)
  node.replica.endTurn()
  for (const id of ['n1', 'n2']) node.accept(id, shown)
  const other = new OtherLog()
  other.adopt(node, shown)
  other.append(9, 300)
  other.send(node, 'n1', 9, shown, other.end)
  node.replica.endTurn()
  assert.equal(node.arena.committed, shown)
  node.storage.run(node.replica)
  const append = { ...other.message('n1', 9, shown, other.end), commitPosition: other.end }
  node.receive(append, other.bytes(shown, other.end))
  node.replica.endTurn()
  assert.equal(node.replica.committedPosition, other.end)
  assert.equal(node.arena.committed, shown)
  node.storage.run(node.replica)
  assert.equal(node.arena.committed, other.end)
  assertSameFile(node, other)
})

test('with SYNC_FLUSH, neither the memory of this node nor that of a follower counts', () => {
  const node = new TestReplica()
  node.elect()
  node.settle()
  const before = node.replica.committedPosition
  const end = node.append(100)
  node.replica.endTurn()
  node.accept('n1', before)
  assert.equal(node.replica.committedPosition, before)
  node.storage.run(node.replica)
  assert.equal(node.replica.committedPosition, before)
  node.accept('n1', end)
  assert.equal(node.replica.committedPosition, end)
})

test('a leader awaits its own disk once only that is missing for a majority, a follower always', () => {
  const node = new TestReplica()
  node.elect()
  node.settle(['n1', 'n2'])
  const end = node.append(100)
  node.replica.endTurn()
  assert.equal(node.replica.awaitsOwnDisk, false, 'the others have to answer first')
  node.accept('n1', end)
  assert.equal(node.replica.awaitsOwnDisk, true)
  node.accept('n2', end)
  assert.equal(node.replica.committedPosition, end)
  assert.equal(node.replica.awaitsOwnDisk, true, 'its readers wait')
  node.storage.run(node.replica)
  assert.equal(node.replica.awaitsOwnDisk, false)
  depose(node, 9)
  assert.equal(node.replica.awaitsOwnDisk, true)
})

test('segments that were deleted just before a reset do not move the start of the new log', () => {
  const node = new TestReplica()
  const other = new OtherLog()
  for (let count = 0; count < 6; count++) other.append(1, 4000)
  other.stream(node, 'n1', 1)
  const start = { firstPosition: 3 * SEGMENT_BYTES, firstIndex: 12 }
  node.receive({ type: 'install', from: 'n1', to: 'n0', term: 1, round: 1, ...start })
  node.replica.onTrimmed(SEGMENT_BYTES, 4, Number.POSITIVE_INFINITY)
  node.storage.run(node.replica)
  assert.equal(node.halted, '')
  assert.equal(node.replica.raft.status().firstPosition, start.firstPosition)
  assert.equal(node.storage.first, start.firstPosition)
})

test('a reset does not show the uncommitted entries of the old log to readers', () => {
  const node = new TestReplica()
  node.elect()
  node.settle(['n1', 'n2'])
  node.append(100)
  node.replica.endTurn()
  node.storage.run(node.replica)
  const shown = node.commits.length
  const start = { firstPosition: 3 * SEGMENT_BYTES, firstIndex: 12 }
  node.receive({ type: 'install', from: 'n1', to: 'n0', term: 9, round: 1, ...start })
  node.storage.run(node.replica)
  assert.deepEqual(node.commits.slice(shown), [start.firstPosition])
})
