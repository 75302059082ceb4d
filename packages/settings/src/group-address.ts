/**
 * Parses `groupAddress` and `groupListenPort` into the port on which a replica listens for its
 * broker group.
 */
import { isIP } from 'node:net'
import { checkAdvertised, parseHostPort } from '@ringledger/base'

export interface GroupAddressKeys {
  readonly groupAddress: string
  readonly groupListenPort: number
  readonly brokerIP1: string
}

export interface GroupListenPort {
  readonly port: number
  /** The group address is on the replica's own IP address, so all replicas run on this host. */
  readonly isShared: boolean
}

export function checkGroupAddress(text: string): string | undefined {
  const address = parseHostPort(text)
  return typeof address === 'string' ? address : checkAdvertised(address.host)
}

/** Undefined: the broker group has no group address. */
export function groupListenPortOf(keys: GroupAddressKeys): GroupListenPort | undefined {
  const address = parseHostPort(keys.groupAddress)
  if (typeof address === 'string') return undefined
  if (keys.groupListenPort !== 0) return { port: keys.groupListenPort, isShared: false }
  return { port: address.port, isShared: address.host === keys.brokerIP1 }
}

/** Whether a gRPC route lists all replicas. Of host names, clients take only one. */
export function routesListReplicas(keys: Omit<GroupAddressKeys, 'groupListenPort'>): boolean {
  return keys.groupAddress === '' && isIP(keys.brokerIP1) !== 0
}
