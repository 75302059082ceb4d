/**
 * The address that this replica advertises for itself. It changes at run time when
 * `brokerIP1` is a host name that resolves to a new address: the main thread writes it, and all
 * other threads read it in place.
 */
import { encodeHost, hostText } from '@ringledger/protocol'
import type { NodeSettings } from '../settings/node-settings.ts'

type HostSettings = Pick<NodeSettings, 'brokerIP1' | 'listenPort' | 'ownHost'>

/** Address and port as bytes. Keep this buffer, not a copy of it. */
export function ownHost({ brokerIP1, listenPort, ownHost }: HostSettings): Buffer {
  return ownHost === undefined ? encodeHost(brokerIP1, listenPort) : Buffer.from(ownHost)
}

/** The current `address:port`. */
export function ownAddress(settings: HostSettings): string {
  return hostText(ownHost(settings))
}

/** The settings with an address that `updateOwnHost` can change in all threads that get them. */
export function withSharedHost<Settings extends HostSettings>(settings: Settings): Settings {
  const host = encodeHost(settings.brokerIP1, settings.listenPort)
  const shared = new SharedArrayBuffer(host.length)
  Buffer.from(shared).set(host)
  return { ...settings, ownHost: shared }
}

/** `address` is an IPv4 address, as the one before. */
export function updateOwnHost({ listenPort, ownHost }: HostSettings, address: string): void {
  if (ownHost === undefined) return
  const host = encodeHost(address, listenPort)
  // A single store, so that no thread reads a torn address.
  new Int32Array(ownHost, 0, 1)[0] = new Int32Array(host.buffer, host.byteOffset, 1)[0]!
}
