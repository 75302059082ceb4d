/**
 * The latencies of one producer and two POP consumers that run at the same time, so that a busy
 * machine delays all alike. Each has one request in flight.
 */
import type { RequestInit } from '@ringledger/network'
import { decodeMessage, type RemotingCommand, RequestCode } from '@ringledger/protocol'
import { withClient } from '../harness/queue-reads.ts'
import { accepted } from '../load/load.ts'
import { sendRequest } from '../load/load-message.ts'
import { BROKER_NAME } from './lab.ts'

const TIMEOUT_MS = 60_000
const INVISIBLE_MS = 600_000
const BODY = Buffer.alloc(1024)

export type Operation = 'send' | 'pop' | 'ack'
type Timed = (operation: Operation, request: RequestInit) => Promise<RemotingCommand>

/**
 * In milliseconds. Each consumer pops and acknowledges `messages` messages of an empty topic.
 * At most one request starts every `paceMs`, because clients in lockstep would share their commits,
 * and never wait for each other.
 */
export async function measureLatencies(
  address: string,
  topic: string,
  { messages, paceMs }: { messages: number; paceMs: number },
): Promise<Record<Operation, number[]>> {
  const latencies: Record<Operation, number[]> = { send: [], pop: [], ack: [] }
  const send = sendRequest(topic, 0, BODY)
  await withClient(address, (client) => {
    const store = () => client.request(send, TIMEOUT_MS).then(accepted)
    return Promise.all(Array.from({ length: messages }, store))
  })
  const waiting: (() => void)[] = []
  const pacer = setInterval(() => waiting.shift()?.(), paceMs)
  const repeat = (times: number, step: (timed: Timed) => Promise<unknown>): Promise<void> =>
    withClient(address, async (client) => {
      const timed: Timed = async (operation, request) => {
        await new Promise<void>((resolve) => waiting.push(resolve))
        const startMs = performance.now()
        const response = accepted(await client.request(request, TIMEOUT_MS))
        latencies[operation].push(performance.now() - startMs)
        return response
      }
      for (let time = 0; time < times; time++) await step(timed)
    })
  await Promise.all([
    repeat(2 * messages, (timed) => timed('send', send)),
    repeat(messages, (timed) => consume(timed, topic, 'first')),
    repeat(messages, (timed) => consume(timed, topic, 'second')),
  ]).finally(() => clearInterval(pacer))
  return latencies
}

async function consume(timed: Timed, topic: string, consumerGroup: string): Promise<void> {
  const queue = { consumerGroup, topic, queueId: 0 }
  const times = { invisibleTime: INVISIBLE_MS, pollTime: TIMEOUT_MS / 2, bornTime: Date.now() }
  const { ext, body } = await timed('pop', {
    code: RequestCode.POP_MESSAGE,
    ext: { ...queue, ...times, maxMsgNums: 1, initMode: 0 },
  })
  const offset = decodeMessage(body, 0).queueOffset
  const receipt = [offset, ext.popTime, ext.invisibleTime, ext.reviveQid, 0, BROKER_NAME, 0, offset]
  const extraInfo = receipt.join(' ')
  await timed('ack', { code: RequestCode.ACK_MESSAGE, ext: { ...queue, offset, extraInfo } })
}
