/**
 * Preloaded into a measured broker of any release. Each connection to its socket gets the bytes
 * that the threads with per-message JavaScript have allocated on their heaps, by thread name.
 */
import { createServer } from 'node:net'
import { setFlagsFromString } from 'node:v8'
import { isMainThread } from 'node:worker_threads'

if (isMainThread) {
  if (import.meta.url.endsWith('?unoptimized')) setFlagsFromString('--no-turbofan --no-maglev')
  const workers = []
  process.on('worker', (worker) => {
    if (/^(broker|core|network)/.test(worker.threadName)) workers.push(worker)
  })
  const allocatedBy = async (worker) => [
    worker.threadName,
    (await worker.getHeapStatistics()).total_allocated_bytes,
  ]
  const server = createServer(async (socket) => {
    socket.end(JSON.stringify(await Promise.all(workers.map(allocatedBy))))
  })
  server.listen(`${process.pid}.sock`).unref()
}
