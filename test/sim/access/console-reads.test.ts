import assert from 'node:assert/strict'
import { test } from 'node:test'
import { loadModel } from '../model/loader.ts'

await loadModel('')
const { confinedAdmin } = await import('../../../packages/console/src/confined-admin.ts')
const { findCommand, optionsOf, READING } = await import(
  '../../../packages/console/src/console-commands.ts'
)
const { AdminError, tailStep } = await import('../../../packages/mqadmin/src/index.ts')
const { ADMIN } = await import('../broker/settings.ts')
const { Cluster } = await import('../model/cluster.ts')
const { CLUSTER, Step } = await import('../model/script.ts')
const { scenariosOf } = await import('../model/setup.ts')

/** Runs a command as the console does for a GET, with those of the values that it takes. */
async function get(cluster, name, values) {
  const command = findCommand(name, false)
  const own = Object.entries(values).filter(([key]) =>
    command.options.some(({ flags }) => flags.includes(`--${key} `)),
  )
  return await reading(cluster, (admin) =>
    command.run(admin, optionsOf(command, Object.fromEntries(own))),
  )
}

async function reading({ nameServers }, run) {
  const admin = confinedAdmin(
    { addresses: nameServers.addresses, source: 'option' },
    { credentials: ADMIN },
    false,
  )
  try {
    return await run(admin)
  } finally {
    await admin.close()
  }
}

test('no read command of the console writes to a log, whether its names exist or not', async () => {
  const cluster = new Cluster(scenariosOf(new Step('cluster brokers=2 users')))
  const ends = () =>
    cluster.brokers.map(
      ({ leader }) => leader.process.broker.agent.context.store.dispatchedPosition,
    )
  await cluster.loop.run(async () => {
    await cluster.start()
    const run = async (line) => (await cluster.mqadmin(line.split(' '))).output
    await run(`updateTopic -c ${CLUSTER} -t old`)
    await run(`updateSubGroup -c ${CLUSTER} -g old`)
    const { messageId: msgId, offsetMessageId } = JSON.parse(
      await run('sendMessage -t old -p x -k key --json'),
    )
    await cluster.loop.pass(2_000)
    const before = ends()
    assert.ok(before.every((position) => position > 0))
    const failed = []
    for (const [topic, group] of [
      ['old', 'old'],
      ['old', 'new'],
      ['new', 'old'],
    ]) {
      const values = { clusterName: CLUSTER, topic, group, groupName: group, msgId, msgKey: 'key' }
      for (const name of READING) {
        const more = {
          queryMsgTraceById: { traceTopic: topic },
          queryMsgById: { msgId: offsetMessageId },
          consumerConnection: { consumerGroup: group },
          producer: { broker: cluster.brokers[0].address, clusterName: '' },
        }
        await get(cluster, name, { ...values, ...more[name] }).catch((error) => {
          assert.ok(error instanceof AdminError, `${name}: ${error}`)
          if (topic === group) failed.push(`${name}: ${error.message}`)
        })
        assert.deepEqual(ends(), before, name)
      }
    }
    assert.deepEqual(failed, [])
    const tail = (cursor) => reading(cluster, (admin) => tailStep(admin, 'old', cursor))
    const { messages, cursor } = await tail({})
    assert.deepEqual([messages.map(({ body }) => body), (await tail(cursor)).messages], [['x'], []])
    await assert.rejects(
      get(cluster, 'consumeMessage', { topic: 'old', consumerGroup: 'new' }),
      /could change the cluster/,
    )
    await cluster.loop.pass(1_000)
    assert.deepEqual(ends(), before)
  })
})
