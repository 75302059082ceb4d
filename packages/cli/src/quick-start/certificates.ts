/**
 * Certificates of a quick-start cluster that was started with `--secure`. Its processes and clients
 * locate them through one `tls.properties`. A cluster that was created with TLS keeps it.
 */

import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type ConfigRemarks, formatProperties, LedgerError } from '@ringledger/base'
import { readClientTls } from '@ringledger/config/tls'
import { makeSelfSigned, type TlsClientSettings } from '@ringledger/network'
import type { ClusterLayout } from './layout.ts'

type Cluster = Pick<ClusterLayout, 'directory'>

export const CERTIFICATES = 'certificates'

function propertiesPath({ directory }: Cluster): string {
  return join(directory, CERTIFICATES, 'tls.properties')
}

export function isSecure(cluster: Cluster): boolean {
  return existsSync(propertiesPath(cluster))
}

/** Each certificate is the only one that the other side trusts. */
export function makeCertificates(cluster: Cluster): void {
  const directory = join(cluster.directory, CERTIFICATES)
  mkdirSync(directory, { recursive: true, mode: 0o700 })
  const path = (name: string): string => join(directory, name)
  for (const name of ['server', 'client', 'group']) {
    const { cert, key } = makeSelfSigned(name)
    writeFileSync(path(`${name}.pem`), cert)
    writeFileSync(path(`${name}.key`), key, { mode: 0o600 })
  }
  const settings = formatProperties([
    ['tls.server.certPath', path('server.pem')],
    ['tls.server.keyPath', path('server.key')],
    ['tls.server.need.client.auth', 'require'],
    ['tls.server.authClient', 'true'],
    ['tls.server.trustCertPath', path('client.pem')],
    ['tls.client.certPath', path('client.pem')],
    ['tls.client.keyPath', path('client.key')],
    ['tls.client.authServer', 'true'],
    ['tls.client.trustCertPath', path('server.pem')],
  ])
  // The Java client would otherwise use none of these.
  writeFileSync(propertiesPath(cluster), `tls.test.mode.enable=false\n${settings}`)
}

/** Lines for the configuration of each server; none if the cluster is not secure. */
export function securitySettings(cluster: Cluster): [string, string][] {
  if (!isSecure(cluster)) return []
  return [
    ['tls.config.file', propertiesPath(cluster)],
    ['tls.server.mode', 'enforcing'],
    ['tls.peer.mode', 'enforcing'],
    ['tls.peer.certPath', join(cluster.directory, CERTIFICATES, 'group.pem')],
    ['tls.peer.keyPath', join(cluster.directory, CERTIFICATES, 'group.key')],
  ]
}

export function serverFiles({ directory }: Cluster): { certPath: string; keyPath: string } {
  const path = (name: string): string => join(directory, CERTIFICATES, name)
  return { certPath: path('server.pem'), keyPath: path('server.key') }
}

/** The `JAVA_OPT` that `mqadmin` needs; undefined if the cluster is not secure. */
export function clientOptions(cluster: Cluster): string | undefined {
  if (!isSecure(cluster)) return undefined
  const path = propertiesPath(cluster)
  return `-Dtls.enable=true -Dtls.config.file=${/\s/.test(path) ? `"${path}"` : path}`
}

/** JVM options for the proxy, which then requires TLS on its own ports. */
export function proxyOptions(cluster: Cluster): string[] {
  if (!isSecure(cluster)) return []
  const file = `-Dtls.config.file=${propertiesPath(cluster)}`
  return ['-Dtls.enable=true', '-Dtls.server.mode=enforcing', file]
}

/** @throws LedgerError BAD_CONFIG when the certificates are corrupt */
export function clientTls(cluster: Cluster): TlsClientSettings | undefined {
  const remarks: ConfigRemarks = { problems: [], warnings: [] }
  const tls = readClientTls({ JAVA_OPT: clientOptions(cluster) }, false, remarks)
  const [problem] = remarks.problems
  if (problem !== undefined) throw new LedgerError('BAD_CONFIG', problem.message)
  return tls
}
