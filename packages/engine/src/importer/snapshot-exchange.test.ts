import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MAX_PARTS, PART_BYTES } from './part-window.ts'
import { SnapshotExchange } from './snapshot-exchange.ts'

const SNAPSHOT_BYTES = 1024 * 1024

/** A leader whose snapshot has a fixed size and is filled with the number of the call. */
function connect(beforeRequest = (_request) => {}) {
  let version = 0
  const pair = {
    responses: [],
    startLeader: () =>
      new SnapshotExchange({
        selfId: 'n0',
        snapshot: () => Buffer.alloc(SNAPSHOT_BYTES, ++version),
        leaderId: () => 'n0',
        tell: (message, bytes) => {
          pair.responses.push({ ...message, sizeBytes: bytes.length })
          queueMicrotask(() => pair.follower.onMessage(message, bytes))
        },
      }),
    follower: new SnapshotExchange({
      selfId: 'n1',
      snapshot: undefined,
      leaderId: () => 'n0',
      tell: (message, bytes) => {
        beforeRequest(message)
        queueMicrotask(() => pair.leader.onMessage(message, bytes))
      },
    }),
  }
  pair.leader = pair.startLeader()
  return pair
}

const nextTurn = () => new Promise((resolve) => setImmediate(resolve))
const versionsIn = (bytes) => [...new Set(bytes)]

test('overlapping fetches each get the bytes of one call of `snapshot`', async () => {
  const { follower } = connect()
  const fetched = await Promise.all([follower.fetch(), follower.fetch()])
  assert.deepEqual(fetched.map(versionsIn), [[1], [2]])
})

test('a fetch starts again when its source restarts between two parts', async () => {
  let requests = 0
  const pair = connect(() => {
    if (++requests === 2) pair.leader = pair.startLeader()
  })
  assert.deepEqual(versionsIn(await pair.follower.fetch()), [2])
})

test('a fetch waits longer each time, so that a slow `snapshot` is fetched', async (context) => {
  const snapshotMs = 5_000
  // Only timeouts that are shorter than the call of `snapshot` expire.
  context.mock.method(AbortSignal, 'timeout', (timeoutMs) => {
    const timeout = new AbortController()
    if (timeoutMs < snapshotMs) queueMicrotask(() => timeout.abort())
    return timeout.signal
  })
  assert.deepEqual(versionsIn(await connect().follower.fetch()), [4])
})

test('a fetch that a later one has displaced gets an error and no bytes', () => {
  const { leader, responses } = connect()
  const request = { type: 'memberSnapshotAsk', from: 'n1', to: 'n0', term: 0 }
  leader.onMessage({ ...request, id: 1, offset: 0 })
  leader.onMessage({ ...request, id: 2, offset: 0 })
  leader.onMessage({ ...request, id: 1, offset: 256 * 1024 })
  const response = responses.find(({ offset }) => offset > 0)
  assert.match(response.refusal, /fetch it again/)
  assert.equal(response.sizeBytes, 0)
})

/** Fetches 100 parts in virtual time. A part occupies the link for `partMs`. */
async function transfer(context, { roundTripMs, partMs, loses = (_count) => false }) {
  const snapshot = Buffer.alloc(100 * PART_BYTES - 1, 'a pattern of 23 letters')
  let [nowMs, freeMs, count, mostParts, fetched] = [0, 0, 0, 0, undefined]
  const [events, timeouts] = [[], []]
  context.mock.method(performance, 'now', () => nowMs)
  context.mock.method(AbortSignal, 'timeout', () => {
    timeouts.push(new AbortController())
    return timeouts.at(-1).signal
  })
  const tell = (message, bytes) => {
    freeMs = Math.max(freeMs, nowMs) + partMs
    if (!loses(++count)) events.push({ atMs: freeMs + roundTripMs, message, bytes })
    mostParts = Math.max(mostParts, events.length)
  }
  const leaderId = () => 'n0'
  const leader = new SnapshotExchange({ selfId: 'n0', snapshot: () => snapshot, leaderId, tell })
  const ask = (message) => leader.onMessage(message)
  const follower = new SnapshotExchange({
    selfId: 'n1',
    electionTimeoutMs: 300,
    leaderId,
    tell: ask,
  })
  void follower.fetch().then((bytes) => (fetched = bytes))
  for (await nextTurn(); fetched === undefined; await nextTurn()) {
    const event = events.shift()
    nowMs = event?.atMs ?? nowMs + 1_000
    if (event === undefined) timeouts.at(-1).abort()
    else follower.onMessage(event.message, event.bytes)
  }
  assert.ok(snapshot.equals(fetched))
  return { roundTrips: nowMs / roundTripMs, mostParts, count }
}

test('a distant source has several parts in flight', async (context) => {
  const { roundTrips, mostParts } = await transfer(context, { roundTripMs: 60, partMs: 0 })
  assert.ok(roundTrips <= 12, `${roundTrips} round trips`)
  assert.equal(mostParts, MAX_PARTS)
})

test('parts do not queue on a slow link, which Raft needs too', async (context) => {
  const { mostParts } = await transfer(context, { roundTripMs: 1, partMs: 200 })
  assert.ok(mostParts <= 3, `${mostParts} parts`)
})

test('a lost part is requested again, also shortly before the end', async (context) => {
  const loses = (count) => count === 40 || count === 99
  assert.equal((await transfer(context, { roundTripMs: 60, partMs: 0, loses })).count, 102)
})
