/**
 * electMaster: transfers the leadership of a broker group to one of its followers. Apache's command
 * sends the request to a controller; this one sends it to the current leader.
 */
import { RequestCode } from '@ringledger/protocol'
import { type AdminCommand, count } from '../command.ts'
import { leaderOf, onlyBrokerGroup } from '../queries.ts'

interface Options {
  readonly controllerAddress?: string
  readonly brokerId: number
  readonly brokerName?: string
  readonly clusterName?: string
}

export const electMaster: AdminCommand<Options> = {
  name: 'electMaster',
  summary: 'Transfer the leadership of a broker group to one of its followers.',
  options: [
    {
      flags: '-a, --controllerAddress <address>',
      description: 'the current leader, host:port (default: from the name server)',
    },
    {
      flags: '-b, --brokerId <id>',
      description: 'broker id of the new leader, as shown by clusterList',
      required: true,
      parse: count(1),
    },
    {
      flags: '--brokerName <name>',
      description: 'the broker group, if there are several (also -bn)',
    },
    { flags: '-c, --clusterName <cluster>', description: 'the cluster of the broker group' },
  ],
  example: 'electMaster -b 2',
  async run(admin, options) {
    const { brokerId, brokerName, clusterName } = options
    const address = options.controllerAddress ?? leaderOf(await onlyBrokerGroup(admin, options))
    const ext = {
      brokerId,
      designateElect: true,
      ...(brokerName === undefined ? {} : { brokerName }),
      ...(clusterName === undefined ? {} : { clusterName }),
    }
    const response = await admin.invokeBroker(address, {
      code: RequestCode.CONTROLLER_ELECT_MASTER,
      ext,
    })
    const term = Number(response.ext.masterEpoch)
    return {
      json: { brokerId, term },
      sections: [{ kind: 'text', text: `broker ${brokerId} is now the leader, in term ${term}` }],
    }
  },
}
