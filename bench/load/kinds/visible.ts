/** Creates the topic of a measurement, and waits until messages are visible in it. */
import { RequestCode } from '@ringledger/protocol'
import { createTopic } from '../../../test/harness/name-server.ts'
import { queueOffset, type Requester, withClient } from '../../../test/harness/queue-reads.ts'
import { QUEUES } from '../../scenarios/cluster/measure-send.ts'
import type { MetricsSnapshot } from '../../scenarios/scenario.ts'
import { pause } from '../resilience/group.ts'
import type { KindBroker } from './broker.ts'

/** A load ends at whichever comes first. */
export interface Limit {
  readonly seconds: number
  readonly messages?: number | undefined
}

/** The returned function says whether a load that begins now continues after so many messages. */
export function within({
  seconds,
  messages = Number.POSITIVE_INFINITY,
}: Limit): (count: number) => boolean {
  const endMs = performance.now() + seconds * 1000
  return (count) => count < messages && performance.now() < endMs
}

/** What a load has handed to the broker. */
export interface Sent {
  readonly acknowledged: number
  /** Rejected, or without a response. */
  readonly failed: number
}

export interface Done extends Sent {
  readonly messages: number
  readonly seconds: number
  /** Is called after the measurement, and returns further results. */
  finish?(): Promise<MetricsSnapshot>
}

export interface Visible {
  readonly messages: number
  /** When the last of them was seen, as a value of `performance.now()`. */
  readonly atMs: number
}

const POLL_MS = 50
const STALL_MS = 10_000
let topics = 0
/** Names are part of the log's records, so they all have the same length. */
let groups = 10_000

export function newGroupName(): string {
  return `k${groups++}`
}

/** Each measurement has its own topic, so that late messages of an earlier one do not count. */
export async function newTopic(broker: KindBroker, messageType: string): Promise<string> {
  const { address, nameServer, access } = broker
  const topic = `Kind${topics++}`
  const attributes = `+message.type=${messageType}`
  await createTopic(address, nameServer, topic, QUEUES, attributes, access?.credentials)
  return topic
}

export async function endsOf(
  client: Requester,
  topic: string,
  queues: number = QUEUES,
): Promise<number[]> {
  const endOf = (_: unknown, id: number) =>
    queueOffset(client, RequestCode.GET_MAX_OFFSET, topic, id)
  return await Promise.all(Array.from({ length: queues }, endOf))
}

/** Resolves when the topic has `expected` messages, or has not grown for `stallMs`. */
export function untilVisible(
  { address, access }: KindBroker,
  topic: string,
  expected: number,
  queues: number = QUEUES,
  stallMs: number = STALL_MS,
): Promise<Visible> {
  const watch = async (client: Requester): Promise<Visible> => {
    let seen = { messages: 0, atMs: performance.now() }
    for (;;) {
      const messages = (await endsOf(client, topic, queues)).reduce((sum, end) => sum + end)
      if (messages > seen.messages) seen = { messages, atMs: performance.now() }
      if (messages >= expected || performance.now() - seen.atMs > stallMs) return seen
      await pause(POLL_MS)
    }
  }
  return withClient(address, watch, access)
}
