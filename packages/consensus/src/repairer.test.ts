import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sealEntry, writeEntryHeader } from '@ringledger/protocol'
import { LogArena } from 'sharedarraybuffer-ringbuffer'
import { isRepairMessage, type RepairMessage } from './repair-messages.ts'
import { Repairer } from './repairer.ts'

const ENTRY = { position: 4096, endPosition: 4196, index: 7, term: 2 }

function entryBytes(): Buffer {
  const bytes = Buffer.alloc(100, 5)
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  writeEntryHeader(view, 0, { index: 7, term: 2, position: 4096, bodyBytes: 52 })
  sealEntry(bytes, view, 0, 99)
  return bytes
}

/** A repairer for node `n0`, with everything that it sends to peers and passes to its store. */
function start(peerIds: readonly string[] = ['n1', 'n2']) {
  const arena = new LogArena(LogArena.allocate({ sizeBytes: 65_536, maxEntryBytes: 4096 }))
  arena.reset(20_000)
  const sent: { to: string; message: RepairMessage; bytes: number }[] = []
  const given: { position: number; bytes: Buffer }[] = []
  const log: string[] = []
  const files = { entry: entryBytes() }
  const connected = new Set(peerIds)
  const storage = {
    repairing: false,
    repair(position: number, bytes: Uint8Array): void {
      storage.repairing = true
      given.push({ position, bytes: Buffer.from(bytes) })
    },
    flush(): void {},
  }
  const repairer = new Repairer({
    selfId: 'n0',
    peerIds,
    send: (to, message, pieces = []) => {
      const bytes = pieces.reduce((sum, piece) => sum + piece.sizeBytes, 0)
      sent.push({ to, message, bytes })
    },
    canAsk: (id) => connected.has(id),
    arena,
    storage,
    readEntry: async (_from, _to, target) => {
      files.entry.copy(target)
    },
    log: (_level, line) => log.push(line),
  })
  const respond = (from: string, bytes: Buffer): void => {
    const { position, endPosition } = ENTRY
    const message = {
      type: 'repairAnswer',
      from,
      to: 'n0',
      term: 0,
      position,
      endPosition,
    } as const
    repairer.onMessage(from, message, bytes, 0, bytes.length)
  }
  const said = (position: number, rejection: string): void => {
    storage.repairing = false
    repairer.onRepaired(position, rejection)
  }
  return { repairer, sent, given, log, files, connected, answer: respond, said }
}

test('one peer is asked, and the next one if its copy is rejected', () => {
  const { repairer, sent, given, answer: respond, said } = start()
  repairer.damaged(ENTRY)
  assert.deepEqual(
    sent.map(({ to, message }) => [to, message.type]),
    [['n1', 'repairAsk']],
  )
  respond('n2', entryBytes())
  assert.equal(given.length, 0, 'it was not asked')
  respond('n1', entryBytes())
  assert.equal(given.length, 1)
  said(ENTRY.position, 'wrong chainCrc')
  assert.equal(sent.at(-1)?.to, 'n2')
  respond('n2', entryBytes())
  said(ENTRY.position, '')
  assert.equal(repairer.count, 0)
})

test('a peer that lacks the entry or does not respond is skipped, and after the last one there is a pause', () => {
  const { repairer, sent, log, answer: respond } = start()
  repairer.damaged(ENTRY)
  respond('n1', Buffer.alloc(0))
  assert.equal(sent.length, 2)
  for (let tick = 0; tick < 90; tick++) repairer.tick()
  assert.equal(sent.length, 2, 'no peer is asked in a loop')
  assert.equal(log.filter((line) => /no connected replica has an intact copy/.test(line)).length, 1)
  for (let tick = 0; tick < 90; tick++) repairer.tick()
  assert.equal(sent.length, 3)
})

test('a peer that connects is asked at once', () => {
  const { repairer, sent, connected } = start()
  connected.clear()
  repairer.damaged(ENTRY)
  assert.equal(sent.length, 0)
  connected.add('n2')
  repairer.onPeerConnected('n2')
  assert.equal(sent.at(-1)?.to, 'n2')
  repairer.onPeerDisconnected('n2')
  repairer.forget(0)
  assert.equal(repairer.count, 0)
})

test('a request that was sent before a peer connected is repeated at once', () => {
  const { repairer, sent } = start(['n1'])
  repairer.damaged(ENTRY)
  repairer.onPeerConnected('n1')
  assert.deepEqual(
    sent.map(({ to }) => to),
    ['n1', 'n1'],
  )
})

test('a peer that asks gets an intact entry or nothing', async () => {
  const { repairer, sent, files } = start()
  const ask = { ...ENTRY, type: 'repairAsk', from: 'n1', to: 'n0', term: 0 } as const
  const responded = async (): Promise<number> => {
    repairer.onMessage('n1', ask, Buffer.alloc(0), 0, 0)
    await new Promise((resolve) => setImmediate(resolve))
    return sent.at(-1)?.bytes ?? -1
  }
  assert.equal(await responded(), 100)
  files.entry[60]! ^= 1
  assert.equal(await responded(), 0)
  repairer.onMessage('n1', { ...ask, endPosition: 2 ** 40 }, Buffer.alloc(0), 0, 0)
  assert.equal(sent.at(-1)?.bytes, 0, 'beyond the end')
})

test('only repair messages with valid positions are recognised as such', () => {
  const ask = { type: 'repairAsk', from: 'n1', to: 'n0', term: 0, position: 0, endPosition: 9 }
  assert.ok(isRepairMessage(ask))
  for (const change of [
    { type: 'vote' },
    { position: -1 },
    { endPosition: 0 },
    { position: 0.5 },
  ]) {
    assert.ok(!isRepairMessage({ ...ask, ...change }))
  }
})
