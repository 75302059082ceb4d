/** Decides whether a replica that listens on all addresses also listens on those of IPv6. */
import { listenAddressFor, parseHostPort } from '@ringledger/base'
import type { NodeSettings } from '@ringledger/settings'

/** A host name in `brokerIP1` must have been resolved. */
export function withListenAddresses(settings: NodeSettings): NodeSettings {
  const { brokerIP1, peers, bindAddress, metrics } = settings
  const group = parseHostPort(settings.groupAddress)
  const others = typeof group === 'string' ? peers : [group, ...peers]
  const hosts = [brokerIP1, ...others.map(({ host }) => host)]
  return {
    ...settings,
    bindAddress: listenAddressFor(bindAddress, hosts),
    ...(metrics && { metrics: { ...metrics, host: listenAddressFor(metrics.host, hosts) } }),
  }
}
