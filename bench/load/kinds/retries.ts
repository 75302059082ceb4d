/** Consumers that fail: their messages must become visible in the retry topic after a second. */
import { msgPhysicalOffset, RequestCode, ResponseCode } from '@ringledger/protocol'
import {
  type Got,
  message,
  messagesIn,
  receiveRequest,
  resource,
} from '../../../test/harness/grpc-load.ts'
import { type Requester, withClient } from '../../../test/harness/queue-reads.ts'
import { checkStatus, type Subscription } from '../flow/consumer-group.ts'
import { openGrpcClient } from '../grpc-client.ts'
import { PullConsumer } from '../pull-consumer.ts'
import { CONNECTIONS, WINDOW } from './send-kinds.ts'
import { type Limit, type Sent, within } from './visible.ts'

export const RETRY_DELAY_MS = 1000
const FIRST_DELAY_LEVEL = 1
const TIMEOUT_MS = 30_000
const POLL_MS = 100

/** Reads the whole topic. */
export function physicalOffsets(reader: Subscription): Promise<number[]> {
  const offsets: number[] = []
  return new Promise((resolve, onError) => {
    const consumer: PullConsumer = new PullConsumer({
      ...reader,
      onMessage: (bytes, at) => offsets.push(msgPhysicalOffset(bytes, at)),
      onEnd: () => {
        consumer.stop()
        resolve(offsets)
      },
      onError,
    })
  })
}

/** Sends these messages back in turn, as pull consumers do. @throws Error when one is rejected */
export async function sendBack(
  { address, access, group, topic }: Subscription,
  offsets: readonly number[],
  limit: Limit,
): Promise<Sent> {
  const continuesAfter = within(limit)
  let sent = 0
  const lane = async (client: Requester): Promise<void> => {
    do {
      const offset = offsets[sent++ % offsets.length]
      const ext = {
        group,
        originTopic: topic,
        offset,
        delayLevel: FIRST_DELAY_LEVEL,
        unitMode: false,
        maxReconsumeTimes: 16,
      }
      const request = { code: RequestCode.CONSUMER_SEND_MSG_BACK, ext }
      const { code, remark = '' } = await client.request(request, TIMEOUT_MS)
      if (code !== ResponseCode.SUCCESS) throw new Error(`a send-back got code ${code} ${remark}`)
    } while (continuesAfter(sent))
  }
  const lanes = (client: Requester) =>
    Promise.all(Array.from({ length: WINDOW }, () => lane(client)))
  await Promise.all(Array.from({ length: CONNECTIONS }, () => withClient(address, lanes, access)))
  return { acknowledged: sent, failed: 0 }
}

/** Receives messages and shortens their invisibility, as gRPC consumers do. */
export async function receiveAndReject(reader: Subscription, limit: Limit): Promise<Sent> {
  const { brokerName, topic, group, consumers } = reader
  const continuesAfter = within(limit)
  const request = receiveRequest(topic, group, brokerName, POLL_MS)
  let acknowledged = 0
  const consumer = async (_: unknown, at: number): Promise<void> => {
    const client = await openGrpcClient(reader, at)
    const reject = async ({ id, handle }: Got): Promise<void> => {
      const change = message((writer) => {
        writer.text(5, id).time(4, RETRY_DELAY_MS).text(3, handle)
        resource(resource(writer, 2, topic), 1, group)
      })
      checkStatus('ChangeInvisibleDuration', await client.call('ChangeInvisibleDuration', change))
      acknowledged++
    }
    try {
      do {
        const response = await client.call('ReceiveMessage', request)
        const messages = messagesIn(response)
        if (messages.length === 0) checkStatus('ReceiveMessage', response)
        await Promise.all(messages.map(reject))
      } while (continuesAfter(acknowledged))
    } finally {
      client.close()
    }
  }
  await Promise.all(Array.from({ length: consumers }, consumer))
  return { acknowledged, failed: 0 }
}
