/** Unconsumed messages outlive their retention period beside a replica of the last release. */
import assert from 'node:assert/strict'
import { readdirSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { ask, runtimeInfo, topicRequest } from '../harness/name-server.ts'
import { lacksRelease, releasedCheckout } from '../harness/released.ts'
import { sendRequest } from '../load/load-message.ts'
import { ROOT } from '../support/run-command.ts'
import { transferLeadership } from './transfer-leadership.ts'

const SEGMENT_BYTES = 256 * 1024
const BODY = Buffer.alloc(SEGMENT_BYTES / 8)
const [NEW, OLD] = [['n0', 'n1'], 'n2'] as const
const QUEUE = { consumerGroup: 'Billing', topic: 'Orders', queueId: '0' }
const SETTINGS = {
  mappedFileSizeCommitLog: String(SEGMENT_BYTES),
  maxMessageSize: '65536',
  maxHashSlotNum: '500',
  maxIndexNum: '2000',
  cleanFileForciblyEnable: 'false',
  deleteWhen: Array.from({ length: 24 }, (_, hour) => hour).join(';'),
  cleanResourceInterval: '200',
}

function expire(cluster: Cluster, id: string): void {
  const directory = join(cluster.storeOf(id), `dledger-${id}`, 'data')
  for (const name of readdirSync(directory)) {
    try {
      utimesSync(join(directory, name), 1, 1)
    } catch (error) {
      // Retention has deleted it meanwhile.
      if (error.code !== 'ENOENT') throw error
    }
  }
}

function stepsOn(cluster: Cluster) {
  const askLeader = (request) =>
    eventually(async () => await ask(cluster.addressOf(await cluster.leader()), request), {
      what: `a response to ${request.code}`,
    })
  /** Returns the offset of its first message, and the start of that message's segment. */
  const sendSegments = async () => {
    const send = () => askLeader(sendRequest(QUEUE.topic, 0, BODY, ''))
    const { queueOffset, msgId } = (await send()).ext
    for (let left = 24; left > 0; left--) await send()
    const position = Number.parseInt(msgId.slice(-16), 16)
    return { offset: queueOffset, start: position - (position % SEGMENT_BYTES) }
  }
  const commit = (commitOffset: string, consumerGroup = QUEUE.consumerGroup) => {
    const ext = { ...QUEUE, consumerGroup, commitOffset }
    return askLeader({ code: RequestCode.UPDATE_CONSUMER_OFFSET, ext })
  }
  const createGroup = (groupName: string) => {
    const body = Buffer.from(JSON.stringify({ groupName }))
    return askLeader({ code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })
  }
  const startOf = async (id: string) =>
    Number((await runtimeInfo(cluster.addressOf(id))).commitLogMinOffset)
  const assertDeletedTo = async (start: number, ids: readonly string[] = NEW) => {
    for (const id of ids) {
      const isThere = async () => {
        expire(cluster, id)
        return (await startOf(id)) >= start || undefined
      }
      await eventually(isThere, { what: `retention on ${id}` })
    }
    for (const id of ids) assert.equal(await startOf(id), start, id)
  }
  return { askLeader, sendSegments, commit, createGroup, assertDeletedTo }
}

test('followers keep to the position through all leaders', { skip: lacksRelease() }, async (t) => {
  const released = releasedCheckout()
  const checkout = (id: string) => (id === OLD ? released : ROOT)
  const cluster = await Cluster.start({ nodes: 3, settings: SETTINGS, checkout })
  t.after(() => cluster.stop())
  const { askLeader, sendSegments, commit, createGroup, assertDeletedTo } = stepsOn(cluster)

  await transferLeadership(cluster, 'n0')
  await askLeader(topicRequest(QUEUE.topic, 1, ''))
  await createGroup(QUEUE.consumerGroup)
  await sendSegments()
  const second = await sendSegments()
  await commit(second.offset)
  await assertDeletedTo(second.start)

  await transferLeadership(cluster, OLD)
  const third = await sendSegments()
  await assertDeletedTo(second.start)

  await transferLeadership(cluster, 'n1')
  const holders = await eventually(
    async () => (await runtimeInfo(cluster.addressOf('n1'))).retentionHolders,
    { what: 'the holder' },
  )
  assert.equal(JSON.parse(holders)[0].group, QUEUE.consumerGroup)
  await assertDeletedTo(second.start)
  await commit(third.offset)
  await assertDeletedTo(third.start)
})

test('consumer groups that died long before the upgrade keep nothing', {
  skip: lacksRelease(),
}, async (t) => {
  let checkout = releasedCheckout()
  const cluster = await Cluster.start({ nodes: 1, settings: SETTINGS, checkout: () => checkout })
  t.after(() => cluster.stop())
  const { askLeader, sendSegments, commit, createGroup, assertDeletedTo } = stepsOn(cluster)
  const minOffset = async () =>
    Number((await askLeader({ code: RequestCode.GET_MIN_OFFSET, ext: QUEUE })).ext.offset)
  await askLeader(topicRequest(QUEUE.topic, 1, ''))
  await sendSegments()
  for (const [offset, group] of [QUEUE.consumerGroup, 'Dead', 'Retired'].entries()) {
    await createGroup(group)
    await commit(`${offset}`, group)
  }
  await sendSegments()
  const hasExpired = async () => {
    expire(cluster, 'n0')
    return (await minOffset()) > 2 || undefined
  }
  await eventually(hasExpired, { what: 'retention of the last release' })
  await commit((await sendSegments()).offset)

  await cluster.kill('n0', 'SIGTERM')
  checkout = ROOT
  await cluster.restart('n0')
  for (let round = 0; round < 3; round++) {
    const { offset, start } = await sendSegments()
    await commit(offset)
    await assertDeletedTo(start, ['n0'])
  }
})
