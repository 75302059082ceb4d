/** The commands for lite topics. Each sends one request per broker, so one function makes them. */
import {
  asJsonObject,
  type CommandInit,
  parseJsonBody,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { type AdminCommand, count, ON_BROKERS, type OptionSpec } from '../../client/command.ts'
import { settingsSection } from '../../queries/consumer-groups.ts'
import { leaderOf, leadersOf, routeOf } from '../../queries/queries.ts'

interface Options {
  readonly parentTopic?: string
  readonly liteTopic?: string
  readonly group?: string
  readonly clientId?: string
  readonly topK?: number
  readonly brokerName?: string
  readonly brokerAddr?: string
  readonly clusterName?: string
}

interface LiteRequest {
  readonly name: string
  readonly summary: string
  readonly code: number
  readonly options: readonly OptionSpec[]
  readonly example: string
  ext(options: Options): CommandInit['ext']
}

const PARENT = { flags: '-p, --parentTopic <topic>', description: 'parent topic', required: true }
const GROUP = { flags: '-g, --group <group>', description: 'consumer group', required: true }
const MOST_GROUPS = 20

export const getBrokerLiteInfo: AdminCommand<Options> = commandOf({
  name: 'getBrokerLiteInfo',
  summary: 'Show how many lite topics and subscriptions brokers have.',
  code: RequestCode.GET_BROKER_LITE_INFO,
  options: [...ON_BROKERS, detail('-d, --showDetail')],
  example: 'getBrokerLiteInfo -c RaftCluster',
  ext: () => ({}),
})

export const getParentTopicInfo: AdminCommand<Options> = commandOf({
  name: 'getParentTopicInfo',
  summary: 'Show the consumer groups and the number of lite topics of a parent topic.',
  code: RequestCode.GET_PARENT_TOPIC_INFO,
  options: [PARENT],
  example: 'getParentTopicInfo -p chats',
  ext: ({ parentTopic }) => ({ topic: parentTopic }),
})

export const getLiteTopicInfo: AdminCommand<Options> = commandOf({
  name: 'getLiteTopicInfo',
  summary: 'Show the offsets and subscribers of a lite topic.',
  code: RequestCode.GET_LITE_TOPIC_INFO,
  options: [
    PARENT,
    { flags: '-l, --liteTopic <topic>', description: 'lite topic', required: true },
    detail('-s, --showClientId'),
  ],
  example: 'getLiteTopicInfo -p chats -l room-17',
  ext: ({ parentTopic, liteTopic }) => ({ parentTopic, liteTopic }),
})

export const getLiteClientInfo: AdminCommand<Options> = commandOf({
  name: 'getLiteClientInfo',
  summary: 'Show the lite topics that a client subscribes to.',
  code: RequestCode.GET_LITE_CLIENT_INFO,
  options: [
    PARENT,
    GROUP,
    { flags: '-c, --clientId <id>', description: 'client id', required: true },
    detail('-s, --showDetail'),
  ],
  example: 'getLiteClientInfo -p chats -g readers -c client-1',
  ext: ({ parentTopic, group, clientId }) => ({ parentTopic, group, clientId, maxCount: 1_000 }),
})

export const getLiteGroupInfo: AdminCommand<Options> = commandOf({
  name: 'getLiteGroupInfo',
  summary: "Show a consumer group's backlog in lite topics, and the lite topics with the most.",
  code: RequestCode.GET_LITE_GROUP_INFO,
  options: [
    PARENT,
    GROUP,
    { flags: '-l, --liteTopic <topic>', description: 'only this lite topic' },
    {
      flags: '-k, --topK <count>',
      description: `number of lite topics to show (default: ${MOST_GROUPS})`,
      parse: count(1),
    },
  ],
  example: 'getLiteGroupInfo -p chats -g readers',
  ext: ({ group, liteTopic, topK = MOST_GROUPS }) => ({ group, liteTopic, topK }),
})

export const triggerLiteDispatch: AdminCommand<Options> = commandOf({
  name: 'triggerLiteDispatch',
  summary: 'Dispatch the undelivered messages of lite topics to a consumer group now.',
  code: RequestCode.TRIGGER_LITE_DISPATCH,
  options: [
    PARENT,
    GROUP,
    { flags: '-c, --clientId <id>', description: 'only for this client' },
    { flags: '-b, --brokerName <name>', description: 'only on this broker' },
  ],
  example: 'triggerLiteDispatch -p chats -g readers',
  ext: ({ group, clientId }) => ({ group, clientId }),
})

function detail(flags: string): OptionSpec {
  return { flags, description: 'has no effect: everything is shown' }
}

function commandOf(question: LiteRequest): AdminCommand<Options> {
  const { name, summary, options, example, code, ext } = question
  return {
    name,
    summary,
    options,
    example,
    async run(admin, given) {
      const found: Record<string, Record<string, unknown>> = {}
      for (const address of await addressesFor(admin, given)) {
        const response = await admin.invokeBroker(address, { code, ext: ext(given) })
        found[address] =
          response.code === ResponseCode.SUCCESS && response.body.length > 0
            ? asJsonObject(parseJsonBody(response.body), 'the response')
            : { result: 'done' }
      }
      const sections = Object.entries(found).map(([address, facts]) => {
        return settingsSection(address, facts)
      })
      return { json: found, sections }
    },
  }
}

async function addressesFor(admin: Admin, options: Options): Promise<string[]> {
  const { parentTopic, brokerName } = options
  if (parentTopic === undefined) return leadersOf(admin, options)
  const { brokers } = await routeOf(admin, parentTopic)
  return brokers.filter(({ name }) => brokerName === undefined || name === brokerName).map(leaderOf)
}
