export { RemotingClient, type Reply, type RequestInit } from './client.ts'
export {
  Connection,
  type ConnectionLimits,
  HTTP2_FIRST_BYTE,
  type Http2Taker,
  remotingFrameLength,
} from './connection.ts'
export * from './connection-pool.ts'
export { NEED_MORE, NOT_A_FRAME, ReadBudget } from './frame-reader.ts'
export { ForwardedConnection, leaveFormerLeader } from './group/forwarded-connection.ts'
export { GroupPort } from './group/group-port.ts'
export { type GroupSocketOptions, GroupSockets } from './group/group-sockets.ts'
export type { GroupRouting } from './group/group-states.ts'
export type { ForwardTarget } from './group/leader-dial.ts'
export { confirmsLeading, dialLeader, type ForwardedClient } from './group/leader-dial.ts'
export type { ReplicaStatus } from './group/relay-hello.ts'
export { encodeHello, readStatus } from './group/relay-hello.ts'
export { isPortShared, listenAsRelay, type PortService } from './group/relay-port.ts'
export { RelayWatchers } from './group/relay-watchers.ts'
export { decoded, isEncodable } from './group/requests.ts'
export * from './group/timetable.ts'
export { guardedHttp } from './http-guard.ts'
export { limitHttpConnections } from './http-limit.ts'
export { type ListenAddress, listenOn, probePort } from './listen.ts'
export { RemotingListener, type RemotingListenerOptions } from './listener.ts'
export { type NetworkLog, silentLog } from './log.ts'
export { GUARANTEED_BYTES, MemoryBudget, Share } from './memory/memory-budget.ts'
export { type Claim, type Reservations, ThreadMemory } from './memory/reservations.ts'
export { sendProgressOf } from './memory/send-progress.ts'
export { type MetricsAccess, metricsAccessOf, rejectScrape } from './metrics-access.ts'
export { Outbox } from './outbox.ts'
export type { PeerPiece } from './peer-batch.ts'
export type { PeerMessage } from './peer-codec.ts'
export type { PeerAddress } from './peer-dialer.ts'
export { PeerHub, type PeerHubHandlers } from './peer-hub.ts'
export type { PeerSecrets } from './peer-proof.ts'
export * from './prometheus.ts'
export { hostText } from './remote-host.ts'
export { closeInOrder, reset, resetWhenKilled } from './reset-on-kill.ts'
export { TLS_HANDSHAKE, TlsAcceptor } from './tls/acceptor.ts'
export { ConnectionSniffer } from './tls/connection-sniffer.ts'
export { keptClientOptions } from './tls/dialing.ts'
export { checkPeerTls } from './tls/peer-tls.ts'
export { readPemFiles } from './tls/pem-files.ts'
export { loadBalancers } from './tls/proxy-header.ts'
export { makeSelfSigned } from './tls/self-signed.ts'
export {
  NO_TLS_FILES,
  type PeerTlsSettings,
  TLS_MODES,
  type TlsClientSettings,
  type TlsFiles,
  type TlsMode,
  type TlsServerSettings,
  type TlsSettings,
} from './tls/settings.ts'
export { Turn } from './turn.ts'
export { awaitCondition } from './turn-condition.ts'
