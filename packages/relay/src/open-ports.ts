/** The two kinds of relay. They differ only in who chooses the ports, and who puts them into routes. */

import type { Endpoint } from './endpoint.ts'
import { PortFiles } from './groups/port-files.ts'
import { RelayedGroup, type SharedByGroups } from './groups/relayed-group.ts'
import { LocalGroups } from './local/local-groups.ts'
import { LocalNameServer } from './local/local-name-server.ts'

export interface OpenPorts {
  readonly groups: ReadonlySet<RelayedGroup>
  /** Drains the clients first. */
  close(): Promise<void>
}

type Shared = Omit<SharedByGroups, 'files'>

/** @throws LedgerError PORT_BUSY, BAD_CONFIG, CORRUPT */
export async function openGroupAddresses(
  endpoints: readonly (readonly [brokerName: string, Endpoint])[],
  shared: Shared,
  stateDirectory: string | undefined,
): Promise<OpenPorts> {
  const files = stateDirectory === undefined ? undefined : new PortFiles(stateDirectory)
  const groups = new Set(
    endpoints.map(([brokerName, at]) => new RelayedGroup({ ...shared, ...at, brokerName, files })),
  )
  for (const group of groups) await group.listen()
  return { groups, close: () => closeGroups(groups) }
}

/** @throws LedgerError PORT_BUSY, BAD_CONFIG, CORRUPT */
export async function openLocalRelay(
  endpoint: Endpoint,
  shared: Shared,
  stateDirectory: string,
): Promise<OpenPorts> {
  const files = new PortFiles(stateDirectory)
  const groups = new LocalGroups(endpoint, { ...shared, files }, files)
  const nameServer = new LocalNameServer(endpoint, { ...shared, files }, groups)
  // A relay of another cluster fails at this port, before it touches the ports of the running one.
  await nameServer.listen()
  await groups.reopen()
  return {
    groups: groups.open,
    async close() {
      groups.stop()
      await Promise.all([nameServer.close(), closeGroups(groups.open)])
    },
  }
}

async function closeGroups(groups: ReadonlySet<RelayedGroup>): Promise<void> {
  await Promise.all(Array.from(groups, (group) => group.drain()))
  for (const group of groups) group.close()
}
