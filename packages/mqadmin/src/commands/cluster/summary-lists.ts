/** topicSummary and groupSummary: all topics or consumer groups with size, throughput and lag. */
import { RequestCode } from '@ringledger/protocol'
import { type AdminCommand, count, type OptionSpec, oneOf } from '../../client/command.ts'
import { columns, type Section, type View } from '../../client/view.ts'
import { blockedKeyCounts } from '../../queries/blocked-keys.ts'
import { allTopics, clusterBrokers, compare } from '../../queries/queries.ts'
import { type Summaries, summariesOf } from '../../queries/summaries.ts'
import { allConsumerGroups } from '../consumers/consumer-group-list.ts'
import { downNote } from '../messages/dead-letters-bulk.ts'
import { usersTopics } from '../topics/topic-list.ts'

interface ListOptions {
  readonly search?: string
  readonly sort?: string
  readonly limit?: number
}

/** The headings of the metrics, by their names in `--json`. */
type Headings = Readonly<Record<string, string>>

const TOPIC_METRICS: Headings = {
  queues: 'Queues',
  messages: 'Messages',
  inTps: 'In/s',
  outTps: 'Out/s',
  lag: 'Lag',
}
const WITH_HISTORY: Headings = { ...TOPIC_METRICS, historyBytes: 'History bytes' }
const GROUP_METRICS: Headings = {
  consumers: 'Consumers',
  outTps: 'Out/s',
  lag: 'Lag',
  deadLetters: 'Dead letters',
}

function listOptions(headings: Headings): OptionSpec[] {
  const names = Object.keys(headings)
  return [
    { flags: '--search <text>', description: 'only names that contain this text' },
    {
      flags: '-s, --sort <figure>',
      description: `largest first: ${names.join(', ')} (default: by name)`,
      parse: oneOf(...names),
    },
    { flags: '--limit <count>', description: 'show at most this many', parse: count(1) },
  ]
}

export const topicSummary: AdminCommand<ListOptions & { readonly all?: boolean }> = {
  name: 'topicSummary',
  summary: 'List the topics with their message count, throughput and consumer lag.',
  options: [
    ...listOptions(WITH_HISTORY),
    { flags: '-a, --all', description: 'include system, retry and dead-letter topics' },
  ],
  example: 'topicSummary --sort lag --limit 20',
  async run(admin, options) {
    const brokers = await clusterBrokers(admin)
    const request = { code: RequestCode.GET_TOPIC_SUMMARIES, ext: { all: options.all === true } }
    const [registered, summaries] = await Promise.all([
      allTopics(admin),
      summariesOf(admin, brokers, request),
    ])
    const all = [...new Set([...registered, ...summaries.metrics.keys()])]
    const names = options.all === true ? all : usersTopics(brokers, all)
    const hasHistory = summaries.metrics.values().some((row) => 'historyBytes' in row)
    return viewOf('Topic', hasHistory ? WITH_HISTORY : TOPIC_METRICS, names, summaries, options)
  },
}

export const groupSummary: AdminCommand<
  ListOptions & { readonly topic?: string; readonly blocked?: boolean }
> = {
  name: 'groupSummary',
  summary: 'List the consumer groups with their consumers, throughput, lag and dead letters.',
  options: [
    ...listOptions(GROUP_METRICS),
    { flags: '-t, --topic <topic>', description: 'only throughput and lag on this topic' },
    { flags: '--blocked', description: 'also count the blocked keys that the leaders report' },
  ],
  example: 'groupSummary --sort lag --limit 20',
  async run(admin, options) {
    const { topic } = options
    const ext = topic === undefined ? {} : { topic }
    const request = { code: RequestCode.GET_CONSUMER_GROUP_SUMMARIES, ext }
    const brokers = await clusterBrokers(admin)
    const [summaries, blocked] = await Promise.all([
      summariesOf(admin, brokers, request),
      options.blocked ? blockedKeyCounts(admin, brokers, topic) : undefined,
    ])
    for (const [group, blockedKeys] of blocked ?? []) {
      Object.assign(summaries.metrics.get(group) ?? {}, { blockedKeys })
    }
    const headings = { ...GROUP_METRICS, ...(blocked && { blockedKeys: 'Blocked keys' }) }
    const needsNames = topic === undefined && summaries.unsupported.length > 0
    const others = needsNames ? await allConsumerGroups(admin) : []
    const names = [...new Set([...summaries.metrics.keys(), ...others])]
    return viewOf('Consumer group', headings, names, summaries, options)
  },
}

/** A row lacks the metrics that this user may not see, or that no broker group reported. */
function viewOf(
  title: string,
  headings: Headings,
  names: readonly string[],
  { metrics, unreachable, unsupported, isLagComplete }: Summaries,
  { search = '', sort = '', limit }: ListOptions,
): View {
  const sizeOf = (name: string): number => metrics.get(name)?.[sort] ?? -1
  const shown = names
    .filter((name) => name.toLowerCase().includes(search.toLowerCase()))
    .sort((left, right) => (sort && sizeOf(right) - sizeOf(left)) || compare(left, right))
    .slice(0, limit)
  const rows = shown.map((name) => ({ name, ...metrics.get(name) }))
  const keys = Object.keys(headings)
  const table: Section = {
    kind: 'table',
    columns: columns(title, ...Object.values(headings).map((heading) => `>${heading}`)),
    get rows() {
      return shown.map((name) => [name, ...keys.map((key) => metrics.get(name)?.[key])])
    },
    empty: `no ${title.toLowerCase()} found`,
  }
  const text = `not included, because it does not report these metrics: ${unsupported.join(', ')}`
  const notes: Section[] = unsupported.length === 0 ? [] : [{ kind: 'text', text }]
  if (!isLagComplete)
    notes.push({ kind: 'text', text: 'lag is still being counted: a lower bound' })
  return {
    json: { rows, unreachable, unsupported, isLagComplete },
    sections: [table, ...downNote(unreachable), ...notes],
  }
}
