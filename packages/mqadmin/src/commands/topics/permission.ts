/**
 * updateTopicPerm, wipeWritePerm and addWritePerm: set the read and write permissions of topics and
 * broker groups.
 */
import { pushAll, shellWord } from '@ringledger/base'
import { RequestCode } from '@ringledger/protocol'
import { changeEach, changeNameServers } from '../../client/change.ts'
import {
  type AdminCommand,
  brokerOrCluster,
  ON_BROKERS,
  OPTION,
  oneOf,
} from '../../client/command.ts'
import { AdminError } from '../../client/errors.ts'
import { columns } from '../../client/view.ts'
import { type Broker, leaderOf, listedBrokers, routeOf } from '../../queries/queries.ts'
import {
  putTopicSettings,
  strandingWarnings,
  topicSettingsAt,
  warningSections,
} from '../../queries/topic-settings.ts'

interface TopicOptions {
  readonly topic: string
  readonly perm: string
  readonly brokerAddr?: string
  readonly clusterName?: string
}

export const updateTopicPerm: AdminCommand<TopicOptions> = {
  name: 'updateTopicPerm',
  summary: 'Change the read and write permission of a topic. Its other settings are unchanged.',
  options: [
    OPTION.topic,
    ...ON_BROKERS,
    {
      flags: '-p, --perm <permission>',
      description: '2 write, 4 read, 6 both',
      required: true,
      parse: oneOf('2', '4', '6'),
    },
  ],
  example: 'updateTopicPerm -c RaftCluster -t TopicTest -p 4',
  async run(admin, options) {
    brokerOrCluster(options)
    const { topic, perm, brokerAddr, clusterName } = options
    const { brokers } = await routeOf(admin, topic)
    const chosen = brokers.filter((broker) =>
      brokerAddr === undefined ? broker.cluster === clusterName : leaderOf(broker) === brokerAddr,
    )
    if (chosen.length === 0) {
      const where = brokerAddr === undefined ? `in ${clusterName}` : `at ${brokerAddr}`
      const hint = `show its route with: mqadmin topicRoute -t ${shellWord(topic)}`
      throw new AdminError(`no leader ${where} has the topic ${topic}`, hint)
    }
    const changes: { broker: string; address: string; before: number; after: number }[] = []
    const warnings: string[] = []
    await changeEach(chosen.map(leaderOf), async (address, at) => {
      const broker = chosen[at] as Broker
      const before = await topicSettingsAt(admin, address, topic)
      if (before === undefined) return
      const after = { ...before, perm: Number(perm) }
      pushAll(warnings, await strandingWarnings(admin, address, topic, before, after))
      await putTopicSettings(admin, address, topic, after)
      changes.push({ broker: broker.name, address, before: before.perm, after: after.perm })
    })
    return {
      json: { topic, changes, warnings },
      sections: [
        {
          kind: 'table',
          columns: columns('Broker', 'Broker address', '>Old permission', '>New permission'),
          rows: changes.map(({ broker, address, before, after }) => [
            broker,
            address,
            before,
            after,
          ]),
          empty: 'no broker was changed',
        },
        ...warningSections(warnings),
      ],
    }
  },
}

export const wipeWritePerm: AdminCommand<{ brokerName: string }> = brokerWrites(
  'wipeWritePerm',
  'Make a broker group read-only in the routes, for example before maintenance.',
  RequestCode.WIPE_WRITE_PERM_OF_BROKER,
  'receives no new messages once clients have refreshed their routes',
)

export const addWritePerm: AdminCommand<{ brokerName: string }> = brokerWrites(
  'addWritePerm',
  'Make a broker group writable again after wipeWritePerm.',
  RequestCode.ADD_WRITE_PERM_OF_BROKER,
  'receives new messages again once clients have refreshed their routes',
)

function brokerWrites(
  name: string,
  summary: string,
  code: number,
  result: string,
): AdminCommand<{ brokerName: string }> {
  return {
    name,
    summary,
    options: [
      { flags: '-b, --brokerName <name>', description: 'name of the broker group', required: true },
    ],
    example: `${name} -b RaftNode00`,
    async run(admin, { brokerName }) {
      await changeNameServers(admin, { code, ext: { brokerName } })
      const isRegistered = (await listedBrokers(admin)).some((broker) => broker.name === brokerName)
      const text = isRegistered
        ? `${brokerName} ${result}`
        : `warning: ${brokerName} is not registered, so it has no routes to change: run this command again when it is back`
      return {
        json: { brokerName },
        sections: [{ kind: 'text', text }],
      }
    },
  }
}
