/** From where a client sends, also when another node has handed its request on. */
import type { RemotingCommand } from '@ringledger/protocol'
import type { AccessSettings } from '../../settings/access-keys.ts'
import { claimedAddress, hostIn, vouchedAddress } from '../../shared/forwarded-address.ts'
import { FORWARDED_FLAG } from '../../shared/leader-requests.ts'
import type { Connections } from '../port/connections.ts'

interface Parts {
  readonly settings: Pick<AccessSettings, 'innerCredentials'>
  readonly connections: Pick<Connections, 'addressOf'>
}

/** Undefined when no node of this cluster vouches for it. */
export function clientHost(
  command: Pick<RemotingCommand, 'flag' | 'remark' | 'ext'>,
  connectionId: number,
  { settings, connections }: Parts,
): string | undefined {
  const { remark, ext } = command
  if (isForwarded(command)) return vouchedAddress(remark, ext, settings.innerCredentials)
  return hostIn(connections.addressOf(connectionId))
}

/** The host that another node names, which anybody could claim to be. */
export function forwardedFrom(
  command: Pick<RemotingCommand, 'flag' | 'remark'>,
): string | undefined {
  return isForwarded(command) ? claimedAddress(command.remark) : undefined
}

/** Another node has handed it on. */
export function isForwarded({ flag }: Pick<RemotingCommand, 'flag'>): boolean {
  return (flag & FORWARDED_FLAG) !== 0
}
