import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LogArena, SpscRing } from 'sharedarraybuffer-ringbuffer'
import { IoClient } from './io-client.ts'
import { allocateIoPort, IoCommand } from './io-port.ts'

const HANDLERS = {
  onDurable: () => {},
  onTruncated: () => {},
  onHardStateSaved: () => {},
  onFailed: () => {},
  onDiskFull: () => {},
  onDiskOk: () => {},
}

test('while the disk hangs, checkpoints do not accumulate, and CLOSE is sent when the ring has space', () => {
  const port = allocateIoPort()
  const client = new IoClient(
    port,
    new LogArena(LogArena.allocate({ sizeBytes: 65_536, maxEntryBytes: 4096 })),
  )
  for (let id = 1; !client.waits; id++) client.saveHardState({ term: id, votedFor: 'n0' }, id)
  for (let position = 1; position < 10_000; position++) client.checkpoint(position, position)
  client.close()
  client.flush()
  assert.equal(client.waits, true)
  const commands = new SpscRing(port.commands)
  const seen: number[] = []
  commands.drain((type) => {
    seen.push(type)
  })
  // The next turn of the owner.
  client.poll(HANDLERS)
  assert.equal(client.waits, false)
  commands.drain((type) => {
    seen.push(type)
  })
  assert.equal(seen.at(-1), IoCommand.CLOSE.type)
  assert.equal(seen.includes(IoCommand.CHECKPOINT.type), false)
})

/** `sent` returns the commands since its last call: a write as its end, others as their type. */
function lazyClient(arenaBytes) {
  const port = allocateIoPort()
  const arena = new LogArena(LogArena.allocate({ sizeBytes: arenaBytes, maxEntryBytes: 4096 }))
  const client = new IoClient(port, arena, true)
  const commands = new SpscRing(port.commands)
  const sent = () => {
    client.poll(HANDLERS)
    client.flush()
    const seen = []
    commands.drain((type, offset) => {
      seen.push(type === IoCommand.WRITE.type ? commands.view.getFloat64(offset, true) : `${type}`)
    })
    return seen
  }
  return { client, sent }
}

test('a lazy client writes once per tick, or when 256 KiB or a 16th of the arena wait', () => {
  for (const [arenaBytes, lazyBytes] of [
    [8 * 1024 ** 2, 256 * 1024],
    [65_536, 4096],
  ]) {
    const { client, sent } = lazyClient(arenaBytes)
    const write = (position) => {
      client.write(position)
      return sent()
    }
    assert.deepEqual([write(100), write(200), write(300)], [[100], [], []])
    client.tick()
    assert.deepEqual(sent(), [300])
    assert.deepEqual([write(299 + lazyBytes), write(300 + lazyBytes)], [[], [300 + lazyBytes]])
    // A tick without a write leaves its turn to the next one.
    client.tick()
    assert.deepEqual([sent(), write(400 + lazyBytes)], [[], [400 + lazyBytes]])
  }
})

test('no command overtakes a lazy write', () => {
  const { client, sent } = lazyClient(65_536)
  client.write(100)
  sent()
  const commands = [
    [IoCommand.HEALED, () => client.healed()],
    [IoCommand.HARD_STATE, () => client.saveHardState({ term: 2, votedFor: 'n1' }, 1)],
    [IoCommand.REMOVE_BELOW, () => client.removeBelow(50)],
    [IoCommand.TRUNCATE, () => client.truncate(400, 1)],
    [IoCommand.CLOSE, () => client.close()],
  ]
  for (const [at, [{ type }, request]] of commands.entries()) {
    client.write(200 + 100 * at)
    request()
    assert.deepEqual(sent(), [200 + 100 * at, `${type}`])
  }
})
