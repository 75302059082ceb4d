/** Flow control for consumer groups that read cold data: set, remove and show thresholds. */
import { asJsonObject, parseJsonBody, RequestCode } from '@ringledger/protocol'
import { changeBrokers } from '../../client/change.ts'
import { type AdminCommand, brokerOrCluster, count, ON_BROKERS } from '../../client/command.ts'
import { columns } from '../../client/view.ts'
import { clusterBrokers, leadersOf } from '../../queries/queries.ts'

interface Brokers {
  readonly brokerAddr?: string
  readonly clusterName?: string
}

interface GroupOptions extends Brokers {
  readonly consumerGroup: string
}

interface ColdReadInfo {
  readonly configTable: Readonly<Record<string, number>>
  readonly runtimeTable: Readonly<Record<string, { coldAcc: number; coldTotal?: number }>>
}

const GROUP = {
  flags: '-g, --consumerGroup <group>',
  description: 'consumer group name',
  required: true,
}

export const updateColdDataFlowCtrGroupConfig: AdminCommand<
  GroupOptions & { readonly threshold: number }
> = {
  name: 'updateColdDataFlowCtrGroupConfig',
  summary: 'Limit how fast a consumer group reads messages from disk.',
  options: [
    GROUP,
    {
      flags: '-v, --threshold <bytes>',
      description: 'bytes per 5 s, on each replica',
      required: true,
      parse: count(1),
    },
    ...ON_BROKERS,
  ],
  example: 'updateColdDataFlowCtrGroupConfig -c RaftCluster -g my_group -v 52428800',
  async run(admin, options) {
    const { consumerGroup, threshold } = options
    const brokers = await leadersOf(admin, options)
    const code = RequestCode.UPDATE_COLD_DATA_FLOW_CTR_CONFIG
    const body = Buffer.from(`${consumerGroup}=${threshold}\n`)
    await changeBrokers(admin, brokers, { code, body })
    const text = `${consumerGroup} may read ${threshold} bytes of cold data per 5 s (${brokers.join(', ')})`
    return { json: { consumerGroup, threshold, brokers }, sections: [{ kind: 'text', text }] }
  },
}

export const removeColdDataFlowCtrGroupConfig: AdminCommand<GroupOptions> = {
  name: 'removeColdDataFlowCtrGroupConfig',
  summary: "Remove the limit on a consumer group's reads from disk.",
  options: [GROUP, ...ON_BROKERS],
  example: 'removeColdDataFlowCtrGroupConfig -c RaftCluster -g my_group',
  async run(admin, options) {
    const { consumerGroup } = options
    const brokers = await leadersOf(admin, options)
    const code = RequestCode.REMOVE_COLD_DATA_FLOW_CTR_CONFIG
    const body = Buffer.from(consumerGroup)
    await changeBrokers(admin, brokers, { code, body })
    const text = `${consumerGroup} has no limit for cold data (${brokers.join(', ')})`
    return { json: { consumerGroup, brokers }, sections: [{ kind: 'text', text }] }
  },
}

export const getColdDataFlowCtrInfo: AdminCommand<Brokers> = {
  name: 'getColdDataFlowCtrInfo',
  summary: 'Show which consumer groups read messages from disk, and their limits.',
  options: [
    { flags: '-b, --brokerAddr <address>', description: 'one replica, host:port' },
    { flags: '-c, --clusterName <cluster>', description: 'every replica of the cluster' },
  ],
  example: 'getColdDataFlowCtrInfo -c RaftCluster',
  async run(admin, options) {
    brokerOrCluster(options)
    const addresses =
      options.brokerAddr === undefined
        ? (await clusterBrokers(admin, options.clusterName)).flatMap((broker) => [
            ...broker.addresses.values(),
          ])
        : [options.brokerAddr]
    const json: Record<string, ColdReadInfo> = {}
    for (const address of addresses) {
      const code = RequestCode.GET_COLD_DATA_FLOW_CTR_INFO
      const { body } = await admin.invokeBroker(address, { code })
      json[address] = asJsonObject(parseJsonBody(body), 'the response') as unknown as ColdReadInfo
    }
    const titles = columns('Broker', 'Consumer group', '>Limit per 5 s', '>These 5 s', '>Total')
    const empty = 'no consumer group has read cold data or has a limit'
    const rows = Object.entries(json).flatMap(([address, info]) => rowsOf(address, info))
    return { json, sections: [{ kind: 'table', columns: titles, rows, empty }] }
  },
}

function rowsOf(address: string, { configTable, runtimeTable }: ColdReadInfo): string[][] {
  const limits = new Map(Object.entries(configTable))
  const reads = new Map(Object.entries(runtimeTable))
  return [...new Set([...limits.keys(), ...reads.keys()])].sort().map((group) => {
    const { coldAcc = 0, coldTotal = 0 } = reads.get(group) ?? {}
    return [address, group, limits.get(group) ?? '-', coldAcc, coldTotal].map(String)
  })
}
