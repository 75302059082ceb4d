/** Checks the options of a consumer, and fills in their defaults. */
import { randomUUID } from 'node:crypto'
import { groupNameProblem } from '@ringledger/protocol'
import type { BatchOptions, CloseOptions, ConsumeOptions } from './api.ts'
import { check, checkName, checkNames, checkOrder, integer } from './errors.ts'
import { checkTag } from './message.ts'
import type { Subscription } from './pop.ts'

const OPTIONS = 'group concurrency prefetch order tags sql from invisibleMs timeoutMs'.split(' ')
const MAX_MESSAGES = 100_000

export interface ConsumerSettings {
  readonly subscription: Subscription
  readonly tags: readonly string[] | undefined
  readonly order: ConsumeOptions['order']
  /** In messages, like the next. */
  readonly concurrency: number
  readonly prefetch: number
  readonly timeoutMs: number
}

export function settingsOf(options: ConsumeOptions): ConsumerSettings {
  checkNames(options, OPTIONS)
  const { order, concurrency = 16, prefetch = concurrency, timeoutMs = 900_000 } = options
  checkOrder(order)
  return {
    subscription: subscriptionOf(options),
    tags: options.tags?.slice(),
    order,
    concurrency: integer('concurrency', concurrency, 1, MAX_MESSAGES),
    prefetch: integer('prefetch', prefetch, 0, MAX_MESSAGES),
    timeoutMs: integer('timeoutMs', timeoutMs, 1),
  }
}

export function batchSettingsOf(options: BatchOptions): ConsumerSettings {
  checkNames(options, ['batchSize', ...OPTIONS])
  const { batchSize, concurrency = 1, prefetch = 1, ...others } = options
  const mostBatches = Math.floor(MAX_MESSAGES / integer('batchSize', batchSize, 1, MAX_MESSAGES))
  return settingsOf({
    ...others,
    concurrency: integer('concurrency', concurrency, 1, mostBatches) * batchSize,
    prefetch: integer('prefetch', prefetch, 0, mostBatches) * batchSize,
  })
}

export function closeTimeoutMs(options: CloseOptions): number {
  checkNames(options, ['timeoutMs'])
  return integer('timeoutMs', options.timeoutMs ?? 30_000, 0)
}

function subscriptionOf(options: ConsumeOptions): Subscription {
  const { group, tags, sql, from = 'first', invisibleMs = 15_000 } = options
  checkName(group, groupNameProblem)
  check(tags === undefined || sql === undefined, 'use either tags or sql')
  check(tags === undefined || (Array.isArray(tags) && tags.length > 0), 'tags must list a tag')
  check(sql === undefined || (typeof sql === 'string' && sql.trim() !== ''), 'sql must be a filter')
  check(from === 'first' || from === 'last', "from must be 'first' or 'last'")
  return {
    consumerGroup: group,
    clientId: `${process.pid}@${randomUUID()}`,
    expType: sql === undefined ? 'TAG' : 'SQL92',
    exp: sql ?? tags?.map(checkTag).sort().join('||') ?? '*',
    initMode: from === 'first' ? 0 : 1,
    invisibleTime: integer('invisibleMs', invisibleMs, 1_000, 12 * 3_600_000),
  }
}
