/** The calls that the SQS gateway makes for one user. Each result is undefined without a response. */
import { type Credentials, parseLenientJson, RequestCode } from '@ringledger/protocol'
import { TRANSACTION_ID } from '../../../../packages/broker/src/shared/grpc/transaction-id.ts'
import { framed, type ProtoDraft } from '../../../../packages/grpc/src/rocketmq/schema.ts'
import { GrpcCode } from '../../../../packages/grpc/src/rocketmq/status.ts'
import { Client } from '../../clients/script-client.ts'
import type { Broker, Cluster } from '../cluster.ts'
import type { Delivery, Queue } from './queue.ts'

export interface Wanted {
  readonly batchSize: number
  readonly invisibleDuration: number
  readonly longPollingTimeout: number
}

export class Worker {
  readonly client: Client

  constructor(cluster: Cluster, name: string, credentials: Credentials) {
    this.client = new Client(cluster, name, credentials)
  }

  /** In one call. Undefined also if any message has failed. */
  async send(
    address: string,
    { name }: Queue,
    all: readonly { name: string; system: ProtoDraft<'SystemProperties'> }[],
  ): Promise<{ id: string; broker: string | undefined }[] | undefined> {
    const messages = all.map((one) => {
      return { topic: { name }, systemProperties: one.system, body: Buffer.from(one.name) }
    })
    const request = framed('SendMessageRequest', { messages })
    const [response] = await this.client.call(
      address,
      'SendMessage',
      request,
      'SendMessageResponse',
    )
    if (response?.status.code !== GrpcCode.OK) return undefined
    return response.entries.map(({ messageId, transactionId }) => {
      return { id: messageId, broker: TRANSACTION_ID.exec(transactionId)?.[2] }
    })
  }

  async receive(broker: Broker, { name }: Queue, wanted: Wanted): Promise<Delivery[] | undefined> {
    const messageQueue = { topic: { name }, broker: { name: broker.name } }
    const fields = { group: { name }, messageQueue, requiresQueue: true, ...wanted }
    const request = framed('ReceiveMessageRequest', fields)
    const all = await this.client.call(
      broker.address,
      'ReceiveMessage',
      request,
      'ReceiveMessageResponse',
    )
    const code = all.find(({ status }) => status)?.status?.code
    if (code !== GrpcCode.OK && code !== GrpcCode.MESSAGE_NOT_FOUND) return undefined
    const wallMs = all.at(-1)?.deliveryTimestamp ?? 0
    return all
      .flatMap(({ message }) => message ?? [])
      .map(({ body, systemProperties: system }) => ({
        ...{ name: `${body}`, id: system.messageId, handle: system.receiptHandle, wallMs },
        ...{ attempt: system.deliveryAttempt, firstReceivedMs: system.firstDeliveryTimestamp },
      }))
  }

  /** Deletes the message, unless it gets a new timeout. */
  async use(
    address: string,
    { name }: Queue,
    receiptHandle: string,
    byMs?: number,
  ): Promise<boolean> {
    const names = { group: { name }, topic: { name } }
    const [method, request] =
      byMs === undefined
        ? ['AckMessage', framed('AckMessageRequest', { ...names, entries: [{ receiptHandle }] })]
        : [
            'ChangeInvisibleDuration',
            framed('ChangeInvisibleDurationRequest', {
              ...names,
              receiptHandle,
              invisibleDuration: byMs,
            }),
          ]
    const [response] = await this.client.call(address, method, request, 'Response')
    return response?.status.code === GrpcCode.OK
  }

  async hasMessage({ address }: Broker, { name, isFifo }: Queue): Promise<boolean> {
    const ext = { consumerGroup: name, topic: name, order: isFifo, requiresQueue: true }
    const response = await this.client.ask(address, { code: RequestCode.NOTIFICATION, ext })
    return response.ext.hasMsg === 'true'
  }

  async counts({ address }: Broker, { name }: Queue): Promise<Record<string, number>> {
    const ext = { consumerGroup: name, topic: name, withLag: true }
    const { body } = await this.client.ask(address, { code: RequestCode.GET_CONSUME_STATS, ext })
    const counts: Record<string, number> = {}
    for (const [, lag = ''] of `${body}`.matchAll(/"lag":(\{[^}]*\})/g)) {
      for (const [kind, count] of Object.entries(parseLenientJson(lag) as object)) {
        counts[kind] = (counts[kind] ?? 0) + count
      }
    }
    return counts
  }
}
