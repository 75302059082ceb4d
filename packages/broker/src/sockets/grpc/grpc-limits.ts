/**
 * Derives the shared state and the resource limits of a thread's gRPC clients from the settings.
 */
import { ReadBudget } from '@ringledger/network'
import type { NodeSettings } from '../../settings/node-settings.ts'
import { BrokerGroupForwarder } from './broker-group-forwarder.ts'
import { ClientSessions } from './client-sessions.ts'
import type { GrpcLimits } from './grpc-client.ts'
import { PlainSends } from './plain-sends.ts'

const MAX_WAITING_BYTES = 32 * 1_024 * 1_024
const MAX_PARTIAL_BYTES = 128 * 1_024 * 1_024

/** `threads`: how many share the clients. */
export function grpcLimits(
  { maxMessageSize, access, tls }: Pick<NodeSettings, 'maxMessageSize' | 'access' | 'tls'>,
  threads = 1,
): GrpcLimits {
  const sessions = new ClientSessions()
  return {
    maxMessageBytes: maxMessageSize,
    sends: new PlainSends(maxMessageSize),
    sessions,
    forwarder: new BrokerGroupForwarder({
      credentials: access?.innerCredentials,
      tls: tls?.client,
      onCommand: (command) => sessions.tell(command),
    }),
    signatures: access?.authenticationEnabled ? 'required' : access ? 'optional' : 'ignored',
    maxWaitingBytes: MAX_WAITING_BYTES,
    budget: new ReadBudget(MAX_PARTIAL_BYTES / threads),
  }
}
