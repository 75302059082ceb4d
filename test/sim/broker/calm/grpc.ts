/** A gRPC producer, and push consumers that hold long jobs, of topics on all broker groups. */

import { CALM_DELAY_MS, type CalmOracle } from '../../../harness/calm-oracle.ts'
import { SimGrpcClient } from '../../clients/grpc-client.ts'
import { type Message, Readers, Routed } from '../cluster/deliveries.ts'
import { send, Type } from '../cluster/grpc-clients.ts'
import { startReceiving } from '../cluster/grpc-consumers.ts'
import type { Outside } from '../cluster/outside.ts'
import { ROUTED } from '../history.ts'

/** Each has a queue of its own, and the two are on different broker groups. */
const KEYS = ['key0', 'key2']
/** Outlasts a renewal, so that the job is repeated if an operation ends the renewals. */
const FIRST_JOB_MS = 70_000
/** Longer than a message stays invisible without a renewal. */
const JOB_MS = 12_000
const ORDERED_JOB_MS = 6_000
/** Of the Java client, which does not pause between them. */
const SEND_ATTEMPTS = 3

const GRPC_READERS = { [Routed.PLAIN]: Readers.GRPC, [Routed.FIFO]: Readers.FIFO }

export const LANE: string = `${Readers.GRPC}--gray`
export const EVERYONE = 'Everyone'
const MARK = { name: 'lane', value: 'gray' }

/** To the oracle, the marked messages are a topic of their own, so a lane must never close. */
function startDerived(world: Outside, oracle: CalmOracle): void {
  oracle.addReader({ name: LANE, topic: LANE, isOrdered: false, limitMs: CALM_DELAY_MS })
  startReceiving(world, Routed.PLAIN, LANE, async (name) => oracle.onDelivered(LANE, name))
  for (const instance of ['0', '1']) {
    const reader = `${EVERYONE}${instance}`
    const listener = async (name: string) => oracle.onDelivered(reader, name)
    oracle.addReader({ name: reader, topic: Routed.FIFO, isOrdered: true, limitMs: CALM_DELAY_MS })
    startReceiving(world, Routed.FIFO, EVERYONE, listener, instance)
  }
}

/** Returns a function for each topic that sends its next message. */
export function startGrpc(world: Outside, oracle: CalmOracle): (() => Promise<void>)[] {
  const { hasDerivedGroups, hasLongJobs } = world.scenario.calm
  const jobsMs = new Map<string, number>()
  if (hasDerivedGroups) startDerived(world, oracle)
  return Object.entries(GRPC_READERS).map(([topic, reader]) => {
    const isOrdered = topic === Routed.FIFO
    oracle.addReader({ name: reader, topic, isOrdered, limitMs: CALM_DELAY_MS })
    startReceiving(world, topic, reader, async (name) => {
      oracle.onDelivered(reader, name)
      await world.loop.pass(jobsMs.get(name) ?? 0)
    })
    const client = new SimGrpcClient(world, `producer${topic}`, topic)
    let count = 0
    return () =>
      world.loop.call(client.process.thread, async () => {
        const key = isOrdered ? KEYS[count % KEYS.length] : undefined
        const jobMs = world.random() < 0.1 ? (isOrdered ? ORDERED_JOB_MS : JOB_MS) : 0
        const isLong = hasLongJobs && count < 2 && !isOrdered
        const workMs = isLong ? FIRST_JOB_MS : jobMs
        const message = { name: `${ROUTED}${topic}-${count++}`, topic, key, workMs } as Message
        const properties = isOrdered
          ? { messageType: Type.FIFO, messageGroup: key }
          : { messageType: Type.NORMAL }
        jobsMs.set(message.name, workMs)
        const isMarked = hasDerivedGroups && !isOrdered && count % 3 === 0
        oracle.onSend(isMarked ? { ...message, topic: LANE, workMs } : message)
        for (let left = SEND_ATTEMPTS; left > 0 && !message.isAcknowledged; left--) {
          await send(world, client, message, properties, isMarked ? [MARK] : [])
        }
        oracle.onSent(message.name, message.isAcknowledged ? undefined : 'all attempts fail')
      })
  })
}
