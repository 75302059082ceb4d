/**
 * Messages that a consumer popped and never acknowledged return, though the leader is killed and
 * started again meanwhile. Says how late they come, and what memory the nodes needed. Ends with 1
 * when one does not return, or when a node needs more memory than it may.
 *
 * `node bench/scenarios/campaigns/popped.ts [--messages 100000] [--invisible-seconds 60]`
 */
import { parseArgs } from 'node:util'
import { RemotingClient } from '@ringledger/network'
import {
  decodeMessage,
  msgTotalSize,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  type StoredMessage,
} from '@ringledger/protocol'
import { Cluster } from '../../../test/harness/cluster.ts'
import { eventually } from '../../../test/harness/eventually.ts'
import { flood } from '../../../test/load/load.ts'
import { peakResidentBytes } from '../../../test/load/process-memory.ts'

const TOPIC = 'Popped'
const POPS_AT_ONCE = 8
const TIMEOUT_MS = 30_000
const POLL_MS = 5_000
const LIMIT_MS = 300_000
/** What returned comes once more if the response to a pop was lost. */
const AGAIN_MS = 60_000
const MAX_RESIDENT_BYTES = 250 * 2 ** 20

export interface PoppedOptions {
  readonly messages: number
  readonly invisibleMs: number
}

export interface PoppedResult {
  readonly missing: number
  /** How much later than promised each message was there again, sorted. */
  readonly lateMs: readonly number[]
  /** Of each process that was a node. */
  readonly peakBytes: readonly number[]
}

/** @throws Error when the messages do not come in five minutes */
async function popAndLeave(
  cluster: Cluster,
  { messages, invisibleMs }: PoppedOptions,
): Promise<PoppedResult> {
  const record = await flood({ nameServer: cluster.nameServer, topic: TOPIC, messages })
  const { acknowledged } = record
  /** By message: when it is to return. */
  const dueMs = new Map<number, number>()
  const lateMs = new Map<number, number>()
  const isAllPopped = (): boolean => dueMs.size >= acknowledged.length
  await popUntil(cluster, invisibleMs, isAllPopped, (message, returnsMs) => {
    const sequence = record.sequenceOf(message)
    if (sequence !== undefined) dueMs.set(sequence, returnsMs)
  })
  const leader = await cluster.leader()
  const peakBytes = [peakResidentBytes(cluster.pidOf(leader))]
  await cluster.kill(leader, 'SIGKILL')
  await cluster.restart(leader)
  const isAllBack = (): boolean => lateMs.size >= dueMs.size
  await popUntil(cluster, AGAIN_MS, isAllBack, (message) => {
    const sequence = record.sequenceOf(message)
    if (sequence === undefined || lateMs.has(sequence)) return
    lateMs.set(sequence, Date.now() - (dueMs.get(sequence) ?? 0))
  })
  for (const id of cluster.ids) peakBytes.push(peakResidentBytes(cluster.pidOf(id)))
  const missing = acknowledged.filter(({ sequence }) => !lateMs.has(sequence)).length
  return { missing, lateMs: [...lateMs.values()].sort((a, b) => a - b), peakBytes }
}

type OnMessage = (message: StoredMessage, returnsMs: number) => void

/** On a slow machine leadership may move more often than it has to, so it looks for the leader. */
function popUntil(
  cluster: Cluster,
  invisibleMs: number,
  isDone: () => boolean,
  onMessage: OnMessage,
): Promise<true> {
  const popAtLeader = async (): Promise<true> => {
    const client = new RemotingClient()
    await client.connect(cluster.addressOf(await cluster.leader()))
    const lane = async (): Promise<void> => {
      while (!isDone()) take(await client.request(popRequest(invisibleMs), TIMEOUT_MS), onMessage)
    }
    try {
      await Promise.all(Array.from({ length: POPS_AT_ONCE }, lane))
      return true
    } finally {
      await client.close()
    }
  }
  return eventually(popAtLeader, { what: 'all messages are popped', limitMs: LIMIT_MS })
}

function popRequest(invisibleMs: number): Parameters<RemotingClient['request']>[0] {
  const ext = {
    consumerGroup: 'leaving',
    topic: TOPIC,
    queueId: '-1',
    maxMsgNums: '32',
    invisibleTime: String(invisibleMs),
    pollTime: String(POLL_MS),
    bornTime: String(Date.now()),
    initMode: '0',
    order: 'false',
    exp: '*',
    expType: 'TAG',
  }
  return { code: RequestCode.POP_MESSAGE, ext }
}

function take({ code, remark, ext, body }: RemotingCommand, onMessage: OnMessage): void {
  if (code === ResponseCode.POLLING_TIMEOUT) return
  if (code !== ResponseCode.SUCCESS) throw new Error(`a pop: code ${code} ${remark ?? ''}`)
  const returnsMs = Number(ext.popTime) + Number(ext.invisibleTime)
  for (let at = 0; at < body.length; at += msgTotalSize(body, at)) {
    onMessage(decodeMessage(body, at), returnsMs)
  }
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      messages: { type: 'string', default: '100000' },
      'invisible-seconds': { type: 'string', default: '60' },
    },
  })
  // The limit is for the state of pops, and not for a cache that may fill what it is given.
  const settings = { readCacheSizeBytes: String(16 * 2 ** 20) }
  const cluster = await Cluster.start({ nodes: 3, settings })
  try {
    // The first start of changed sources also holds Node's compiler, in each thread.
    for (const id of cluster.ids) {
      await cluster.kill(id, 'SIGTERM')
      await cluster.restart(id)
    }
    const invisibleMs = Number(values['invisible-seconds']) * 1_000
    const options = { messages: Number(values.messages), invisibleMs }
    const { missing, lateMs, peakBytes } = await popAndLeave(cluster, options)
    const late = (part: number): number => lateMs[Math.floor((lateMs.length - 1) * part)] ?? 0
    const memory = peakBytes.map((bytes) => `${bytes >> 20} MiB`).join(', ')
    process.stdout.write(
      `${lateMs.length} returned, ${missing} did not; late by ${late(0.5)} ms (median), ` +
        `${late(0.99)} ms (99 %), ${late(1)} ms (most); peak memory ${memory}\n`,
    )
    const isTooLarge = peakBytes.some((bytes) => bytes > MAX_RESIDENT_BYTES)
    if (missing > 0 || isTooLarge) process.exitCode = 1
  } finally {
    await cluster.stop()
  }
}

if (import.meta.main) await main()
