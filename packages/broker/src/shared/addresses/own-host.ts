/**
 * The address that this replica advertises for itself. It changes at run time when
 * `brokerIP1` is a host name that resolves to a new address: the main thread writes it, and all
 * other threads read it in place.
 */
import { assert } from '@ringledger/base'
import { encodeHost, hostText } from '@ringledger/protocol'
import type { NodeSettings } from '@ringledger/settings'

type HostSettings = Pick<NodeSettings, 'brokerIP1' | 'listenPort' | 'ownHost'>

/** Address and port as bytes. Keep this buffer, not a copy of it. */
export function ownHost({ brokerIP1, listenPort, ownHost }: HostSettings): Buffer {
  return ownHost === undefined ? encodeHost(brokerIP1, listenPort) : Buffer.from(ownHost)
}

/** The current `address:port`. */
export function ownAddress(settings: HostSettings): string {
  return hostText(ownHost(settings))
}

/** The four bytes before the port: in these, the hosts of an IPv6 network differ too. */
export function addressTail(host: Buffer): Buffer {
  return host.subarray(-8, -4)
}

/** The settings with an address that `updateOwnHost` can change in all threads that get them. */
export function withSharedHost<Settings extends HostSettings>(settings: Settings): Settings {
  const host = encodeHost(settings.brokerIP1, settings.listenPort)
  const shared = new SharedArrayBuffer(host.length)
  Buffer.from(shared).set(host)
  return { ...settings, ownHost: shared }
}

/** `address` has the IP version of the one before, because the size of the buffer is fixed. */
export function updateOwnHost({ listenPort, ownHost }: HostSettings, address: string): void {
  if (ownHost === undefined) return
  const host = encodeHost(address, listenPort)
  assert(host.length === ownHost.byteLength, 'the advertised address keeps its IP version')
  // An IPv4 address is a single store. A message that is written between the stores of an IPv6
  // address may get a mix of both, which no more reaches this broker than the old one does.
  new Int32Array(ownHost).set(new Int32Array(host.buffer, host.byteOffset, host.length / 4))
}
