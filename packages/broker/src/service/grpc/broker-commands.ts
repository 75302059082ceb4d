/**
 * Converts the broker's requests to clients into commands on a gRPC client's telemetry stream, and
 * the client's commands back into responses.
 */
import { framed, GrpcCode, MessageWriter, type Proto, type ProtoDraft } from '@ringledger/grpc'
import { decodeMessage, jsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import { DeliveryView } from '../../shared/grpc/delivery-view.ts'
import { decompressed, writeMessage } from '../../shared/grpc/stored-messages.ts'
import { transactionIdOf } from '../../shared/grpc/transaction-id.ts'
import {
  type ClientRequest,
  type ClientResponse,
  EMPTY_RUNNING_INFO,
} from '../common/port/client-calls.ts'

const CONSUME_RESULTS: ReadonlyMap<number, string> = new Map<number, string>([
  [GrpcCode.OK, 'CR_SUCCESS'],
  [GrpcCode.FAILED_TO_CONSUME_MESSAGE, 'CR_LATER'],
  [GrpcCode.MESSAGE_CORRUPTED, 'CR_RETURN_NULL'],
])

/** Either a certain client, or any producer of a topic. */
export type Addressee = { readonly clientId: string } | { readonly topic: string }

/** Undefined if gRPC has no such command, or the client is not on this connection. */
export function asCommand(
  request: ClientRequest,
  brokerName: string,
  find: (addressee: Addressee) => { readonly id: string; readonly key: string } | undefined,
): ClientRequest | undefined {
  const command = commandOf(request, brokerName)
  if (command === undefined) return undefined
  const client = find(
    request.code === RequestCode.CHECK_TRANSACTION_STATE
      ? { topic: decodeMessage(request.body, 0).topic }
      : { clientId: request.ext.clientId ?? '' },
  )
  if (client === undefined) return undefined
  const ext = { clientId: client.id, clientKey: client.key }
  return { ...request, code: RequestCode.GRPC_CALL, ext, body: framed('TelemetryCommand', command) }
}

function commandOf(
  { code, opaque, ext, body }: ClientRequest,
  brokerName: string,
): ProtoDraft<'TelemetryCommand'> | undefined {
  const nonce = String(opaque)
  switch (code) {
    case RequestCode.CHECK_TRANSACTION_STATE: {
      const { msgId = '', tranStateTableOffset = '', commitLogOffset = '' } = ext
      const transactionId = transactionIdOf(
        msgId,
        brokerName,
        tranStateTableOffset,
        commitLogOffset,
      )
      return { recoverOrphanedTransactionCommand: { message: messageIn(body), transactionId } }
    }
    case RequestCode.GET_CONSUMER_RUNNING_INFO:
      return { printThreadStackTraceCommand: { nonce } }
    case RequestCode.CONSUME_MESSAGE_DIRECTLY:
      return { verifyMessageCommand: { nonce, message: messageIn(body) } }
    case RequestCode.NOTIFY_UNSUBSCRIBE_LITE:
      return { notifyUnsubscribeLiteCommand: { liteTopic: ext.liteTopic ?? '' } }
    default:
      return undefined
  }
}

function messageIn(stored: Buffer): Buffer {
  const writer = new MessageWriter().begin()
  writeMessage(writer, new DeliveryView().read(stored, 0), decompressed(stored, 0), undefined)
  return writer.finish()
}

/** The response in a client's command; undefined if the command is not a response. */
export function responseIn(command: Proto<'TelemetryCommand'>): ClientResponse | undefined {
  const { status, threadStackTrace: trace, verifyMessageResult } = command
  const nonce = (trace ?? verifyMessageResult)?.nonce
  if (nonce === undefined) return undefined
  const consumeResult = CONSUME_RESULTS.get(status?.code ?? 0) ?? 'CR_THROW_EXCEPTION'
  const body =
    trace === undefined
      ? { consumeResult, remark: 'from gRPC client', order: false, autoCommit: true }
      : { ...EMPTY_RUNNING_INFO, jstack: trace.threadStackTrace }
  return { opaque: Number(nonce), code: ResponseCode.SUCCESS, ext: {}, body: jsonBody(body) }
}
