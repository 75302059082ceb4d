/**
 * The mqadmin commands that the console's page may run, with options passed by name. Each is
 * classified as read-only or as changing the cluster; all others are unavailable.
 */
import type { AdminCommand, OptionSpec } from '../mqadmin/command.ts'
import { commands } from '../mqadmin/commands/index.ts'
import { UsageError } from '../mqadmin/errors.ts'

const READING: readonly string[] = [
  'clusterList',
  'doctor',
  'getBrokerConfig',
  'topicList',
  'topicRoute',
  'topicStatus',
  'topicSummary',
  'groupList',
  'groupSummary',
  'quotas',
  'throughputHistory',
  'deadLetterList',
  'getConsumerConfig',
  'consumerProgress',
  'consumerConnection',
  'queryMsgById',
  'queryMsgByKey',
  'queryMsgByUniqueKey',
  'queryMsgByTime',
  'queryMsgTraceById',
  'consumeMessage',
]
const CHANGING: readonly string[] = [
  'electMaster',
  'forgetBroker',
  'updateTopic',
  'deleteTopic',
  'updateSubGroup',
  'deleteSubGroup',
  'resetOffsetByTime',
  'skipAccumulatedMessage',
  'sendMessage',
  'resendDeadLetter',
  'resendDeadLetters',
  'discardDeadLetters',
  'purgeTopic',
]

export type Values = Readonly<Record<string, unknown>>

export function findCommand(name: string, changes: boolean): AdminCommand | undefined {
  const allowed = changes ? CHANGING : READING
  return allowed.includes(name) ? commands.find((command) => command.name === name) : undefined
}

/**
 * The options for `run`, converted as on a command line. @throws UsageError for unknown, missing
 * and invalid ones
 */
export function optionsOf({ name, options }: AdminCommand, values: Values): never {
  const known = new Map(options.map((option) => [nameOf(option), option]))
  const found: Record<string, unknown> = {}
  for (const [key, value] of Object.entries(values)) {
    const option = known.get(key)
    if (option === undefined) throw new UsageError(`${name} has no option ${key}`)
    if (value !== '' && value !== undefined && value !== null) found[key] = converted(option, value)
  }
  for (const [key, { required }] of known) {
    if (required === true && found[key] === undefined) throw new UsageError(`${key} is missing`)
  }
  return found as never
}

/** `-t, --topic <topic>`: topic. */
function nameOf({ flags }: OptionSpec): string {
  return /--(\w+)/.exec(flags)?.[1] ?? flags
}

function converted({ flags, parse }: OptionSpec, value: unknown): unknown {
  if (!flags.includes('<')) return value === true || value === 'true'
  return parse === undefined ? String(value) : parse(String(value))
}
