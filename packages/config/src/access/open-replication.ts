/** A broker that authenticates its clients must not give its log to whoever poses as a replica. */
import { isPlain, type NodeSettings } from '@ringledger/settings'

/** Undefined if the replication port is protected, or the operator has left it open. */
export function openReplicationProblem(settings: NodeSettings): string | undefined {
  const { access, tls } = settings
  if (isPlain(settings) || settings.allowReplicasWithoutSecret) return undefined
  if (access?.innerCredentials !== undefined || tls?.peers?.mode === 'enforcing') return undefined
  if (!access?.authenticationEnabled && tls?.server.clientCertificate !== 'require')
    return undefined
  return (
    'clients must authenticate, but whoever reaches the replication port could pose as a replica, and read all messages and keys: ' +
    'set the same innerClientAuthenticationCredentials={"accessKey":"node","secretKey":"…"} on all replicas, or tls.peer.mode=enforcing ' +
    '(docs/operate/security.md#replication-ports)'
  )
}
