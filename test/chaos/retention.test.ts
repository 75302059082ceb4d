/** Old segments of the log are deleted on request while a group runs. */
import assert from 'node:assert/strict'
import { readdirSync, utimesSync } from 'node:fs'
import { basename, join } from 'node:path'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { type RemotingCommand, RequestCode, ResponseCode } from '@ringledger/protocol'
import { CLUSTER_NAME, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { ask, runtimeInfo } from '../harness/name-server.ts'
import { pullRequest } from '../harness/pull-request.ts'
import { type Requester, withClient } from '../harness/queue-reads.ts'
import { auditNode } from '../load/audit.ts'
import { NOTHING_WRONG } from '../load/checker.ts'
import { flood } from '../load/load.ts'
import { catchesUp, queueEnds } from '../load/read-topic.ts'
import type { LoadRecord } from '../load/record.ts'

const MIB = 1024 * 1024
const BODY_BYTES = 2048
const IDLE = 'RetentionIdle'
const BUSY = 'RetentionBusy'
const GROUP = 'retention-group'
const QUEUES = 4
const LIMIT_MS = 120_000
const TWO_HOURS_MS = 2 * 3600 * 1000

const cluster = useCluster({
  nodes: 3,
  settings: {
    mappedFileSizeCommitLog: String(MIB),
    maxMessageSize: '65536',
    mappedFileSizeConsumeQueue: '4000',
    maxHashSlotNum: '500',
    maxIndexNum: '2000',
    fileReservedTime: '1',
    // The daily deletion must not happen while this test runs.
    deleteWhen: String((new Date().getHours() + 12) % 24),
    cleanResourceInterval: '300',
  },
})

/** Repeats the request until it gets a response: the machine may be busy. */
function asked(id: string, request: Parameters<typeof ask>[1]): Promise<RemotingCommand> {
  return eventually(() => ask(cluster().addressOf(id), request), {
    what: `an answer of ${id} to ${request.code}`,
    limitMs: LIMIT_MS,
  })
}

async function firstPosition(id: string): Promise<number> {
  const until = { what: `the state of ${id}`, limitMs: LIMIT_MS }
  return Number(
    (await eventually(() => runtimeInfo(cluster().addressOf(id)), until)).commitLogMinOffset,
  )
}

function dataFiles(id: string): string[] {
  const directory = join(cluster().directory, id, `dledger-${id}`, 'data')
  return readdirSync(directory)
    .sort()
    .map((name) => join(directory, name))
}

const mqadmin = (...words: string[]) => mqadminAt(cluster(), words)

/** Makes the files look as if nothing had been written for two hours, except for the newest two. */
function age(id: string): void {
  const old = new Date(Date.now() - TWO_HOURS_MS)
  for (const path of dataFiles(id).slice(0, -2)) utimesSync(path, old, old)
}

/** Requests the deletion until each of the nodes has deleted its old segments. */
async function deleteOld(ids: readonly string[]): Promise<void> {
  const before = new Map<string, number>()
  for (const id of ids) {
    before.set(id, await firstPosition(id))
    age(id)
  }
  await eventually(
    async () => {
      await mqadmin('deleteExpiredCommitLog', '-c', CLUSTER_NAME)
      for (const id of ids) if ((await firstPosition(id)) <= before.get(id)!) return undefined
      return true
    },
    { what: 'the deletion of old segments', limitMs: LIMIT_MS },
  )
  for (const id of ids) {
    await eventually(
      async () => {
        const first = String(await firstPosition(id)).padStart(20, '0')
        return dataFiles(id)[0]?.endsWith(first) || undefined
      },
      { what: `the files of ${id} to go`, limitMs: LIMIT_MS },
    )
  }
}

async function offsets(id: string, code: number, topic: string): Promise<number[]> {
  const found: number[] = []
  for (let queueId = 0; queueId < QUEUES; queueId++) {
    const ext = { topic, queueId: String(queueId) }
    found.push(Number((await asked(id, { code, ext })).ext.offset))
  }
  return found
}

/**
 * Reads between two deletions, because one that was requested continues for a while. Returns what
 * `read` returned, and the minimum offsets at that time.
 */
async function atRest<Value>(
  id: string,
  topic: string,
  read: (minima: readonly number[]) => Promise<Value>,
): Promise<{ value: Value; minima: readonly number[] }> {
  const minimaNow = (): Promise<number[]> => offsets(id, RequestCode.GET_MIN_OFFSET, topic)
  return await eventually(
    async () => {
      const minima = await minimaNow()
      const value = await read(minima)
      return isDeepStrictEqual(await minimaNow(), minima) ? { value, minima } : undefined
    },
    { what: `the deletions of ${id} to pause`, limitMs: LIMIT_MS },
  )
}

/** Everything above the minimum offsets is there as promised; the rest is gone. */
async function auditWhatIsLeft(id: string, record: LoadRecord): Promise<void> {
  const { value: found, minima } = await atRest(id, record.topic, () =>
    auditNode(cluster().addressOf(id), record),
  )
  const gone = record.acknowledged.filter(
    ({ queueId, queueOffset }) => queueOffset < minima[queueId]!,
  )
  assert.ok(gone.length > 0, 'something was deleted')
  assert.deepEqual(found, { ...NOTHING_WRONG, lost: gone.length }, id)
}

async function hasEverything(id: string): Promise<void> {
  for (const topic of [BUSY, IDLE]) await catchesUp(cluster(), id, topic)
}

async function pullFrom(id: string, offset: number): Promise<[number, number]> {
  const place = { group: GROUP, topic: BUSY, queueId: 0, queueOffset: offset, maxMessages: 1 }
  const pull = (client: Requester) => client.request(pullRequest(place), 10_000)
  const { code, ext } = await withClient(cluster().addressOf(id), pull)
  return [code, Number(ext.nextBeginOffset)]
}

/** Some MiB more of the log. */
function floodBusy(sizeMib: number): Promise<LoadRecord> {
  const messages = (sizeMib * MIB) / BODY_BYTES
  const { nameServer } = cluster()
  return flood({ nameServer, topic: BUSY, messages, bodyBytes: BODY_BYTES })
}

test('old segments are deleted on request, and nothing else changes', async () => {
  await flood({ nameServer: cluster().nameServer, topic: IDLE, messages: 40 })
  await mqadmin('updateSubGroup', '-c', CLUSTER_NAME, '-g', GROUP)
  const leader = await cluster().leader()
  const ends = await queueEnds(cluster().addressOf(leader), IDLE)
  const record = await floodBusy(6)
  for (const id of cluster().ids) await hasEverything(id)
  await deleteOld(cluster().ids)
  for (const id of cluster().ids) {
    await auditWhatIsLeft(id, record)
    assert.deepEqual(await queueEnds(cluster().addressOf(id), IDLE), ends)
    assert.deepEqual(await offsets(id, RequestCode.GET_MIN_OFFSET, IDLE), ends, 'an empty queue')
  }
  const serving = await cluster().leader()
  const { value: pulled, minima } = await atRest(serving, BUSY, async ([minimum]) => [
    await pullFrom(serving, 0),
    await pullFrom(serving, minimum!),
  ])
  const minimum = minima[0]!
  assert.deepEqual(pulled, [
    [ResponseCode.PULL_OFFSET_MOVED, minimum],
    [ResponseCode.SUCCESS, minimum + 1],
  ])
  const follower = cluster().ids.find((id) => id !== serving)!
  await cluster().kill(follower, 'SIGKILL')
  const [first] = dataFiles(follower)
  await cluster().restart(follower)
  assert.equal(await firstPosition(follower), Number(basename(first!)))
  await hasEverything(follower)
  await auditWhatIsLeft(follower, record)
})
