/**
 * The procedures of docs/operate, with the commands of their pages. Each begins and ends with one
 * broker group of the replicas n0 to n2, so that they can run in any order.
 */
import assert from 'node:assert/strict'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { RequestCode } from '@ringledger/protocol'
import { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import type { Sent } from '../harness/messages.ts'
import { mqadmin } from '../harness/mqadmin.ts'
import { ask, brokerIds } from '../harness/name-server.ts'
import { type Applications, QUEUES, TOPIC } from './applications.ts'

export const REPLICAS: readonly string[] = ['n0', 'n1', 'n2']
const SPARE = 'n3'

export interface Site {
  readonly cluster: Cluster
  readonly applications: Applications
  /** The replicas that run the last release when they start. */
  readonly outdated: Set<string>
}

export const PROCEDURES: Readonly<Record<string, (site: Site) => Promise<void>>> = {
  upgrade,
  'restore-replica': restoreReplica,
  'restore-group': restoreGroup,
  'lost-majority': loseMajority,
  membership: replaceLeader,
  'spread-drain': spreadAndDrain,
  reset: resetOffsets,
  purge,
  'dead-letters': resendDeadLetters,
}

/** upgrade.md. The leader goes second, so that each release leads replicas of the other. */
async function upgrade({ cluster, applications, outdated }: Site): Promise<void> {
  const leader = await cluster.leader()
  const [first, last] = othersThan(leader)
  for (const id of [first, leader, last]) {
    await cluster.kill(id, 'SIGTERM')
    outdated.delete(id)
    await cluster.restart(id)
    await applications.admin('doctor', '--wait', '600')
    if (id === leader && (await cluster.leader()) === last) {
      await applications.admin('electMaster', '-b', String(REPLICAS.indexOf(first) + 1))
    }
    await applications.verify()
  }
}

/** disaster-recovery.md: no loss. */
async function restoreReplica({ cluster, applications }: Site): Promise<void> {
  const leader = await cluster.leader()
  const [follower] = othersThan(leader)
  const backup = join(cluster.directory, 'backup-for-replica')
  await store(cluster, 'backup', leader, '--to', backup)
  await cluster.kill(follower, 'SIGTERM')
  await store(cluster, 'restore', follower, '--from', backup, '--as', 'replica', '--replace')
  await cluster.restart(follower)
  await applications.admin('doctor', '--wait', '600')
  await applications.admin('electMaster', '-b', String(REPLICAS.indexOf(follower) + 1))
  await cluster.leads(follower)
}

/** disaster-recovery.md: what was sent between the backup and the restore is lost. */
async function restoreGroup({ cluster, applications }: Site): Promise<void> {
  const leader = await cluster.leader()
  const backup = join(cluster.directory, 'backup-for-group')
  const kept = await endsAt(cluster, leader)
  const before = applications.sent.length
  await store(cluster, 'backup', leader, '--to', backup)
  // The consumers get ahead of the backup.
  await applications.verify()
  await Promise.all(REPLICAS.map((id) => cluster.kill(id, 'SIGTERM')))
  const options = ['--from', backup, '--as', 'new-group', '--replace']
  await Promise.all(REPLICAS.map((id) => store(cluster, 'restore', id, ...options)))
  applications.checker.allowLoss(beyond(kept, applications.sent.slice(before)))
  await Promise.all(REPLICAS.map((id) => cluster.boot(id)))
  await cluster.whole()
}

/** disaster-recovery.md: what the survivor lacks is lost. */
async function loseMajority({ cluster, applications }: Site): Promise<void> {
  const [survivor] = othersThan(await cluster.leader())
  const lost = othersThan(survivor)
  const kept = await endsAt(cluster, survivor)
  await cluster.kill(survivor, 'SIGTERM')
  // The consumers get ahead of the survivor.
  await applications.verify()
  await Promise.all(lost.map((id) => cluster.kill(id, 'SIGKILL')))
  for (const id of lost) rmSync(cluster.storeOf(id), { recursive: true })
  await store(cluster, 'force-new-group', survivor, '--yes')
  applications.checker.allowLoss(beyond(kept, applications.sent))
  await cluster.restart(survivor)
  for (const id of lost) {
    const config = readFileSync(configOf(cluster, id), 'utf8')
    writeFileSync(configOf(cluster, id), `${config}joinsGroup=true\n`)
    await Promise.all([cluster.boot(id), applications.admin('addMember', ...memberOf(cluster, id))])
    writeFileSync(configOf(cluster, id), config)
  }
}

/** maintenance.md: no loss. The leader is replaced, and returns with its old disk. */
async function replaceLeader({ cluster, applications }: Site): Promise<void> {
  const leader = await cluster.leader()
  const replace = (old: string, id: string): Promise<string> =>
    applications.admin('replaceMember', '-o', old, ...memberOf(cluster, id))
  await Promise.all([cluster.boot(SPARE), replace(leader, SPARE)])
  await applications.verify()
  await replace(SPARE, leader)
  await cluster.kill(SPARE, 'SIGTERM')
}

/** grow.md: no loss. The orderly consumer makes the topic an ordered one. */
async function spreadAndDrain({ cluster, applications }: Site): Promise<void> {
  const second = await Cluster.start({ nodes: 1, beside: { cluster, name: 'Second' } })
  try {
    await applications.admin('spread', '-b', second.name, '--ordered')
    const isUsed = async () => (await endsAt(second, 'n0')).every((end) => end > 0) || undefined
    await eventually(isUsed, { what: 'messages in every new queue', pauseMs: 200 })
    await applications.verify()
    await applications.admin('drain', '-b', second.name, '--ordered', '--stop')
    assert.equal((await brokerIds(cluster.nameServer, second.name)).size, 0)
  } finally {
    await second.stop()
  }
}

/** A reset to a past time loses nothing, and repeats every message that was stored since. */
async function resetOffsets({ applications }: Site): Promise<void> {
  const sinceMs = Date.now()
  await applications.verify()
  const stored = applications.java.deliveries.filter(({ storedMs }) => storedMs > sinceMs)
  await applications.verify()
  for (const group of ['push', 'orderly', 'pop', 'grpc']) {
    applications.checker.expectAgain(group, stored)
    await applications.admin('resetOffsetByTime', '-g', group, '-t', TOPIC, '-s', String(sinceMs))
  }
}

/** dead-letters.md: what was stored until the purge is lost, also for a new consumer group. */
async function purge({ cluster, applications }: Site): Promise<void> {
  const before = new Set(applications.sent.map(({ key }) => key))
  await applications.admin('purgeTopic', '-t', TOPIC, '--yes')
  const leader = await cluster.leader()
  const starts = await offsetsAt(cluster, leader, RequestCode.GET_MIN_OFFSET)
  await applications.join('late')
  const isPurged = ({ key, queue, offset }: Sent) => before.has(key) || offset < starts[queue]
  applications.checker.allowLoss(applications.sent.filter(isPurged))
  await applications.verify()
  const late = applications.java.deliveries.filter(({ member }) => member === 'late')
  assert.deepEqual(late.filter(({ key }) => before.has(key)).slice(0, 3), [])
}

/** dead-letters.md: the consumer group that failed receives each dead letter again. */
async function resendDeadLetters({ cluster, applications }: Site): Promise<void> {
  const { java } = applications
  const [topic, group, count] = ['Failing', 'failing', 20]
  await cluster.createTopic(topic, QUEUES)
  await java.call('join', { topic, group, member: group, failures: 1, maxReconsumeTimes: 0 })
  await java.call('produce', { topic, prefix: group, count })
  const keysSince = (from: number): number => {
    const own = java.deliveries.slice(from).filter(({ member }) => member === group)
    return new Set(own.map(({ key }) => key)).size
  }
  await java.until('the first deliveries', () => keysSince(0) === count)
  const ext = { topic: `%DLQ%${group}`, queueId: '0' }
  const address = cluster.addressOf(await cluster.leader())
  const areDead = async () => {
    const response = await ask(address, { code: RequestCode.GET_MAX_OFFSET, ext })
    return Number(response.ext.offset) >= count || undefined
  }
  await eventually(areDead, { what: 'the dead letters' })
  const from = java.deliveries.length
  await applications.admin('resendDeadLetters', '-g', group, '-t', topic, '--yes')
  await java.until('the resent dead letters', () => keysSince(from) === count)
  await java.call('leave', { member: group })
}

function othersThan(id: string): string[] {
  return REPLICAS.filter((other) => other !== id)
}

function configOf(cluster: Cluster, id: string): string {
  return join(cluster.directory, `${id}.conf`)
}

function memberOf(cluster: Cluster, id: string): string[] {
  return ['-i', id, '-m', cluster.peerAddressOf(id)]
}

function store(cluster: Cluster, command: string, id: string, ...more: string[]): Promise<string> {
  return mqadmin(['store', command, '-c', configOf(cluster, id), ...more])
}

function beyond(ends: readonly number[], sent: readonly Sent[]): Sent[] {
  return sent.filter(({ queue, offset }) => offset >= ends[queue])
}

function endsAt(cluster: Cluster, id: string): Promise<number[]> {
  return offsetsAt(cluster, id, RequestCode.GET_MAX_OFFSET)
}

function offsetsAt(cluster: Cluster, id: string, code: number): Promise<number[]> {
  return Promise.all(
    Array.from({ length: QUEUES }, async (_, queue) => {
      const ext = { topic: TOPIC, queueId: String(queue) }
      return Number((await ask(cluster.addressOf(id), { code, ext })).ext.offset)
    }),
  )
}
