/** Determines a client's host, also for requests that another replica forwarded. */
import type { RemotingCommand } from '@ringledger/protocol'
import type { AccessSettings } from '@ringledger/settings'
import { hostIn, vouchedAddress } from '../../shared/addresses/forwarded-address.ts'
import { wasForwarded } from '../../shared/leader-requests.ts'
import type { Connections } from '../common/port/connections.ts'

interface Dependencies {
  readonly settings: Pick<AccessSettings, 'innerCredentials' | 'alternateCredentials'>
  readonly connections: Pick<Connections, 'addressOf'>
}

/** Undefined if the request was forwarded without a valid signature of this cluster. */
export function clientHost(
  command: Pick<RemotingCommand, 'flag' | 'remark' | 'ext'>,
  connectionId: number,
  { settings, connections }: Dependencies,
): string | undefined {
  const { remark, ext } = command
  if (!wasForwarded(command)) return hostIn(connections.addressOf(connectionId))
  return (
    vouchedAddress(remark, ext, settings.innerCredentials) ??
    vouchedAddress(remark, ext, settings.alternateCredentials)
  )
}
