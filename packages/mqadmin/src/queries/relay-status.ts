/** What the relay at a group address reports. Of several relays, one responds. */

import type { RelayStatus } from '@ringledger/protocol'
import { parseJsonBody, RequestCode } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { AdminError } from '../client/errors.ts'

/** Any other kind of group address leads to a broker, which rejects the request. */
export async function relayStatus(admin: Admin, address: string): Promise<RelayStatus> {
  const { body } = await admin.invokeBroker(address, { code: RequestCode.GET_RELAY_STATUS })
  try {
    const status = parseJsonBody(body) as RelayStatus
    const { nameServerProblem: problem } = status
    return {
      release: String(status.release),
      brokerName: String(status.brokerName),
      groupId: String(status.groupId ?? ''),
      leader: String(status.leader),
      replicas: status.replicas.map(({ address, state }) => ({ address, state })),
      isTrusted: status.isTrusted === true,
      connections: Number(status.connections),
      ...(typeof problem === 'string' && { nameServerProblem: problem }),
    }
  } catch {
    throw new AdminError(`${address} sent an invalid relay status`)
  }
}
