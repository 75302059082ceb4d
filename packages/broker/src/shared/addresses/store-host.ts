/**
 * The address in new messages and their offset ids. The main thread writes it
 * (process/store-host-choice.ts), and all other threads read it in place.
 */
import type { NodeSettings } from '@ringledger/settings'
import { ownHost } from './own-host.ts'

type HostSettings = Pick<NodeSettings, 'brokerIP1' | 'listenPort' | 'ownHost' | 'storeHost'>

/** Address and port as bytes. Keep this buffer, not a copy of it. */
export function storeHostOf(settings: HostSettings): Buffer {
  return settings.storeHost === undefined ? ownHost(settings) : Buffer.from(settings.storeHost)
}

/** The settings with a store host that `updateStoreHost` can change in all threads. */
export function withSharedStoreHost<Settings extends HostSettings>(settings: Settings): Settings {
  const host = ownHost(settings)
  const storeHost = new SharedArrayBuffer(host.length)
  host.copy(Buffer.from(storeHost))
  return { ...settings, storeHost }
}

/**
 * `host` has the size of the one before. A message that is written during the copy may get a mix of
 * both. `mqadmin queryMsgById` finds it anyway, as it does when the address in an id is down.
 */
export function updateStoreHost(settings: HostSettings, host: Buffer): void {
  const shared = storeHostOf(settings)
  if (!shared.equals(host)) host.copy(shared)
}
