/**
 * Fills Node.js' compile cache after an install. Otherwise each replica of the first quick start
 * strips the types of the same files, which takes longer than the rest of its start. The argument
 * is `programs` or `threads`, so that two processes share the work.
 *
 * Invariant: V8's flags change at the same steps as in `mqbroker`, because Node.js has one cache
 * for each set of flags. test/quick-start/compile-ahead.test.ts finds what is missing.
 */
import { once } from 'node:events'
import { isMainThread, workerData } from 'node:worker_threads'
import { launch } from '../bin/js/launch.mjs'

const PACKAGES = new URL('../packages/', import.meta.url)
const STOP = 'data:text/javascript,throw { isStop: true }'

/** Node.js compiles all imports before it runs the first, which throws. */
async function compile(files) {
  const urls = [STOP, ...files.map((file) => new URL(file, PACKAGES).href)]
  const source = urls.map((url) => `import ${JSON.stringify(url)}`).join('\n')
  await import(`data:text/javascript,${encodeURIComponent(source)}`).catch((error) => {
    if (!error.isStop) throw error
  })
}

async function programs({ growHeapWithBuffers }) {
  await compile([
    'cli/src/quick-start/quick-start.ts',
    'cli/src/commands/mqnamesrv.ts',
    'cli/src/commands/mqbroker.ts',
    'mqadmin/src/on-demand.ts',
  ])
  // The console loads its commands when it runs.
  await import('../packages/console/src/index.ts')
  growHeapWithBuffers()
  await compile([
    'broker/src/index.ts',
    'broker/src/process/broker-process.ts',
    'migration/src/agreement/agreement.ts',
  ])
}

async function threads({ allowRelease, growHeapWithBuffers, startWorker, steadyHeapGrowth }) {
  const inThread = (files) => once(startWorker(new URL(import.meta.url), 'compile', files), 'exit')
  growHeapWithBuffers()
  await inThread([
    'io/src/thread/io.worker.ts',
    'broker/src/service/broker.worker.ts',
    'broker/src/core/core.worker.ts',
    'broker/src/network/network.worker.ts',
    'migration/src/agreement/exchange.ts',
    'migration/src/agreement/copy.ts',
  ])
  allowRelease()
  steadyHeapGrowth()
  await inThread(['broker/src/writer/writer.worker.ts', 'broker/src/reader/reader.worker.ts'])
}

export async function main([part]) {
  await { programs, threads }[part](await import('../packages/base/src/index.ts'))
}

if (isMainThread) launch(import.meta.url, import.meta.url, 'main')
else await compile(workerData)
