/**
 * Says how many unconsumed messages a command would delete. Invariant: the count is printed before
 * anything changes. Nobody is asked for confirmation, because scripts run these commands.
 */

import { pushAll } from '@ringledger/base'
import { asJsonObject, parseJsonBody, RequestCode } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import type { OptionSpec } from '../client/command.ts'
import { AdminError, isUnsupported } from '../client/errors.ts'
import { answerOf, factOrDenial } from '../client/fact.ts'
import { numberText } from '../client/text.ts'
import type { TextSink, View } from '../client/view.ts'
import { messagesText } from './accounting.ts'
import { leaderOf, listedBrokers } from './queries.ts'

export interface LossOptions {
  readonly dryRun?: boolean
}

export const LOSS_OPTIONS: readonly OptionSpec[] = [
  { flags: '--dryRun', description: 'only count the unconsumed messages that this would delete' },
]

/** Returns the result of a dry run, with `counts` in its JSON, or undefined if the command continues. */
export function announceLosses(
  warnings: readonly string[],
  { dryRun }: LossOptions,
  progress: TextSink | undefined,
  counts: object = {},
): View | undefined {
  if (dryRun === true) {
    const text = warnings.join('\n') || 'this would delete no unconsumed message now'
    return { json: { changed: false, ...counts, warnings }, sections: [{ kind: 'text', text }] }
  }
  for (const warning of warnings) progress?.write(`warning: ${warning}\n`)
  return undefined
}

/**
 * Asks the leaders of these replicas what a `change` of retention would let expire. A failure is a
 * warning too, because the change may be the way out of an outage.
 */
export async function expiryWarnings(
  admin: Admin,
  addresses: readonly string[],
  change: Readonly<Record<string, string>>,
  { dryRun }: LossOptions,
  subject = 'this',
): Promise<string[]> {
  const brokers = answerOf(await factOrDenial(listedBrokers(admin))) ?? []
  const owners = addresses.map((address) => {
    return brokers.find((one) => [...one.addresses.values()].includes(address)) ?? address
  })
  const request = { code: RequestCode.GET_EXPIRING_MESSAGES, ext: change }
  const warnings: string[] = []
  for (const owner of new Set(owners)) {
    const name = typeof owner === 'string' ? owner : owner.name
    try {
      const leader = typeof owner === 'string' ? owner : leaderOf(owner)
      const { body } = await admin.invokeBroker(leader, request)
      const { unconsumed } = asJsonObject(parseJsonBody(body), 'the response')
      pushAll(warnings, lossWarnings(name, unconsumed, subject))
    } catch (error) {
      if (!(error instanceof AdminError)) throw error
      if (isUnsupported(error) && dryRun !== true) continue
      warnings.push(
        `${name}: the unconsumed messages that ${subject} would delete cannot be counted: ${error.message}`,
      )
    }
  }
  return warnings
}

/** Words the `unconsumed` of a broker's response; empty if there are none. */
export function lossWarnings(broker: string, unconsumed: unknown, subject = 'this'): string[] {
  const { total, rows } = asJsonObject(unconsumed, 'the unconsumed messages')
  if (Number(total) === 0) return []
  let others = Number(total)
  const parts = (Array.isArray(rows) ? rows : []).map((row) => {
    const { topic, group, messages } = asJsonObject(row, 'a count')
    others -= Number(messages)
    return `${numberText(Number(messages))} of ${topic} ${group ? `for ${group}` : '(no consumer group)'}`
  })
  if (others > 0) parts.push(`and ${numberText(others)} more`)
  const count = messagesText(Number(total), true, 'unconsumed ')
  return [`${broker}: ${subject} would delete ${count}: ${parts.join(', ')}`]
}

/** The same for the change of a broker's setting. */
export async function settingWarnings(
  admin: Admin,
  addresses: readonly string[],
  options: LossOptions & { readonly key: string; readonly value: string },
): Promise<string[]> {
  const value = options.value.trim()
  switch (options.key.trim()) {
    case 'fileReservedTime':
      return await expiryWarnings(admin, addresses, { fileReservedTime: value }, options)
    // Expired messages stay readable until one of these two lets retention run.
    case 'deleteWhen':
    case 'diskMaxUsedSpaceRatio':
      return await expiryWarnings(admin, addresses, {}, options, 'the next cleanup')
    case 'cleanFileForciblyEnable': {
      if (value.toLowerCase() === 'false') return []
      const subject = 'disk usage above diskSpaceCleanForciblyRatio'
      const change = { fileReservedTime: '0', deletesUnconsumed: 'true' }
      return await expiryWarnings(admin, addresses, change, options, subject)
    }
    case 'deleteUnconsumedEnable':
      if (value.toLowerCase() === 'false') return []
      return await expiryWarnings(admin, addresses, { deletesUnconsumed: 'true' }, options)
    default:
      return []
  }
}

/** The same for a change of a topic's attributes, as `updateTopic -a` takes it. */
export async function attributeWarnings(
  admin: Admin,
  addresses: readonly string[],
  change: { readonly topic: string; readonly attributes: string },
  options: LossOptions,
): Promise<string[]> {
  if (!change.attributes.includes('retention.time')) return []
  return await expiryWarnings(admin, addresses, change, options)
}

/** The same for the deletion of a topic. */
export function deletionWarnings(
  admin: Admin,
  addresses: readonly string[],
  topic: string,
  options: LossOptions,
): Promise<string[]> {
  return expiryWarnings(admin, addresses, { topic, isDeleted: 'true' }, options)
}
