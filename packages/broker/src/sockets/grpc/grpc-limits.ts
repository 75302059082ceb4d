/**
 * Derives the shared state and the resource limits of a thread's gRPC clients from the settings.
 */

import type { ThreadMemory } from '@ringledger/network'
import type { NodeSettings } from '@ringledger/settings'
import { BrokerGroupForwarder } from './broker-group-forwarder.ts'
import { CallPreparer } from './call-preparer.ts'
import { ClientSessions } from './client-sessions.ts'
import type { GrpcLimits } from './grpc-client.ts'
import { PlainSends } from './plain-sends.ts'

export function grpcLimits(
  {
    brokerName,
    maxMessageSize,
    access,
    tls,
    siteName,
  }: Pick<NodeSettings, 'brokerName' | 'maxMessageSize' | 'access' | 'tls' | 'siteName'>,
  memory: ThreadMemory,
  touch?: () => void,
): GrpcLimits {
  const sessions = new ClientSessions()
  return {
    maxMessageBytes: maxMessageSize,
    sends: new PlainSends(maxMessageSize, brokerName),
    preparer: new CallPreparer(brokerName),
    sessions,
    forwarder: new BrokerGroupForwarder({
      credentials: access?.innerCredentials,
      tls: tls?.client,
      onCommand: (command) => sessions.tell(command),
      touch,
    }),
    signatures: access?.authenticationEnabled ? 'required' : access ? 'optional' : 'ignored',
    hasSites: Boolean(siteName),
    memory,
  }
}
