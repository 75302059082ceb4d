import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { ClientDriver } from '../harness/client-driver.ts'
import { STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { GRPC_CLIENTS, GRPC_DRIVERS, QUICK_RETRIES } from '../harness/grpc-clients.ts'
import { GrpcScene } from '../harness/grpc-scene.ts'
import { missingTools } from '../support/external-tools.ts'

const CHECKS = { transactionTimeOut: '1000', transactionCheckInterval: '1000' }
const COUNT = 20
const cluster = useCluster({ nodes: 3, settings: { ...STEADY_LEADER, ...CHECKS } })
const scene = new GrpcScene(cluster, async () => '')

const NOT_BUILT = GRPC_DRIVERS === undefined && 'GRPC_DRIVERS names no folder with this client'
const SKIPS = {
  python: missingTools('python3'),
  nodejs: false,
  go: missingTools('go'),
  cpp: NOT_BUILT,
}

/**
 * By a name that no broker has registered, as behind NAT, so that the client stays with this
 * follower: the leader has to be reached through it.
 */
async function follower() {
  const leader = await cluster().leader()
  const id = cluster().ids.find((id) => id !== leader)
  return cluster().addressOf(id).replace('127.0.0.1', 'localhost')
}

for (const [language, skip] of Object.entries(SKIPS)) {
  test(`${language}: a client that stays connected to a follower consumes in order, and ends transactions`, {
    skip,
  }, async (context) => {
    const { directory } = cluster()
    const home = join(directory, `grpc-${language}`)
    mkdirSync(home)
    const log = join(directory, 'logs', `grpc-${language}.log`)
    const driver = new ClientDriver(GRPC_CLIENTS[language](home), await follower(), log)
    context.after(() => driver.kill())
    const keysOf = (group) => scene.keysOf(driver, group)

    const ordered = await scene.newGroupWith('+message.type=FIFO', { consumeMessageOrderly: true })
    await driver.call('push', ordered)
    const { topic } = ordered
    await driver.call('send', { topic, prefix: 'fifo', count: COUNT, fifo: 'one' })
    await driver.until('all messages', () => keysOf(ordered.group).length >= COUNT)
    const wanted = Array.from({ length: COUNT }, (_, at) => `fifo-${at}`)
    assert.deepEqual(keysOf(ordered.group), wanted)

    // The C++ driver cannot fail a message.
    if (language !== 'cpp') {
      // All are stored before the consumer starts, so that they could arrive as one batch.
      const failing = await scene.newGroupWith('+message.type=FIFO', {
        consumeMessageOrderly: true,
        groupRetryPolicy: QUICK_RETRIES,
      })
      await driver.call('send', { topic: failing.topic, prefix: 'fails1', count: 1, fifo: 'one' })
      await driver.call('send', { topic: failing.topic, prefix: 'next', count: 2, fifo: 'one' })
      await driver.call('push', failing)
      await driver.until('the retry and its successors', () => keysOf(failing.group).length >= 4)
      assert.deepEqual(keysOf(failing.group), ['fails1-0', 'fails1-0', 'next-0', 'next-1'])
    }

    const paid = await scene.newGroupWith('+message.type=TRANSACTION', {})
    for (const end of ['commit', 'rollback', 'open']) {
      await driver.call('transact', { topic: paid.topic, prefix: end, count: 2, end })
    }
    // The producer is asked about the open ones, and commits them.
    await driver.call('take', { ...paid, count: 4 })
    assert.deepEqual(keysOf(paid.group).sort(), ['commit-0', 'commit-1', 'open-0', 'open-1'])
  })
}
