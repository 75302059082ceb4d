import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { NO_IDENTITY } from '@ringledger/base'
import * as fc from 'fast-check'
import { PeerBatch } from './peer-batch.ts'
import { decodePacked, encodePacked } from './peer-codec.ts'
import { PEER_HEADER_BYTES, PeerFrameType, writePeerHeader } from './peer-frame.ts'
import { PEER_PROTOCOL_VERSION } from './peer-hello.ts'
import { PeerHub, type PeerHubHandlers, type PeerHubOptions } from './peer-hub.ts'
import { dial } from './testing.ts'

/** A hub that reports what happens as events. */
interface Node {
  readonly hub: PeerHub
  readonly events: EventEmitter
  readonly lines: string[]
}

async function startNode(
  t: TestContext,
  selfId: string,
  options: Partial<PeerHubOptions> = {},
  handlers: Partial<PeerHubHandlers<never>> = {},
): Promise<Node> {
  const events = new EventEmitter()
  const lines: string[] = []
  const hub = new PeerHub(
    {
      selfId,
      group: 'g',
      segmentBytes: 1024,
      maxEntryBytes: 512,
      host: '127.0.0.1',
      port: 0,
      peers: [],
      log: (_level, line) => {
        lines.push(line)
        events.emit('line', line)
      },
      ...options,
    },
    {
      onMessage: (from, message, payload, start, end) =>
        events.emit('message', from, message, Buffer.from(payload.subarray(start, end))),
      onConnected: (id, identity) => {
        events.emit('connected', id)
        events.emit('identity', identity)
      },
      onDisconnected: (id) => events.emit('disconnected', id),
      onFlushed: (id) => events.emit('flushed', id),
      ...handlers,
    },
  )
  await hub.listen()
  t.after(() => hub.close())
  return { hub, events, lines }
}

async function startPair(
  t: TestContext,
  low: Partial<PeerHubOptions> = {},
  high: Partial<PeerHubOptions> = {},
): Promise<{ n0: Node; n1: Node }> {
  const n0 = await startNode(t, 'n0', { peers: [{ id: 'n1', host: '127.0.0.1', port: 1 }], ...low })
  const connected = once(n0.events, 'connected')
  const n1 = await startNode(t, 'n1', {
    peers: [{ id: 'n0', host: '127.0.0.1', port: n0.hub.port }],
    ...high,
  })
  const alsoConnected = once(n1.events, 'connected')
  await Promise.all([connected, alsoConnected])
  return { n0, n1 }
}

/** A HELLO frame as a node of group `g` sends it. */
function helloOf(fields: object): Buffer {
  const batch = new PeerBatch()
  const sizes = { segmentBytes: 1024, maxEntryBytes: 512 }
  const hello = { version: PEER_PROTOCOL_VERSION, group: 'g', sqsQueues: true, ...sizes, ...fields }
  encodePacked(batch, PeerFrameType.hello, hello, 0)
  return Buffer.from(batch.head.subarray(0, batch.sizeBytes))
}

const APPEND = {
  type: 'append',
  from: 'n0',
  to: 'n1',
  term: 7,
  prevPosition: 4096,
  prevTerm: -1,
  endPosition: 104_096,
  lastIndex: 12,
  spans: [
    { term: 6, firstPosition: 0, firstIndex: 0 },
    { term: 7, firstPosition: 4096, firstIndex: 9 },
  ],
  commitPosition: 2 ** 40,
  round: 3,
}

const REPLY = {
  type: 'appendReply',
  from: 'n1',
  to: 'n0',
  term: 7,
  accepted: true,
  matchPosition: 104_096,
  endPosition: 104_096,
  conflictTerm: -1,
  round: 3,
  diskFull: true,
}

/** Waits until the link holds no more pieces. */
async function flushed({ hub, events }: Node, id: string): Promise<void> {
  while (hub.unflushedPosition(id) !== Number.POSITIVE_INFINITY) await once(events, 'flushed')
}

/** Waits until there is a matching log line, if there is none yet. */
async function lineLike(node: Node, expected: RegExp): Promise<void> {
  while (!node.lines.some((line) => expected.test(line))) await once(node.events, 'line')
}

test('an Append arrives with its spans and log bytes, and its reply comes back', async (t) => {
  const { n0, n1 } = await startPair(t)
  const bytes = Buffer.alloc(100_000, 'entry ')
  const arrived = once(n1.events, 'message')
  const pieces = [
    { buffer: bytes, offset: 0, sizeBytes: 60_000, position: 4096 },
    { buffer: bytes, offset: 60_000, sizeBytes: 40_000, position: 64_096 },
  ]
  assert.equal(n0.hub.send('n1', APPEND, pieces), true)
  assert.equal(n0.hub.unflushedPosition('n1'), 4096)
  assert.equal(n0.hub.unflushedPosition(), 4096)
  assert.ok(n0.hub.queuedBytes('n1') > 100_000)
  const [from, received, payload] = await arrived
  assert.equal(from, 'n0')
  assert.deepEqual(received, APPEND)
  assert.ok(bytes.equals(payload))
  const replied = once(n0.events, 'message')
  n1.hub.send('n0', REPLY)
  assert.deepEqual((await replied)[1], REPLY)
  await flushed(n0, 'n1')
  assert.equal(n0.hub.queuedBytes('n1'), 0)
})

test('control messages and unusual ones keep their fields, but get the node ids of the link', async (t) => {
  const { n0, n1 } = await startPair(t)
  const messages = [
    { type: 'preVote', from: 'n0', to: 'n1', term: 3, nextTerm: 4, lastTerm: -1, endPosition: 0 },
    { type: 'voteReply', from: 'n0', to: 'n1', term: 3, granted: false, reason: 'logBehind' },
    { ...APPEND, term: 2 ** 40, spans: [] },
    { ...REPLY, from: 'n0', to: 'n1', term: 2 ** 33, accepted: false },
  ]
  const seen: unknown[] = []
  const all = new Promise<void>((resolve) => {
    n1.events.on('message', (from, message) => {
      assert.equal(from, 'n0')
      seen.push(message)
      if (seen.length === messages.length) resolve()
    })
  })
  for (const message of messages) n0.hub.send('n1', { ...message, from: 'forged', to: 'forged' })
  await all
  assert.deepEqual(seen, messages)
})

test('many batches in flight arrive in order and unchanged, and their pieces are released', async (t) => {
  const { n0, n1 } = await startPair(t, { maxQueuedBytes: 256 * 1024 * 1024 })
  const bytes = Buffer.alloc(1_000_000)
  for (let index = 0; index < bytes.length; index++) bytes[index] = index * 7
  const count = 60
  let arrived = 0
  const all = new Promise<void>((resolve) => {
    n1.events.on('message', (_from, message, payload: Buffer) => {
      assert.equal(message.round, arrived)
      const sizeBytes = 1000 * (arrived % 2 === 0 ? 1 : 900)
      assert.ok(bytes.subarray(arrived, arrived + sizeBytes).equals(payload))
      if (++arrived === count) resolve()
    })
  })
  for (let round = 0; round < count; round++) {
    const sizeBytes = 1000 * (round % 2 === 0 ? 1 : 900)
    const piece = { buffer: bytes, offset: round, sizeBytes, position: round * 1000 }
    const message = { ...APPEND, round }
    assert.ok(n0.hub.send('n1', message, [piece]))
  }
  // Pieces of 1000 bytes are copied, so the lowest one that is held is that of round 1.
  assert.equal(n0.hub.unflushedPosition('n1'), 1000)
  await all
  await flushed(n0, 'n1')
})

test('pieces that are not pinned are sent, but do not count as held', async (t) => {
  const { n0, n1 } = await startPair(t)
  const arrived = once(n1.events, 'message')
  const buffer = Buffer.alloc(50_000, 3)
  n0.hub.send('n1', APPEND, [{ buffer, offset: 0, sizeBytes: 50_000, position: 10, pinned: false }])
  assert.equal(n0.hub.unflushedPosition('n1'), Number.POSITIVE_INFINITY)
  assert.ok(buffer.equals((await arrived)[2]))
})

test('a full queue rejects messages, and a dropped link releases its pieces at once', async (t) => {
  const { n0, n1 } = await startPair(t, { maxQueuedBytes: 1_000_000 })
  const buffer = Buffer.alloc(600_000)
  const piece = { buffer, offset: 0, sizeBytes: 600_000, position: 77 }
  assert.equal(n0.hub.send('n1', APPEND, [piece]), true)
  assert.equal(n0.hub.send('n1', APPEND, [piece]), false)
  assert.equal(n0.hub.send('n1', REPLY), true)
  assert.equal(n0.hub.unflushedPosition('n1'), 77)
  const told = once(n0.events, 'disconnected')
  const again = once(n1.events, 'connected')
  n0.hub.drop('n1', 'test')
  assert.equal(n0.hub.unflushedPosition('n1'), Number.POSITIVE_INFINITY)
  assert.equal(n0.hub.queuedBytes('n1'), 0)
  assert.equal(n0.hub.isConnected('n1'), false)
  assert.equal(n0.hub.send('n1', REPLY), false)
  assert.deepEqual(await told, ['n1'])
  await again
})

test('the loss of a stopped node is reported, and it is connected again when it is back on its port', async (t) => {
  const { n0, n1 } = await startPair(t)
  const { port } = n0.hub
  const lost = once(n1.events, 'disconnected')
  await n0.hub.close()
  assert.deepEqual(await lost, ['n0'])
  assert.equal(n1.hub.send('n0', REPLY), false)
  const found = once(n1.events, 'connected')
  const back = await startNode(t, 'n0', { port, peers: [{ id: 'n1', host: '127.0.0.1', port: 1 }] })
  assert.deepEqual(await found, ['n0'])
  const arrived = once(back.events, 'message')
  n1.hub.send('n0', REPLY)
  assert.deepEqual((await arrived)[1], REPLY)
})

test('a newer connection of the same peer replaces the older one', async (t) => {
  const n0 = await startNode(t, 'n0', { peers: [{ id: 'n1', host: '127.0.0.1', port: 1 }] })
  const hello = helloOf({ selfId: 'n1', targetId: 'n0', run: 'one' })
  const first = await dial(t, n0.hub.port)
  first.resume().write(hello)
  await once(n0.events, 'connected')
  const order: string[] = []
  n0.events.on('connected', () => order.push('connected'))
  n0.events.on('disconnected', () => order.push('disconnected'))
  const older = new Promise((resolve) => first.on('close', resolve))
  const twice = once(n0.events, 'connected')
  const newer = await dial(t, n0.hub.port)
  newer.write(hello)
  await twice
  assert.deepEqual(order, ['disconnected', 'connected'])
  await older
  assert.match(n0.lines.join('\n'), /reconnected/)
  assert.equal(n0.hub.isConnected('n1'), true)
})

const MISMATCHES: [string, Partial<PeerHubOptions>, RegExp, RegExp][] = [
  [
    'group',
    { group: 'other' },
    /to Raft group other, this replica to g/,
    /to Raft group g, this replica to other/,
  ],
  [
    'segment size',
    { segmentBytes: 4096 },
    /have 4096 bytes, ours 1024/,
    /have 1024 bytes, ours 4096/,
  ],
  [
    'longest entry',
    { maxEntryBytes: 256 },
    /may have 256 bytes, ours 512: set the same maxMessageSize/,
    /may have 512 bytes, ours 256: set the same maxMessageSize/,
  ],
  [
    'id than the listed ones',
    { selfId: 'n9' },
    /n9 is not among/,
    /rejects this replica: n9 is not/,
  ],
]
for (const [what, options, expected, expectedThere] of MISMATCHES) {
  test(`another ${what} is rejected, and both nodes log why`, async (t) => {
    const n0 = await startNode(t, 'n0', { peers: [{ id: 'n1', host: '127.0.0.1', port: 1 }] })
    const n1 = await startNode(t, 'n1', {
      peers: [{ id: 'n0', host: '127.0.0.1', port: n0.hub.port }],
      refusedBackoffMs: 60_000,
      ...options,
    })
    await Promise.all([lineLike(n0, expected), lineLike(n1, expectedThere)])
    assert.equal(n0.hub.isConnected('n1'), false)
    assert.equal(n1.hub.isConnected('n0'), false)
  })
}

function memberOf(groupId: string, diskId: string) {
  return { ...NO_IDENTITY, standing: 'member', groupId, groupCommitted: true, diskId }
}

test('each HELLO carries the identity that its sender has at that moment', async (t) => {
  let identity = memberOf('a', 'disk-0')
  const peers = [{ id: 'n1', host: '127.0.0.1', port: 1 }]
  const n0 = await startNode(t, 'n0', { peers }, { identity: () => identity })
  const atN0 = once(n0.events, 'identity')
  const n1 = await startNode(t, 'n1', {
    peers: [{ id: 'n0', host: '127.0.0.1', port: n0.hub.port }],
  })
  assert.deepEqual(await Promise.all([atN0, once(n1.events, 'identity')]), [
    [NO_IDENTITY],
    [identity],
  ])
  identity = memberOf('a', 'replaced')
  const again = once(n1.events, 'identity')
  n0.hub.drop('n1', 'test')
  assert.deepEqual(await again, [identity])
})

test('both sides check the identity of a foreign peer, and neither connects', async (t) => {
  const start = (selfId: string, groupId: string, peer: { id: string; port: number }) => {
    const peers = [{ ...peer, host: '127.0.0.1' }]
    return startNode(
      t,
      selfId,
      { peers, refusedBackoffMs: 60_000 },
      {
        identity: () => memberOf(groupId, selfId),
        checkIdentity: (id, theirs) => `${selfId} finds ${id} in group ${theirs?.groupId}`,
        onConnected: () => assert.fail('a foreign peer has connected'),
      },
    )
  }
  const n0 = await start('n0', 'a', { id: 'n1', port: 1 })
  const n1 = await start('n1', 'b', { id: 'n0', port: n0.hub.port })
  await Promise.all([
    lineLike(n0, /n0 finds n1 in group b/),
    lineLike(n1, /n1 finds n0 in group a/),
  ])
  assert.deepEqual([n0.hub.isConnected('n1'), n1.hub.isConnected('n0')], [false, false])
})

const secretOf = (secret: string, isOptional = false) =>
  ({ secrets: { accepted: [secret], isOptional } }) as const
const peerAt = (id: string, port = 1) => ({ id, host: '127.0.0.1', port })
const NOTHING_PRIVATE: Partial<PeerHubHandlers<never>> = {
  greeting: () => 'private',
  onGreeting: () => assert.fail('a greeting has arrived'),
  checkIdentity: () => assert.fail('an unproven identity was checked'),
}

test('replicas with the same secret connect, and greet each other', async (t) => {
  const greetings: unknown[] = []
  const handlers = (id: string) => ({
    greeting: () => id,
    onGreeting: (...got) => greetings.push(got.join()),
  })
  const n0 = await startNode(t, 'n0', { ...secretOf('s'), peers: [peerAt('n1')] }, handlers('zero'))
  const n1 = await startNode(
    t,
    'n1',
    { ...secretOf('s'), peers: [peerAt('n0', n0.hub.port)] },
    handlers('one'),
  )
  await once(n1.events, 'connected')
  assert.deepEqual(greetings, ['n1,one', 'n0,zero'])
})

for (const [what, low, high, remedy] of [
  ['another secret', secretOf('s'), secretOf('t'), /n1 has another secret: set the same/],
  [
    'another secret in an upgrade',
    { ...secretOf('s'), awaitsProofs: true },
    secretOf('t', true),
    /n1 has another secret/,
  ],
  ['a dialer without a secret', secretOf('s'), {}, /n1 does not prove .*: upgrade it/],
  ['an acceptor without a secret', {}, secretOf('s'), /n0 does not prove .*: upgrade it/],
] as const) {
  test(`${what} is rejected, and both nodes log the remedy`, async (t) => {
    const handlersOf = (options: object) => ('secrets' in options ? NOTHING_PRIVATE : {})
    const n0 = await startNode(t, 'n0', { ...low, peers: [peerAt('n1')] }, handlersOf(low))
    const n1 = await startNode(
      t,
      'n1',
      { ...high, peers: [peerAt('n0', n0.hub.port)] },
      handlersOf(high),
    )
    await Promise.all([lineLike(n0, remedy), lineLike(n1, remedy)])
    assert.deepEqual([n0.hub.isConnected('n1'), n1.hub.isConnected('n0')], [false, false])
  })
}

test('a stranger learns only the claim on the group id that it names, and its silence ends the connection', async (t) => {
  let identity: object = memberOf('private', 'private')
  const options = { ...secretOf('s'), peers: [peerAt('n1')], group: 'private', silenceMs: 200 }
  const n0 = await startNode(t, 'n0', options, { ...NOTHING_PRIVATE, identity: () => identity })
  const responseTo = async (more: object) => {
    const socket = await dial(t, n0.hub.port)
    socket.write(helloOf({ selfId: 'n1', targetId: 'n0', ...more }))
    const bytes = Buffer.concat(await socket.toArray())
    assert.equal(bytes.includes('private'), false)
    return decodePacked(bytes, 0, bytes.length - PEER_HEADER_BYTES)
  }
  assert.match((await responseTo({ listed: true })).refusal, /n1 does not prove/)
  assert.deepEqual(Object.keys(await responseTo({ nonce: '0'.repeat(64) })), ['nonce'])
  const supersedes = [{ groupId: 'a', endPosition: 0, lastTerm: 1, proof: 'ab' }]
  identity = { ...memberOf('b', 'private'), supersedes }
  assert.equal((await responseTo({})).identity.supersedes, undefined)
  const superseded = memberOf('a', 'former')
  assert.deepEqual((await responseTo({ identity: superseded })).identity.supersedes, supersedes)
  const told = Promise.withResolvers()
  const former = { ...secretOf('former'), peers: [peerAt('n0', n0.hub.port)] }
  await startNode(t, 'n1', former, { identity: () => superseded, onUnprovenIdentity: told.resolve })
  assert.deepEqual((await told.promise).supersedes, supersedes)
})

test('an upgraded replica admits old peers until all peers have proven the secret', async (t) => {
  const saved = Promise.withResolvers<void>()
  const upgraded = { ...secretOf('s'), awaitsProofs: true }
  const peers = [peerAt('n1'), peerAt('n2')]
  const n0 = await startNode(t, 'n0', { ...upgraded, peers }, { onSecretRequired: saved.resolve })
  const join = async (id: string, options: Partial<PeerHubOptions>) => {
    const node = await startNode(t, id, { ...options, peers: [peerAt('n0', n0.hub.port)] })
    await once(node.events, 'connected')
    return node
  }
  const leave = async ({ hub }: Node) =>
    await Promise.all([once(n0.events, 'disconnected'), hub.close()])
  // An upgrade that is undone does not count.
  await leave(await join('n1', upgraded))
  const old = await join('n1', {})
  await join('n2', upgraded)
  const stranger = await join('n9', { joins: true })
  assert.equal(n0.hub.admitsWithoutSecret, true)
  await leave(old)
  await join('n1', upgraded)
  await saved.promise
  await lineLike(stranger, /n9 does not prove/)
  assert.deepEqual(
    ['n1', 'n2', 'n9'].map((id) => n0.hub.isConnected(id)),
    [true, true, false],
  )
})

test('the removal of the last old peer makes the secret required, unless it is optional', async (t) => {
  for (const isOptional of [false, true]) {
    const options = { ...secretOf('s', isOptional), awaitsProofs: true, peers: [peerAt('n1')] }
    const { hub } = await startNode(t, 'n0', options)
    assert.equal(hub.admitsWithoutSecret, true)
    hub.setPeers([])
    assert.equal(hub.admitsWithoutSecret, isOptional)
  }
})

test('a HELLO with a malformed identity is rejected', async (t) => {
  const checked: unknown[] = []
  const peers = [{ id: 'n1', host: '127.0.0.1', port: 1 }]
  const checkIdentity = (_id: string, identity: unknown) => void checked.push(identity)
  const n0 = await startNode(t, 'n0', { peers }, { checkIdentity })
  const sound = memberOf('a', 'disk-1')
  const greet = async (more: { identity?: unknown }) => {
    const socket = await dial(t, n0.hub.port)
    socket.resume().write(helloOf({ selfId: 'n1', targetId: 'n0', ...more }))
    return socket
  }
  for (const identity of [
    null,
    'member',
    { ...sound, standing: 'toString' },
    { ...sound, diskId: 'two\nlines' },
    { ...sound, groupId: '' },
    { ...sound, restored: undefined },
  ]) {
    const socket = await greet({ identity })
    await new Promise((resolve) => socket.on('close', resolve))
  }
  assert.deepEqual(checked, [])
  const connected = once(n0.events, 'identity')
  await greet({ identity: sound })
  assert.deepEqual([await connected, checked], [[sound], [sound]])
})

test('a second server with the id of one that is alive is rejected, and told why', async (t) => {
  const { n0, n1 } = await startPair(t)
  const peers = [{ id: 'n0', host: '127.0.0.1', port: n0.hub.port }]
  const second = await startNode(t, 'n1', { peers })
  await lineLike(second, /it rejects this replica: another n1 is connected from .*so stop one/)
  assert.equal(n0.hub.isConnected('n1'), true)
  assert.equal(n1.hub.isConnected('n0'), true)
  assert.equal(second.hub.isConnected('n0'), false)
})

test('a new server with the id of a member takes its place only when it was told to', async (t) => {
  const place = { id: 'n1', host: '127.0.0.1', port: 1 }
  const n0 = await startNode(t, 'n0', { peers: [place] })
  const known = { id: 'n0', host: '127.0.0.1', port: n0.hub.port }
  const peers = [known, { ...place, port: 2 }]
  const other = await startNode(t, 'n1', { joins: true, peers, refusedBackoffMs: 50 })
  const how =
    /n1 is already a replica at 127.0.0.1:1: .* mqadmin replaceMember -o n1 -i n1 -m 127.0.0.1:2$/
  await lineLike(other, how)
  assert.equal(n0.hub.isConnected('n1'), false)
  const connected = once(n0.events, 'connected')
  n0.hub.setPeers([{ ...place, port: 2 }])
  await connected
  // The member itself, with an empty disk.
  const back = await startNode(t, 'n0', { peers: [place] })
  const isBack = once(back.events, 'connected')
  await startNode(t, 'n1', { joins: true, peers: [{ ...known, port: back.hub.port }, place] })
  await isBack
})

test('a node that responds with another id is rejected by the one that connects', async (t) => {
  const n0 = await startNode(t, 'n0', { peers: [{ id: 'n2', host: '127.0.0.1', port: 1 }] })
  const n2 = await startNode(t, 'n2', {
    peers: [{ id: 'n1', host: '127.0.0.1', port: n0.hub.port }],
    refusedBackoffMs: 60_000,
  })
  await lineLike(n2, /it is n0, but n1 was expected there/)
})

/** The header, without a body, of a frame that announces `bodyBytes`. */
function headerOf(type: number, bodyBytes: number): Buffer {
  const bytes = Buffer.alloc(PEER_HEADER_BYTES)
  writePeerHeader(bytes, 0, type, bodyBytes, 0)
  return bytes
}

const STRANGERS: [string, Buffer, RegExp][] = [
  ['Apache DLedger', Buffer.from([0, 0, 1, 2, 0, 0, 0, 80]), /Apache DLedger/],
  ['TLS', Buffer.from([0x16, 3, 1, 2]), /TLS/],
  ['garbage', Buffer.from('RATS'.padEnd(64)), /not a peer frame/],
  ['a message before its HELLO', headerOf(PeerFrameType.appendReply, 0), /not a peer frame/],
  ['an endless HELLO', headerOf(PeerFrameType.hello, 100_000), /not a peer frame/],
  ['an empty HELLO', headerOf(PeerFrameType.hello, 0), /MessagePack|lacks fields/],
  ['silence', Buffer.from('R'), /silent/],
]
for (const [what, bytes, expected] of STRANGERS) {
  test(`an unknown connection with ${what} is closed with one log line`, async (t) => {
    const n0 = await startNode(t, 'n0', { silenceMs: 200 })
    const said = once(n0.events, 'line')
    const socket = await dial(t, n0.hub.port)
    const closed = once(socket.resume(), 'close')
    socket.write(bytes)
    await Promise.all([said, closed])
    assert.equal(n0.lines.length, 1)
    assert.match(n0.lines[0]!, expected)
  })
}

test('silent unknown connections do not keep a peer out', async (t) => {
  const n0 = await startNode(t, 'n0', { peers: [{ id: 'n1', host: '127.0.0.1', port: 1 }] })
  const silent = await Promise.all(Array.from({ length: 40 }, () => dial(t, n0.hub.port)))
  const connected = once(n0.events, 'connected')
  const peer = await dial(t, n0.hub.port)
  peer.resume()
  peer.write(helloOf({ selfId: 'n1', targetId: 'n0' }))
  assert.deepEqual(await connected, ['n1'])
  for (const socket of silent) socket.destroy()
})

test('a peer that becomes silent without closing is dropped, one that only pings is not', async (t) => {
  const { n0, n1 } = await startPair(t, { silenceMs: 200 }, { silenceMs: 200 })
  const hello = helloOf({ selfId: 'n5', targetId: 'n0' })
  const other = await startNode(t, 'n0', {
    peers: [{ id: 'n5', host: '127.0.0.1', port: 1 }],
    silenceMs: 200,
  })
  const connected = once(other.events, 'connected')
  const lost = once(other.events, 'disconnected')
  const socket = await dial(t, other.hub.port)
  socket.resume()
  socket.write(hello)
  await connected
  assert.deepEqual(await lost, ['n5'])
  assert.equal(n0.hub.isConnected('n1'), true)
  assert.equal(n1.hub.isConnected('n0'), true)
})

test('property: corrupt frames after the HELLO cause no exception and no message with wrong types', async (t) => {
  const node = await startNode(t, 'n0', { peers: [{ id: 'n5', host: '127.0.0.1', port: 1 }] })
  const good = Buffer.alloc(PEER_HEADER_BYTES)
  writePeerHeader(good, 0, PeerFrameType.appendReply, 0, 0)
  node.events.on('message', (_from, message) => {
    assert.ok(typeof message.type === 'string' && Number.isSafeInteger(message.term))
  })
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(fc.integer({ min: 4, max: 63 }), fc.nat(255)), {
        minLength: 1,
        maxLength: 8,
      }),
      async (changes) => {
        const socket = await dial(t, node.hub.port)
        const closed = once(socket.resume(), 'close')
        const bytes = Buffer.from(good)
        for (const [at, value] of changes) bytes[at] = value
        socket.write(helloOf({ selfId: 'n5', targetId: 'n0' }))
        socket.end(bytes)
        await closed
      },
    ),
    { numRuns: 60 },
  )
})

test('a peer before 0.7.0 is told how to upgrade, in a HELLO with the fields that 0.7.0 needs', async (t) => {
  const n0 = await startNode(t, 'n0', { peers: [{ id: 'n5', host: '127.0.0.1', port: 1 }] })
  const socket = await dial(t, n0.hub.port)
  socket.write(helloOf({ selfId: 'n5', targetId: 'n0', sqsQueues: undefined }))
  const frame = Buffer.concat(await socket.toArray())
  const hello = decodePacked(frame, 0, frame.length - PEER_HEADER_BYTES)
  assert.match(hello.refusal, /n5 runs a release before 0\.7\.0.*stop them all/)
  await lineLike(n0, /n5 runs a release before 0\.7\.0/)
  assert.equal(n0.hub.isConnected('n5'), false)
  const needed = 'repairs oldLogs users tiered keyOrder pops reads members derivedGroups sqsQueues'
  for (const name of needed.split(' ')) assert.equal(hello[name], true, name)
})

test('a hub knows the release of a connected peer', async (t) => {
  const { n0 } = await startPair(t)
  assert.match(n0.hub.releaseOf('n1'), /^\d+\.\d+\.\d+/)
  assert.equal(n0.hub.releaseOf('n5'), undefined)
})

test('a node that joins knows nobody: a member with a smaller id connects to it', async (t) => {
  const n1 = await startNode(t, 'n1', { joins: true })
  const n0 = await startNode(t, 'n0')
  const connected = [once(n0.events, 'connected'), once(n1.events, 'connected')]
  n0.hub.setPeers([{ id: 'n1', host: '127.0.0.1', port: n1.hub.port }])
  assert.deepEqual(await Promise.all(connected), [['n1'], ['n0']])
})

test('a member that has not heard of a new one admits it once that belongs to the log', async (t) => {
  const n0 = await startNode(t, 'n0')
  const stranger = await startNode(t, 'n1', {
    peers: [{ id: 'n0', host: '127.0.0.1', port: n0.hub.port }],
  })
  await lineLike(n0, /n1 is not among this replica's peers/)
  await stranger.hub.close()
  const added = await startNode(t, 'n2')
  added.hub.setPeers([{ id: 'n0', host: '127.0.0.1', port: n0.hub.port }])
  await once(n0.events, 'connected')
  assert.ok(n0.hub.isConnected('n2'))
})

test('a member that left is connected until it was told, and not connected to again', async (t) => {
  const { n0, n1 } = await startPair(t)
  n1.hub.setPeers([])
  assert.ok(n1.hub.isConnected('n0'))
  const lost = once(n0.events, 'disconnected')
  n1.hub.drop('n0', 'the test ends it')
  await lost
  assert.equal(n1.hub.isConnected('n0'), false)
})

test('limits for new entries may differ within the capacities of both peers', async (t) => {
  const address = (id, port) => ({ peers: [{ id, host: '127.0.0.1', port }] })
  for (const [options, capacityBytes] of [
    [{ maxEntryBytes: 256, entryCapacityBytes: 700 }, 700],
    [{}, 512],
    [{ maxEntryBytes: 256, entryCapacityBytes: 511 }, Infinity],
    [{ maxEntryBytes: 600 }, Infinity],
  ]) {
    const n0 = await startNode(t, 'n0', { ...address('n1', 1), entryCapacityBytes: 900 })
    await startNode(t, 'n1', { ...address('n0', n0.hub.port), ...options })
    await lineLike(n0, capacityBytes === Infinity ? /set the same maxMessageSize/ : /n1 connected/)
    assert.equal(n0.hub.entryCapacityBytes(), capacityBytes)
  }
})
