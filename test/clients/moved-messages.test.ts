/**
 * Dead letters and open transactions of released clients outlive their segments, in a broker group
 * with a replica of the last release, which also leads in between.
 */
import assert from 'node:assert/strict'
import { readdirSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { newName, patient, produce, useDriver } from '../harness/client-test.ts'
import { STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { ConsumerGroup } from '../harness/group.ts'
import { GrpcScene } from '../harness/grpc-scene.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { ask } from '../harness/name-server.ts'
import { lacksRelease, releasedCheckout } from '../harness/released.ts'
import { goClient, javaClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'
import { ROOT } from '../support/run-command.ts'
import { SMALL_FILES } from '../upgrade/node-settings.ts'

const [NEW, OTHER, OLD] = ['n0', 'n1', 'n2']
const SEGMENT_BYTES = Number(SMALL_FILES.mappedFileSizeCommitLog)

describe('moved messages', { skip: missingTools('java', 'mvn', 'go') || lacksRelease() }, () => {
  const cluster = useCluster({
    nodes: 3,
    checkout: (id) => (id === OLD ? releasedCheckout() : ROOT),
    settings: {
      ...SMALL_FILES,
      ...STEADY_LEADER,
      cleanResourceInterval: '300',
      deleteWhen: Array.from({ length: 24 }, (_, hour) => hour).join(';'),
      transactionCheckInterval: '500',
      transactionTimeOut: '3600000',
    },
  })
  const java = useDriver(
    cluster,
    patient((home) => javaClient('5.4.0', home)),
  )
  const go = useDriver(cluster, patient(goClient))
  const scene = new GrpcScene(cluster, async () => cluster().addressOf(NEW))
  const admin = async (line) =>
    JSON.parse(await mqadminAt(cluster(), [...line.split(' '), '--json']))
  const askLeader = async (request) => ask(cluster().addressOf(await cluster().leader()), request)

  async function lead(id) {
    if ((await cluster().leader()) === id) return
    const ext = { brokerId: String(cluster().ids.indexOf(id) + 1) }
    await askLeader({ code: RequestCode.CONTROLLER_ELECT_MASTER, ext })
    await cluster().leads(id)
  }

  function segmentsOf(id) {
    const directory = join(cluster().storeOf(id), `dledger-${id}`, 'data')
    return readdirSync(directory).map((name) => ({
      path: join(directory, name),
      start: Number(name),
    }))
  }

  /** Fills further segments, and lets all expire. Returns when no replica has the earlier log. */
  async function outliveLog() {
    const ext = { a: 'P', b: 'Filler', c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0' }
    const send = () =>
      askLeader({ code: RequestCode.SEND_MESSAGE_V2, ext, body: Buffer.alloc(200_000) })
    const { msgId } = (await eventually(send, { what: 'a send' })).ext
    const position = Number.parseInt(msgId.slice(16), 16)
    for (let sent = 0; sent < 4 * SEGMENT_BYTES; sent += 200_000) await send()
    const past = new Date(Date.now() - 100 * 3_600_000)
    const isOld = ({ start }) => start <= position
    const { ids } = cluster()
    for (const { path } of ids.flatMap(segmentsOf).filter(isOld)) utimesSync(path, past, past)
    for (const id of ids) {
      await eventually(async () => !segmentsOf(id).some(isOld) || undefined, {
        what: `${id} deletes the log up to ${position}`,
      })
    }
  }

  function consumerOf(driver, topic, join, queues = 1) {
    return new ConsumerGroup(cluster(), driver, { topic, group: newName('group'), queues, join })
  }

  /** Three dead letters, which another consumer group has read. */
  async function remotingLetters(driver) {
    const topic = newName('Failing')
    await cluster().createTopic(topic, 1)
    const failing = consumerOf(driver, topic, { failures: 9, maxReconsumeTimes: 0 })
    const sent = await produce(driver, { topic, count: 3 })
    await failing.join('m1')
    await failing.got(sent)
    const { group } = failing.options
    await awaitLetters(group, 3)
    await failing.committed()
    await failing.leaveAll()
    const reader = consumerOf(driver, `%DLQ%${group}`)
    await reader.join('m1')
    await reader.got(sent)
    await reader.committed()
    return { driver, topic, group, sent, reader }
  }

  async function grpcLetters(driver) {
    const from = await scene.newGroupWith('+message.type=NORMAL', { retryMaxTimes: 0 })
    // It has read nothing when they move, and starts at its creation.
    const reading = { topic: `%DLQ%${from.group}`, group: newName('reader') }
    await admin(`updateSubGroup -b ${cluster().addressOf(NEW)} -g ${reading.group}`)
    await driver.call('push', { ...from, member: from.group, failures: 100 })
    await driver.call('send', { topic: from.topic, prefix: 'bad', count: 2 })
    await awaitLetters(from.group, 2)
    await driver.call('leave', { member: from.group })
    return { from, group: from.group, reading }
  }

  async function lettersOf(group) {
    const { letters } = await admin(`deadLetterList -g ${group}`)
    return letters.map(({ offsetMessageId: _id, physicalOffset: _position, ...shown }) => shown)
  }

  async function awaitLetters(group, count) {
    const isComplete = async () => (await lettersOf(group)).length >= count || undefined
    await eventually(isComplete, { what: `the dead letters of ${group}` })
    const letters = await lettersOf(group)
    assert.equal(letters.length, count, JSON.stringify(letters))
  }

  /** Of six transactions, two stay open until the producer is asked, and one of them commits. */
  async function remotingTransactions(driver) {
    const topic = newName('Transacted')
    await cluster().createTopic(topic, 1)
    const names = { topic, prefix: newName('key'), group: newName('transactions') }
    const { keys } = await driver.call('transact', { ...names, count: 6, settles: true })
    return { driver, topic, committed: String(keys).split(',') }
  }

  test('Java, Go and gRPC: nothing is lost, repeated or shown differently', async () => {
    await lead(NEW)
    await cluster().createTopic('Filler', 1)
    const grpc = await scene.client()
    const drivers = [java(), go()]
    const [failed, transacted, popped, late] = await Promise.all([
      Promise.all(drivers.map(remotingLetters)),
      Promise.all(drivers.map(remotingTransactions)),
      grpcLetters(grpc),
      scene.newGroupWith('+message.type=TRANSACTION', {}),
    ])
    for (const key of ['committed', 'undone']) await grpc.call('begin', { topic: late.topic, key })
    const groups = [...failed, popped].map(({ group }) => group)
    const before = await Promise.all(groups.map(lettersOf))

    await outliveLog()
    await lead(OLD)
    const idsOf = (letters) => letters.map(({ messageId }) => messageId).sort()
    assert.deepEqual((await Promise.all(groups.map(lettersOf))).map(idsOf), before.map(idsOf))
    await lead(OTHER)
    await outliveLog()
    await lead(NEW)
    assert.deepEqual(await Promise.all(groups.map(lettersOf)), before)

    await grpc.call('rollback', { key: 'undone' })
    await grpc.call('commit', { key: 'committed' })
    const body = Buffer.from('transactionTimeOut=1000')
    await askLeader({ code: RequestCode.UPDATE_BROKER_CONFIG, body })
    const isOpen = async ({ topic }) => (await admin(`topicStatus -t ${topic}`)).pending.half > 0
    for (const one of [...transacted, late]) {
      await eventually(async () => !(await isOpen(one)) || undefined, {
        what: `the outcomes in ${one.topic}`,
      })
    }
    const countOf = async (topic, queueId) =>
      Number(
        (await askLeader({ code: RequestCode.GET_MAX_OFFSET, ext: { topic, queueId } })).ext.offset,
      )
    assert.equal((await countOf(late.topic, '0')) + (await countOf(late.topic, '1')), 1)
    for (const { topic, committed } of transacted)
      assert.equal(await countOf(topic, '0'), committed.length)

    for (const { driver, topic, group, sent, reader } of failed) {
      await reader.committed()
      assert.equal(reader.deliveries.length, sent.length)
      await reader.leaveAll()
      await admin(`resendDeadLetters -g ${group} -m PULL --yes`)
      const again = new ConsumerGroup(cluster(), driver, { topic, group, queues: 1 })
      await again.join('m2')
      await again.gotCount(2 * sent.length)
      await again.leaveAll()
    }
    assert.deepEqual(
      (await scene.receive(grpc, popped.reading, ['bad-0', 'bad-1'], 60_000)).sort(),
      ['bad-0', 'bad-1'],
    )
    await admin(`resendDeadLetters -g ${popped.group} -m POP --yes`)
    await scene.receive(grpc, popped.from, ['bad-0', 'bad-1'], 60_000)
    assert.deepEqual(await Promise.all(groups.map(lettersOf)), [[], [], []])
  })
})
