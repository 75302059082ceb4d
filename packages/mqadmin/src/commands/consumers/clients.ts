/**
 * producerConnection, producer and consumerStatus: the connected producers, and the live state of a
 * consumer group's consumers.
 */
import { asJsonObject, parseJsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { type AdminCommand, OPTION } from '../../client/command.ts'
import { AdminError } from '../../client/errors.ts'
import { formatTime } from '../../client/time.ts'
import { columns, type Section, type View } from '../../client/view.ts'
import {
  type ConnectedClient,
  consumerGroupConnections,
  consumersIn,
  versionText,
} from '../../queries/consumer-groups.ts'
import { brokersOfGroup, respondingAddresses, routeOf } from '../../queries/queries.ts'
import { queueEntries } from '../../queries/queue-keys.ts'

export const producerConnection: AdminCommand<{ producerGroup: string; topic: string }> = {
  name: 'producerConnection',
  summary: 'Show the producers of a producer group that are connected to the brokers of a topic.',
  options: [
    { flags: '-g, --producerGroup <group>', description: 'producer group name', required: true },
    OPTION.topic,
  ],
  example: 'producerConnection -g my_producers -t TopicTest',
  async run(admin, { producerGroup, topic }) {
    const members = new Map<string, ConnectedClient>()
    for (const broker of (await routeOf(admin, topic)).brokers) {
      for (const address of broker.addresses.values()) {
        const response = await admin.invokeBroker(address, {
          code: RequestCode.GET_PRODUCER_CONNECTION_LIST,
          ext: { producerGroup },
          // No producer of this producer group is connected to the broker.
          accept: [ResponseCode.SYSTEM_ERROR],
        })
        if (response.code !== ResponseCode.SUCCESS) continue
        const { connectionSet } = asJsonObject(parseJsonBody(response.body), 'the connections')
        for (const member of consumersIn(connectionSet)) members.set(member.clientId, member)
      }
    }
    const empty = `no producer of the producer group ${producerGroup} is connected`
    return membersView({ group: producerGroup }, [...members.values()], empty)
  },
}

function membersView(json: object, members: readonly ConnectedClient[], empty: string): View {
  const rows = members.map((member) => {
    return [member.clientId, member.clientAddr, member.language, member.version]
  })
  const heads = columns('Client', 'Address', 'Language', 'Version')
  return {
    json: { ...json, members },
    sections: [{ kind: 'table', columns: heads, rows, empty }],
  }
}

export const producer: AdminCommand<{ broker: string }> = {
  name: 'producer',
  summary: 'Show all producers that are connected to a broker.',
  options: [{ flags: '-b, --broker <address>', description: 'host:port', required: true }],
  example: 'producer -b 127.0.0.1:10911',
  async run(admin, { broker }) {
    const response = await admin.invokeBroker(broker, { code: RequestCode.GET_ALL_PRODUCER_INFO })
    const { data = {} } = asJsonObject(parseJsonBody(response.body), 'the producers')
    const groups = Object.entries(asJsonObject(data, 'data'))
    const producers = groups.flatMap(([group, clients]) =>
      (Array.isArray(clients) ? clients : []).map((value) => {
        const client = asJsonObject(value, 'a producer')
        return {
          group,
          clientId: String(client.clientId),
          address: String(client.remoteIP).replace(/^\//, ''),
          language: String(client.language),
          version: versionText(Number(client.version)),
          lastSeen: Number(client.lastUpdateTimestamp),
        }
      }),
    )
    return {
      json: producers,
      sections: [
        {
          kind: 'table',
          columns: columns('Producer group', 'Client', 'Address', 'Language', 'Last seen'),
          rows: producers.map((one) => [
            one.group,
            one.clientId,
            one.address,
            one.language,
            formatTime(one.lastSeen),
          ]),
          empty: `no producer is connected to ${broker}`,
        },
      ],
    }
  },
}

interface StatusOptions {
  readonly consumerGroup: string
  readonly clientId?: string
  readonly brokerAddr?: string
  readonly jstack?: boolean
}

interface MemberStatus {
  readonly clientId: string
  readonly subscriptions: readonly string[]
  readonly queues: readonly QueueStatus[]
  /** Thread stacks. */
  readonly stacks: string | undefined
  /** The client's complete response. */
  readonly info: unknown
}

interface QueueStatus {
  readonly topic: string
  readonly broker: string
  readonly queueId: number
  /** The committed offset. */
  readonly commitOffset: number
  /** Messages that the client has pulled and not yet consumed. */
  readonly cached: number
  readonly lastPull: number
  readonly lastConsumed: number
}

export const consumerStatus: AdminCommand<StatusOptions> = {
  name: 'consumerStatus',
  summary: 'Query the consumers of a consumer group for their queues and offsets.',
  options: [
    { flags: '-g, --consumerGroup <group>', description: 'consumer group name', required: true },
    { flags: '-i, --clientId <id>', description: 'only this consumer' },
    { flags: '-b, --brokerAddr <address>', description: 'query through this broker, host:port' },
    { flags: '-s, --jstack', description: 'also show the thread stacks of Java clients' },
  ],
  example: 'consumerStatus -g my_group',
  async run(admin, { consumerGroup, clientId, brokerAddr, jstack }) {
    const addresses =
      brokerAddr === undefined
        ? respondingAddresses(await brokersOfGroup(admin, consumerGroup))
        : [brokerAddr]
    const connections = await consumerGroupConnections(admin, addresses, consumerGroup)
    const ids = connections?.members.map((member) => member.clientId) ?? []
    const wanted = clientId === undefined ? ids : ids.filter((id) => id === clientId)
    if (wanted.length === 0) {
      const who = clientId === undefined ? 'no consumer' : `no consumer ${clientId}`
      throw new AdminError(`${who} of the consumer group ${consumerGroup} is online`)
    }
    const asked = { consumerGroup, jstackEnable: jstack === true }
    const found = await Promise.all(wanted.map((id) => statusOf(admin, addresses, id, asked)))
    const view = statusView(consumerGroup, wanted, found)
    if (clientId === undefined) return view
    return { ...view, sections: [...view.sections, ...found.flatMap(propertiesOf)] }
  },
}

/** Undefined if the consumer does not respond. */
async function statusOf(
  admin: Admin,
  addresses: readonly string[],
  clientId: string,
  asked: { readonly consumerGroup: string; readonly jstackEnable: boolean },
): Promise<MemberStatus | undefined> {
  for (const address of addresses) {
    const response = await admin.invokeBroker(address, {
      code: RequestCode.GET_CONSUMER_RUNNING_INFO,
      ext: { ...asked, clientId },
      accept: [ResponseCode.SYSTEM_ERROR, ResponseCode.CONSUME_MSG_TIMEOUT],
    })
    if (response.code !== ResponseCode.SUCCESS) continue
    const info = asJsonObject(parseJsonBody(response.body), 'the status of a client')
    const { subscriptionSet, jstack } = info
    const subscriptions = (Array.isArray(subscriptionSet) ? subscriptionSet : []).map((value) => {
      const { topic, subString } = asJsonObject(value, 'a subscription')
      return `${topic} ${subString ?? ''}`.trim()
    })
    return {
      clientId,
      subscriptions: subscriptions.sort(),
      queues: queueEntries(response.body, 'mqTable').map(([queue, value]) => {
        const state = asJsonObject(value, 'a queue')
        return {
          topic: queue.topic,
          broker: queue.brokerName,
          queueId: queue.queueId,
          commitOffset: Number(state.commitOffset),
          cached: Number(state.cachedMsgCount),
          lastPull: Number(state.lastPullTimestamp),
          lastConsumed: Number(state.lastConsumeTimestamp),
        }
      }),
      stacks: typeof jstack === 'string' && jstack !== '' ? jstack : undefined,
      info,
    }
  }
  return undefined
}

function statusView(
  group: string,
  asked: readonly string[],
  found: readonly (MemberStatus | undefined)[],
): View {
  const members = found.filter((member) => member !== undefined)
  const rows = members.flatMap(({ clientId, queues }) =>
    queues.map((queue) => [
      clientId,
      queue.topic,
      queue.broker,
      queue.queueId,
      queue.commitOffset,
      queue.cached,
      formatTime(queue.lastPull),
      formatTime(queue.lastConsumed),
    ]),
  )
  const heads = ['Client', 'Topic', 'Broker', '>Queue', '>Committed offset', '>Cached']
  const silent = asked.filter((id) => !members.some(({ clientId }) => clientId === id))
  const remarks = [
    ...silent.map((id) => `${id} does not respond`),
    ...(members.length > 0 ? [subscriptionsText(members)] : []),
  ]
  return {
    json: { group, members: members.map(({ clientId, info }) => ({ clientId, info })), silent },
    sections: [
      {
        kind: 'table',
        columns: columns(...heads, 'Last pull', 'Last consumed'),
        rows,
        empty: 'no consumer has a queue assigned',
      },
      { kind: 'text', text: remarks.join('\n') },
      ...members.flatMap(({ clientId, stacks }): Section[] =>
        stacks === undefined ? [] : [{ kind: 'text', text: `${clientId}:\n${stacks}` }],
      ),
    ],
  }
}

/** The settings that a consumer reports. */
function propertiesOf(member: MemberStatus | undefined): Section[] {
  const { properties } = asJsonObject(member?.info ?? {}, 'the status of a client')
  const settings = Object.entries(asJsonObject(properties ?? {}, 'properties'))
  const fields = settings.map(([name, value]) => [name, String(value)] as const)
  return fields.length === 0 ? [] : [{ kind: 'fields', title: 'Settings:', fields: fields.sort() }]
}

/** Inconsistent subscriptions in a consumer group make its consumers skip messages. */
function subscriptionsText(members: readonly MemberStatus[]): string {
  const kinds = new Map<string, string[]>()
  for (const { clientId, subscriptions } of members) {
    const text = subscriptions.join(', ') || 'nothing'
    kinds.set(text, [...(kinds.get(text) ?? []), clientId])
  }
  const [only] = kinds.keys()
  if (kinds.size === 1) return `all subscribe to: ${only}`
  const lines = [...kinds].map(([text, ids]) => `  ${ids.join(', ')}: ${text}`)
  return `WARNING: the consumers have inconsistent subscriptions, so messages are skipped:\n${lines.join('\n')}`
}
