/** quotas, updateQuota and throughputHistory: who uses a broker group, and their limits. */

import type { ThroughputSample } from '@ringledger/protocol'
import { parseJsonBody, RequestCode } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { changeEach } from '../../client/change.ts'
import { type AdminCommand, count, ON_BROKERS } from '../../client/command.ts'
import { UsageError } from '../../client/errors.ts'
import { numberText, sizeText } from '../../client/text.ts'
import { columns, type Section } from '../../client/view.ts'
import { clusterBrokers, leadersOf } from '../../queries/queries.ts'
import {
  type BrokerUsage,
  KIND_NAMES,
  quotaReportsOf,
  type Replica,
  type Reports,
  reportsOf,
  usagesOf,
} from '../../queries/quota-usage.ts'
import { clusterThroughput } from '../../queries/throughput-history.ts'

interface UpdateOptions {
  readonly brokerAddr?: string
  readonly clusterName?: string
  readonly username?: string
  readonly default?: boolean
  readonly attributes: string
}

const CLUSTER = { flags: '-c, --clusterName <cluster>', description: 'only this cluster' }
const HEAVIEST = 10
const TITLES = { user: 'Users', topic: 'Topics', consumerGroup: 'Consumer groups' } as const

async function replicasOf(admin: Admin, cluster: string | undefined): Promise<Replica[]> {
  return (await clusterBrokers(admin, cluster)).flatMap(({ name, addresses }) =>
    Array.from(new Set(addresses.values()), (address) => ({ broker: name, address })),
  )
}

function notesOn({ unreachable, unsupported }: Reports<unknown>): Section[] {
  const notes = [
    ['did not respond', unreachable],
    ['do not support this', unsupported],
  ] as const
  return notes
    .filter(([, addresses]) => addresses.length > 0)
    .map(([reason, addresses]) => ({
      kind: 'text',
      text: `not included, because they ${reason}: ${addresses.join(', ')}`,
    }))
}

function attributesText(attributes: Readonly<Record<string, string>>): string {
  const texts = Object.entries(attributes).map(([name, value]) => `${name}=${value}`)
  return texts.join(', ') || 'none'
}

function tableOf(kind: keyof typeof TITLES, usages: readonly BrokerUsage[]): Section {
  const limit = (value: number | undefined, text: (value: number) => string): string =>
    value === undefined ? '-' : text(value)
  const rows = usages
    .filter((usage) => usage.kind === kind)
    .map((usage) => [
      ...[usage.name, usage.broker, usage.direction],
      ...[usage.messageRate, usage.peakMessageRate].map(numberText),
      limit(usage.messageLimit, numberText),
      ...[usage.byteRate, usage.peakByteRate].map((rate) => sizeText(rate)),
      limit(usage.byteLimit, sizeText),
      ...[usage.delayed, usage.rejected, usage.dropped].map(numberText),
      usage.throttling ?? '-',
    ])
  const rates = ['>Messages/s', '>Peak', '>Limit', '>Bytes/s', '>Peak', '>Limit']
  const counts = ['>Delayed', '>Rejected', '>Dropped', 'Now']
  return {
    kind: 'table',
    title: TITLES[kind],
    columns: columns('Name', 'Broker', 'Direction', ...rates, ...counts),
    rows,
    empty: `no ${KIND_NAMES[kind]} has a quota or recent traffic`,
  }
}

export const quotas: AdminCommand<{ readonly clusterName?: string; readonly heaviest?: number }> = {
  name: 'quotas',
  summary: 'Show the quotas, who is throttled, and the heaviest users, topics and consumer groups.',
  options: [
    CLUSTER,
    {
      flags: '--heaviest <count>',
      description: `how many of each kind without a quota, by messages and by bytes (default: ${HEAVIEST})`,
      parse: count(0),
    },
  ],
  example: 'quotas -c RaftCluster',
  async run(admin, { clusterName, heaviest = HEAVIEST }) {
    const found = await quotaReportsOf(admin, await replicasOf(admin, clusterName), heaviest)
    const { reports, unreachable, unsupported } = found
    const rows = usagesOf(found)
    const userDefaults = Object.fromEntries(
      reports.map((one) => [one.broker, one.body.userDefault]),
    )
    const defaults = Object.entries(userDefaults)
      .filter(([, attributes]) => Object.keys(attributes).length > 0)
      .map(([broker, attributes]): Section => {
        return {
          kind: 'text',
          text: `default for users on ${broker}: ${attributesText(attributes)}`,
        }
      })
    const tables = (['user', 'topic', 'consumerGroup'] as const).map((kind) => tableOf(kind, rows))
    return {
      json: { rows, userDefaults, unreachable, unsupported },
      sections: [...tables, ...defaults, ...notesOn(found)],
    }
  },
}

export const updateQuota: AdminCommand<UpdateOptions> = {
  name: 'updateQuota',
  summary: 'Change the quota of a user, or the default for users.',
  options: [
    { flags: '-u, --username <name>', description: 'user name' },
    { flags: '--default', description: 'all normal users, where they have no value of their own' },
    {
      flags: '-a, --attributes <changes>',
      description: '+quota.send.messages=5000,+quota.receive.bytes=10MiB; -name removes one',
      required: true,
    },
    ...ON_BROKERS,
  ],
  example: 'updateQuota -c RaftCluster -u shop -a +quota.send.bytes=50MiB',
  async run(admin, options) {
    const { username, attributes } = options
    if (!username === !options.default) throw new UsageError('specify either -u user or --default')
    const ext = { attributes, ...(username && { username }) }
    const json: Record<string, Record<string, string>> = {}
    await changeEach(await leadersOf(admin, options), async (address) => {
      const { body } = await admin.invokeBroker(address, {
        code: RequestCode.UPDATE_USER_QUOTA,
        ext,
      })
      json[address] = parseJsonBody(body) as Record<string, string>
    })
    const subject = username ? `the quota of ${username}` : 'the default quota for users'
    const lines = Object.entries(json).map(
      ([at, now]) => `${subject} on ${at}: ${attributesText(now)}`,
    )
    return { json, sections: [{ kind: 'text', text: lines.join('\n') }] }
  },
}

export const throughputHistory: AdminCommand<{ readonly clusterName?: string }> = {
  name: 'throughputHistory',
  summary:
    'Show the throughput and send latency of the last hour, as running replicas remember it.',
  options: [CLUSTER],
  example: 'throughputHistory -c RaftCluster',
  async run(admin, { clusterName }) {
    const request = { code: RequestCode.GET_THROUGHPUT_HISTORY }
    const replicas = await replicasOf(admin, clusterName)
    const found = await reportsOf<{ samples: ThroughputSample[] }>(admin, replicas, request)
    const { reports, unreachable, unsupported } = found
    const samples = clusterThroughput(reports.map(({ broker, body }) => ({ broker, ...body })))
    const table: Section = {
      kind: 'table',
      columns: columns('Time', '>In/s', '>Out/s', '>Send p99, ms'),
      rows: samples.map(([atMs, put, got, p99Ms]) => {
        return [new Date(atMs).toISOString(), numberText(put), numberText(got), p99Ms]
      }),
      empty: 'no samples yet: replicas take one every 10 s',
    }
    return { json: { samples, unreachable, unsupported }, sections: [table, ...notesOn(found)] }
  },
}
