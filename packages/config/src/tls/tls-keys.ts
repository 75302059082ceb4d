/**
 * The schema of the TLS settings, with the names of RocketMQ's `tls.properties` and Java options.
 */

import {
  BadValue,
  booleanSetting,
  choiceSetting,
  type Setting,
  type SettingValues,
  splitList,
  textSetting,
} from '@ringledger/base'
import { loadBalancers, TLS_MODES, type TlsMode } from '@ringledger/network'

const path = (doc: string) => textSetting({ doc, defaultValue: '' })
/** Empty: the default depends on other settings, as `doc` describes. */
const yesOrNo = (doc: string): Setting<'' | 'true' | 'false'> => ({
  doc,
  defaultValue: '',
  parse: (text) => {
    return text === 'true' || text === 'false' ? text : new BadValue('must be true or false')
  },
  format: String,
})

class TlsSchema {
  readonly proxyProtocolFrom: Setting<string> = textSetting({
    doc: 'Load balancers whose PROXY protocol header is trusted: 10.0.0.5;10.1.0.0/16. RocketMQ trusts it from any address. RingLedger only.',
    defaultValue: '',
    check: checkLoadBalancers,
  })
  readonly 'tls.server.mode': Setting<TlsMode> = choiceSetting({
    doc: 'permissive: accept TLS and plaintext; enforcing: only TLS; disabled: only plaintext.',
    defaultValue: 'permissive',
    choices: TLS_MODES,
  })
  readonly 'tls.test.mode.enable': Setting<'' | 'true' | 'false'> = yesOrNo(
    'Use a self-signed certificate that is generated at the start and that no client can verify. Default: true without tls.server.certPath.',
  )
  readonly 'tls.server.certPath': Setting<string> = path(
    'Server certificate, followed by any intermediate certificates.',
  )
  readonly 'tls.server.keyPath': Setting<string> = path('Private key of the server certificate.')
  readonly 'tls.server.keyPassword': Setting<string> = path('Password of the server key.')
  readonly 'tls.server.need.client.auth': Setting<'none' | 'optional' | 'require'> = choiceSetting({
    doc: 'Whether a client certificate is required, optional or not requested.',
    defaultValue: 'none',
    choices: ['none', 'optional', 'require'] as const,
  })
  readonly 'tls.server.authClient': Setting<'' | 'true' | 'false'> = yesOrNo(
    "Accept only client certificates signed by a CA in tls.server.trustCertPath. false: any certificate is accepted. Default: true if tls.server.need.client.auth is require. RocketMQ's default: false.",
  )
  readonly 'tls.server.trustCertPath': Setting<string> = path(
    'CA certificates for verifying clients.',
  )
  readonly 'tls.enable': Setting<'' | 'true' | 'false'> = yesOrNo(
    'Use TLS for connections to name servers and to the leader. Default: true if tls.server.mode is enforcing.',
  )
  readonly 'tls.client.certPath': Setting<string> = path(
    'Client certificate that this process presents to servers.',
  )
  readonly 'tls.client.keyPath': Setting<string> = path('Private key of the client certificate.')
  readonly 'tls.client.keyPassword': Setting<string> = path('Password of the client key.')
  readonly 'tls.client.authServer': Setting<boolean> = booleanSetting({
    doc: "Verify the certificates of servers (docs/operate/tls.md#verification). false: any server is accepted. RocketMQ's default: false.",
    defaultValue: true,
  })
  readonly 'tls.client.trustCertPath': Setting<string> = path(
    'CA certificates for verifying servers. Default: the CAs of Node.js, and the certificate must then name the host.',
  )
  readonly 'tls.peer.mode': Setting<TlsMode> = choiceSetting({
    doc: 'TLS between replicas. permissive: if both support it; enforcing: always. RingLedger only.',
    defaultValue: 'disabled',
    choices: TLS_MODES,
  })
  readonly 'tls.peer.certPath': Setting<string> = path(
    'Certificate that this replica presents to the others. RingLedger only.',
  )
  readonly 'tls.peer.keyPath': Setting<string> = path(
    'Private key of the peer certificate. RingLedger only.',
  )
  readonly 'tls.peer.keyPassword': Setting<string> = path(
    'Password of the peer key. RingLedger only.',
  )
  readonly 'tls.peer.trustCertPath': Setting<string> = path(
    'CA certificates for verifying replicas. Default: all replicas share the certificate in tls.peer.certPath. RingLedger only.',
  )
}

export const tlsSchema: TlsSchema = new TlsSchema()
export type TlsKeys = SettingValues<TlsSchema>

function checkLoadBalancers(text: string): string | undefined {
  try {
    loadBalancers(splitList(text))
    return undefined
  } catch (error) {
    return (error as Error).message
  }
}
