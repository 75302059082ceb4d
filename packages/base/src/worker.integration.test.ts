import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { Worker } from 'node:worker_threads'
import { allowRelease, startWorker, whenEnded } from './worker.ts'
import { workerUrl } from './worker-url.ts'

test('the end of a thread is noticed by those who ask later, too', async () => {
  const worker = new Worker('', { eval: true })
  const [code] = await once(worker, 'exit')
  assert.equal(code, 0)
  await whenEnded(worker)
})

test('a thread whose file a bundler left out says what to do', () => {
  for (const bundle of ['file:///app/bundle.mjs', undefined]) {
    const entry = workerUrl('./io.worker.ts', bundle)
    const expected = { code: 'BAD_CONFIG', message: /esbuild --external:ringledger/ }
    assert.throws(() => startWorker(entry, 'io', {}), expected)
  }
})

test('threads can release memory once their program allows it', async () => {
  allowRelease()
  const program = 'require("node:worker_threads").parentPort.postMessage(typeof globalThis.gc)'
  const worker = new Worker(program, { eval: true })
  const [type] = await once(worker, 'message')
  assert.equal(type, 'function')
  await whenEnded(worker)
})
