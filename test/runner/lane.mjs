/**
 * Preloaded into each test file that `run` of node:test starts. Assigns a NODE_TEST_WORKER_ID that
 * is unique among the running files, as `node --test` does, so that they use different ports.
 */
import { createServer } from 'node:net'
import { isMainThread } from 'node:worker_threads'

/** Below all ports that tests use. A file has the lane on whose port it listens. */
const FIRST_PORT = 1_030
const LANES = 64

async function takesLane(lane) {
  const server = createServer().unref()
  return new Promise((resolve) => {
    server.once('error', () => resolve(false))
    server.listen({ host: '127.0.0.1', port: FIRST_PORT + lane, exclusive: true }, () =>
      resolve(true),
    )
  })
}

async function takeLane() {
  for (let lane = 1; lane <= LANES; lane++) {
    if (!(await takesLane(lane))) continue
    process.env.NODE_TEST_WORKER_ID = String(lane)
    process.env.RINGLEDGER_TEST_LANE = String(lane)
    return
  }
}

// Threads and processes of a test file load this, too. They have its lane.
if (isMainThread && process.env.RINGLEDGER_TEST_LANE === undefined) await takeLane()
