/**
 * The mqadmin commands that the console's page may run, with options passed by name.
 * The others are unavailable, because some read or write files of the console's host. What a
 * command may send is decided by `confined-admin.ts`.
 */
import type { AdminCommand, OptionSpec } from '@ringledger/mqadmin'
import { UsageError } from '@ringledger/mqadmin'
import { loadCommand } from '@ringledger/mqadmin/commands'

const READING_USERS: readonly string[] = ['listUser', 'listAcl']
const CHANGING_USERS: readonly string[] = [
  'createUser',
  'updateUser',
  'deleteUser',
  'createAcl',
  'deleteAcl',
]
export const READING: readonly string[] = [
  ...READING_USERS,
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
  'producer',
  'queryMsgById',
  'queryMsgByKey',
  'queryMsgByUniqueKey',
  'queryMsgByTime',
  'queryMsgTraceById',
  'consumeMessage',
]
const CHANGING: readonly string[] = [
  ...CHANGING_USERS,
  'electMaster',
  'forgetBroker',
  'updateTopic',
  'deleteTopic',
  'updateSubGroup',
  'deleteSubGroup',
  'resetOffsetByTime',
  'skipAccumulatedMessage',
  'unblockKey',
  'sendMessage',
  'resendDeadLetter',
  'resendDeadLetters',
  'discardDeadLetters',
  'purgeTopic',
]
const commands = await Promise.all([...READING, ...CHANGING].map(loadCommand))

export type Values = Readonly<Record<string, unknown>>

export function findCommand(name: string, changes: boolean): AdminCommand | undefined {
  const allowed = changes ? CHANGING : READING
  return allowed.includes(name) ? commands.find((command) => command.name === name) : undefined
}

/**
 * The operator's credentials never serve for these. Otherwise every visitor could create a super
 * user, and with it do far more than the console offers.
 */
export function needsSignIn({ name }: AdminCommand): boolean {
  return READING_USERS.includes(name) || CHANGING_USERS.includes(name)
}

const SECRET_SETTING =
  /password|secret|credentials|token$|accessKey|AuthenticationUser$|ExporterHeader/i

/** RingLedger's brokers hide their secret settings themselves, but other brokers may not. */
export function withoutSecrets({ name }: AdminCommand, json: unknown): unknown {
  if (name !== 'getBrokerConfig') return json
  return JSON.parse(JSON.stringify(json), (key, value: unknown) =>
    typeof value === 'string' && value !== '' && SECRET_SETTING.test(key) ? '******' : value,
  )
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
