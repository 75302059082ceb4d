/** Runs again in a process with a low open file limit, which the broker shares with the test. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { closeSync, openSync, readdirSync } from 'node:fs'
import { test } from 'node:test'
import { IS_LINUX, openFileLimit } from '@ringledger/base'
import { TestNodes } from './node-fake.ts'

const LIMIT = 2_000
const MIB = 1024 * 1024
const BODY = 'm'.repeat(60_000)
const SMALL = { maxMessageSize: 65_536, logArenaSizeBytes: MIB, mappedFileSizeCommitLog: MIB }

async function start(t, settings) {
  const group = new TestNodes()
  t.after(() => group.close())
  await group.start(1, { ...SMALL, electionTimeoutMs: 600, ...settings })
  return { group, client: await group.client(await group.leader()) }
}

/** Takes every descriptor, also those that the broker closes, until the result is called. */
function takeAll() {
  const taken = []
  const take = () => {
    try {
      for (;;) taken.push(openSync('/dev/null', 'r'))
    } catch (error) {
      assert.equal(error.code, 'EMFILE')
    }
  }
  take()
  const timer = setInterval(take, 1)
  return () => {
    clearInterval(timer)
    for (const descriptor of taken.splice(0)) closeSync(descriptor)
  }
}

if (!IS_LINUX || openFileLimit() > LIMIT) {
  const skip = !IS_LINUX && 'only Linux tells a process its limit of files'
  test('a broker keeps enough files for itself, and survives without any', { skip }, () => {
    const words = [
      `ulimit -n ${LIMIT} && exec "$0" "$@" >&2`,
      process.execPath,
      import.meta.filename,
    ]
    execFileSync('sh', ['-c', ...words], { env: { ...process.env, NODE_TEST_CONTEXT: undefined } })
  })
} else {
  test('with many threads, clients leave enough for the caches of writer and reader', async (t) => {
    const { group } = await start(t, { threads: 'separate', networkThreads: 8 })
    const clients = Number(/allows at most (\d+) clients/.exec(group.lines.join())[1])
    const left = openFileLimit() - clients - readdirSync('/proc/self/fd').length
    assert.ok(left >= 256 + 64 + 32, `${left}`)
  })

  for (const flushDiskType of ['SYNC_FLUSH', 'ASYNC_FLUSH']) {
    test(`sends and pulls wait for descriptors with ${flushDiskType}`, async (t) => {
      const { group, client } = await start(t, { flushDiskType, threads: 'folded' })
      const send = async (queueId) => {
        for (let stored = 0; stored < 40;) {
          const { code, remark } = await client.send('started', queueId, BODY)
          assert.ok(code === 0 || code === 2, remark)
          if (code === 0) stored++
        }
      }
      await send(0)
      const release = takeAll()
      const work = Promise.all([send(1), client.readQueue('started', 0, 40)])
      const reported = (async () => {
        while (!/too many open files/.test(group.lines.join())) await group.nextLine()
      })()
      await Promise.race([reported, group.nodes[0].broker.whenFailed]).finally(release)
      await work
      assert.deepEqual(await client.readQueue('started', 1, 40), Array(40).fill(BODY))
      assert.doesNotMatch(group.lines.join('\n'), /corrupt|failed/)
    })
  }
}
