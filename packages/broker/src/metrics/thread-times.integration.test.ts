import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { Worker } from 'node:worker_threads'
import { threadName, threadSeconds } from './thread-times.ts'

test('the threads of this process have names and times', {
  skip: process.platform !== 'linux',
}, () => {
  const seconds = threadSeconds()
  assert.ok(seconds.size > 1, [...seconds.keys()].join())
  const sum = [...seconds.values()].reduce((total, value) => total + value, 0)
  const { user, system } = process.cpuUsage()
  assert.ok(sum > 0 && sum <= (user + system) / 1e6 + 0.2, String(sum))
})

test('threads of another broker in this process are left out', {
  skip: process.platform !== 'linux',
}, async () => {
  const places = [1, 2]
  const workers = places.map((place) => {
    const name = threadName('core', place)
    return new Worker('require("node:worker_threads").parentPort.once("message", () => {})', {
      name,
      eval: true,
    })
  })
  await Promise.all(workers.map((worker) => once(worker, 'online')))
  assert.ok(places.every((place) => threadSeconds(place).has('core')))
  workers[1].postMessage('end')
  await once(workers[1], 'exit')
  assert.deepEqual(
    places.map((place) => threadSeconds(place).has('core')),
    [true, false],
  )
  await workers[0].terminate()
})
