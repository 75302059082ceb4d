/** `clusterList --relays`: the group addresses, each with the relay that responds there. */
import type { RelayStatus } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { RejectedError } from '../../client/errors.ts'
import { answerOf, factOrDenial } from '../../client/fact.ts'
import { columns, type View } from '../../client/view.ts'
import type { Broker } from '../../queries/queries.ts'
import { relayStatus } from '../../queries/relay-status.ts'

interface Row {
  readonly cluster: string
  readonly broker: string
  readonly groupAddress: string
  /** Why the address does not respond to this host. */
  readonly silence: string | undefined
  /** Why its status is withheld. */
  readonly rejection: string | undefined
  readonly relay: RelayStatus | undefined
}

export async function groupAddressList(admin: Admin, brokers: readonly Broker[]): Promise<View> {
  const asked = brokers.map(async ({ cluster, name: broker, groupAddress }): Promise<Row[]> => {
    if (groupAddress === undefined) return []
    const fact = await factOrDenial(relayStatus(admin, groupAddress))
    const silence = fact.kind === 'silent' ? fact.error.reason : undefined
    const rejection =
      fact.kind === 'rejected' && fact.error instanceof RejectedError
        ? fact.error.reason
        : undefined
    return [{ cluster, broker, groupAddress, silence, rejection, relay: answerOf(fact) }]
  })
  const json = (await Promise.all(asked)).flat()
  const table = {
    kind: 'table',
    columns: columns('Cluster', 'Broker', 'Group address', 'Relay', '>Connections', 'Problem'),
    rows: json.map(({ cluster, broker, groupAddress, silence, rejection, relay }) => [
      ...[cluster, broker, groupAddress],
      relay?.release ?? ((silence ?? rejection) === undefined ? 'none' : ''),
      relay?.connections,
      silence ??
        rejection ??
        (relay?.leader === '' ? 'it reaches no leader' : relay?.nameServerProblem),
    ]),
    empty: 'no broker group has a group address',
  } as const
  return { json, sections: [table] }
}
