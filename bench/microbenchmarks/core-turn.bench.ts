/**
 * All work of the core thread for fast sends, without system calls: frames into the arena, a turn
 * of consensus with two followers, responses into the outbox. It shows how many messages one
 * CPU core could handle if sockets cost nothing.
 */
import assert from 'node:assert/strict'
import { systemClock } from '@ringledger/base'
import {
  decodeCommand,
  ENTRY_HEADER_BYTES,
  sendExtConstants,
  UniqueIds,
} from '@ringledger/protocol'
import { Doorbell, SpscRing } from 'sharedarraybuffer-ringbuffer'
import { BulkSends } from '../../packages/broker/src/core/bulk-sends.ts'
import { LogAppender } from '../../packages/broker/src/core/log-appender.ts'
import { topicMirror } from '../../packages/broker/src/core/make-bulk-sends.ts'
import { PendingSends } from '../../packages/broker/src/core/pending-sends.ts'
import { SendResponses } from '../../packages/broker/src/core/send-responses.ts'
import { TopicTable } from '../../packages/broker/src/core/topic-table.ts'
import { BrokerPort } from '../../packages/broker/src/shared/broker-port.ts'
import { openWorkModule, SendWork, waitingSendArrays } from '../../packages/hot-path/src/index.ts'
import type { Connection } from '../../packages/network/src/index.ts'
import { Leader, leaderMemory, SEGMENT_BYTES } from './leader.ts'
import type { MicroBench, Operation } from './micro-bench.ts'
import { HOST, QUEUES, sendFrame, TOPIC } from './sample-send.ts'

const BODY_BYTES = 1024
const RING_BYTES = 1 << 20
const PERM_READ_WRITE = 6
const BROKER_PROPERTIES = Buffer.from(
  'MSG_REGION\u0001DefaultRegion\u0002TRACE_ON\u0001true\u0002CLUSTER\u0001RaftCluster\u0002',
)

/** Accepts responses like an outbox, and drops them at the end of a turn. */
class FakeOutbox {
  readonly bytes: Buffer = Buffer.alloc(1 << 20)
  usedBytes = 0

  claim(_sizeBytes: number): number {
    return this.usedBytes
  }

  commit(sizeBytes: number): void {
    this.usedBytes += sizeBytes
  }

  write(bytes: Buffer): void {
    bytes.copy(this.bytes, this.usedBytes)
    this.usedBytes += bytes.length
  }
}

interface CoreThread {
  readonly leader: Leader
  readonly bulk: BulkSends
  readonly responses: SendResponses
  readonly appender: LogAppender
  readonly connection: Connection
  readonly outbox: FakeOutbox
}

function coreThread(): CoreThread {
  const memory = leaderMemory()
  const leader = new Leader(memory)
  const outbox = new FakeOutbox()
  const connection = { id: 1, remoteHost: HOST, outbox } as unknown as Connection
  const pending = new PendingSends(32_768, waitingSendArrays(memory))
  const ext = sendExtConstants('DefaultRegion', true)
  const work = SendWork.open(openWorkModule(memory), {
    storeHost: HOST,
    maxMessageBytes: 4 << 20,
    arenaBytes: leader.arena.sizeBytes,
    maxEntryBytes: leader.arena.maxEntryBytes,
    segmentBytes: SEGMENT_BYTES,
    isPlain: false,
    brokerProperties: BROKER_PROPERTIES,
    answerTail: ext.last,
    uniqueIds: new UniqueIds(HOST.subarray(0, 4), process.pid),
  })
  assert.ok(work !== undefined)
  const topics = new TopicTable(topicMirror(work, PERM_READ_WRITE))
  topics.put({
    topic: TOPIC,
    queueSlotBase: 0,
    queueCount: QUEUES,
    readQueueNums: QUEUES,
    writeQueueNums: QUEUES,
    perm: PERM_READ_WRITE,
    fast: true,
    nextOffsets: Array(QUEUES).fill(0),
  })
  const brokerPort = new BrokerPort({
    fromBroker: new SpscRing(SpscRing.allocate(RING_BYTES)),
    toBroker: new SpscRing(SpscRing.allocate(RING_BYTES)),
    brokerBell: new Doorbell(Doorbell.allocate()),
  })
  const { replica } = leader
  const headerBytes = ENTRY_HEADER_BYTES
  const appender = new LogAppender({
    log: replica,
    headerBytes,
    topics,
    pending,
    clock: systemClock,
  })
  const connections = new Map([[1, connection]])
  const bulk = new BulkSends({ work, log: replica, appender, connections })
  const responses = new SendResponses({
    pending,
    brokerPort,
    bulk,
    connections,
    ext,
    onRejected() {},
  })
  appender.serving = true
  return { leader, appender, bulk, responses, connection, outbox }
}

function sends(perTurn: number): Operation {
  const { leader, appender, bulk, responses, connection, outbox } = coreThread()
  const frames = Array.from({ length: perTurn }, (_, at) => sendFrame(BODY_BYTES, at, at % QUEUES))
  const input = Buffer.concat(frames)
  const left = { hasCapacityFor: () => true, leave: () => assert.fail('all are fast sends') }
  const turn = (): void => {
    outbox.usedBytes = 0
    appender.beginTurn()
    const taken = bulk.take(connection, input, 0, input.length, left)
    assert.equal(taken, input.length)
    leader.settle()
    responses.complete(leader.replica.committedPosition)
  }
  return {
    name: `send of 1 KiB and its response, ${perTurn} per turn`,
    batch: 128,
    bytes: BODY_BYTES,
    run: (count) => {
      for (let done = 0; done < count; done += perTurn) turn()
    },
    check: () => {
      turn()
      assert.deepEqual(
        responsesIn(outbox),
        frames.map((_, at) => ({ opaque: at, code: 0, queueId: String(at % QUEUES) })),
      )
    },
  }
}

function responsesIn(outbox: FakeOutbox): { opaque: number; code: number; queueId: string }[] {
  const { bytes, usedBytes } = outbox
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const found: { opaque: number; code: number; queueId: string }[] = []
  for (let at = 0; at < usedBytes;) {
    const frameBytes = 4 + view.getUint32(at)
    assert.ok(at + frameBytes <= usedBytes)
    const { opaque, code, ext } = decodeCommand(bytes.subarray(at, at + frameBytes))
    found.push({ opaque, code, queueId: ext.queueId ?? '' })
    at += frameBytes
  }
  return found
}

export const bench: MicroBench = {
  title: 'all work of the core thread for a fast send, without system calls',
  open: () => ({ operations: [sends(64), sends(1)] }),
}
