import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readdirSync, statSync } from 'node:fs'
import { test } from 'node:test'
import { Worker } from 'node:worker_threads'
import { IS_LINUX } from '@ringledger/base'
import { Doorbell } from './doorbell.ts'
import { SpscRing } from './spsc-ring.ts'

const PAYLOAD_BYTES = 64

/**
 * Echoes frames through a worker. No timer is involved, so a single lost wake-up would hang the
 * test.
 */
async function echoThroughWorker(
  frames: number,
  capacityBytes: number,
  burst: number,
  hasPipe = false,
) {
  const toWorker = SpscRing.allocate(capacityBytes)
  const toMain = SpscRing.allocate(capacityBytes)
  const workerBell = Doorbell.allocate()
  const mainBell = Doorbell.allocate()
  using _pipe = hasPipe ? Doorbell.addPipe(mainBell) : undefined
  const worker = new Worker(new URL('./echo.test-worker.ts', import.meta.url), {
    workerData: { toWorker, toMain, workerBell, mainBell },
  })
  const exited = once(worker, 'exit')
  const output = new SpscRing(toWorker)
  const input = new SpscRing(toMain)
  const bell = new Doorbell(workerBell)
  let sent = 0
  let received = 0
  const done = Promise.withResolvers<void>()
  const send = (): void => {
    while (sent < frames && sent - received < burst) {
      const offset = output.claim(PAYLOAD_BYTES, 1)
      if (offset < 0) break
      output.view.setFloat64(offset, sent)
      output.commit()
      sent++
    }
    if (output.publish()) bell.ring()
  }
  const listening = new Doorbell(mainBell).listen(() => {
    input.drain((_type, offset) => {
      assert.equal(input.view.getFloat64(offset), received)
      received++
    })
    if (input.takeStarved()) bell.ring()
    if (received === frames) done.resolve()
    else send()
  }, 0)
  await Promise.race([done.promise, exited.then(() => done.reject(new Error('worker ended')))])
  listening.close()
  output.claim(0, 0)
  output.commit()
  output.publish()
  bell.ring()
  assert.deepEqual(await exited, [0])
  return received
}

test('no wake-up is lost with one frame in flight', async () => {
  assert.equal(await echoThroughWorker(20_000, 4096, 1), 20_000)
})

test('no wake-up is lost when both rings keep running full', async () => {
  assert.equal(await echoThroughWorker(100_000, 1024, 1000), 100_000)
})

test('no wake-up is lost through a pipe', async () => {
  assert.equal(await echoThroughWorker(20_000, 4096, 1, true), 20_000)
  assert.equal(await echoThroughWorker(50_000, 1024, 1000, true), 50_000)
})

test('a ring during a shutdown is harmless, and no descriptor is left', {
  skip: !IS_LINUX && 'needs Linux',
}, async () => {
  const pipeCount = () =>
    readdirSync('/proc/self/fd').filter((fd) =>
      statSync(`/proc/self/fd/${fd}`, { throwIfNoEntry: false })?.isFIFO(),
    ).length
  const before = pipeCount()
  const bell = new Doorbell(Doorbell.allocate())
  const pipe = Doorbell.addPipe(bell.shared)
  assert.equal(pipeCount(), before + 2)
  const listener = `
    const { parentPort, workerData } = require('node:worker_threads')
    import(workerData.url).then(({ Doorbell }) => {
      new Doorbell(workerData.shared).listen(() => parentPort.postMessage('woken'), 0)
    })`
  const workerData = { shared: bell.shared, url: import.meta.resolve('./doorbell.ts') }
  for (const ringsFirst of [true, false]) {
    const worker = new Worker(listener, { eval: true, workerData })
    await once(worker, 'message')
    bell.ring()
    await once(worker, 'message')
    await worker.terminate()
    assert.equal(pipeCount(), before + 2)
    if (ringsFirst) bell.ring()
  }
  pipe[Symbol.dispose]()
  bell.ring()
  assert.equal(pipeCount(), before)
})

test('a ring that comes between setting the flag and sleeping is not lost', () => {
  const bell = new Doorbell(Doorbell.allocate())
  let looks = 0
  // There is no timeout: if the ring during the last look were lost, this would never return.
  bell.wait(Number.POSITIVE_INFINITY, () => {
    looks++
    bell.ring()
    return false
  })
  assert.equal(looks, 1)
  bell.wait(Number.POSITIVE_INFINITY, () => true)
  bell.wait(0, () => false)
})

test('ringUnlessNapping wakes a thread that sleeps, not one that naps', () => {
  const bell = new Doorbell(Doorbell.allocate())
  const state = new Int32Array(bell.shared, 0, 1)
  bell.wait(Number.POSITIVE_INFINITY, () => {
    bell.ringUnlessNapping()
    return false
  })
  bell.nap(Number.POSITIVE_INFINITY, () => {
    const napping = state[0]
    bell.ringUnlessNapping()
    assert.equal(state[0], napping)
    bell.ring()
    assert.notEqual(state[0], napping)
    return false
  })
  // Nobody rings: the nap ends by its timeout.
  bell.nap(1, () => false)
  const awake = state[0]
  bell.ringUnlessNapping()
  assert.equal(state[0], awake)
})

test('a closed listener is not called again and lets the event loop end', async () => {
  const bell = new Doorbell(Doorbell.allocate())
  const woken = Promise.withResolvers<void>()
  let calls = 0
  const listening = bell.listen(() => {
    calls++
    if (calls === 3) woken.resolve()
    else bell.ring()
  }, 0)
  await woken.promise
  listening.close()
  bell.ring()
  await new Promise((resolve) => setImmediate(resolve))
  assert.equal(calls, 3)
})

test('the recheck calls the listener without a ring', async () => {
  const bell = new Doorbell(Doorbell.allocate())
  const third = Promise.withResolvers<void>()
  let calls = 0
  const listening = bell.listen(() => {
    if (++calls === 3) third.resolve()
  }, 1)
  await third.promise
  listening.close()
})
