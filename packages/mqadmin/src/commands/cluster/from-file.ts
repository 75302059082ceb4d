/**
 * updateTopicList and updateSubGroupList: create or update the topics or consumer groups that a
 * JSON file lists. An entry keeps the settings that it does not name.
 */

import { readFileSync } from 'node:fs'
import { isMisdecoded, NOT_UTF8, pushAll } from '@ringledger/base'
import {
  asJsonObject,
  type JsonObject,
  jsonBody,
  memberOf,
  parseLenientJson,
  RequestCode,
  topicSettingsIn,
} from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { changeEach } from '../../client/change.ts'
import { type AdminCommand, ON_BROKERS } from '../../client/command.ts'
import { RejectedError, UsageError } from '../../client/errors.ts'
import { inParallel } from '../../client/parallel.ts'
import {
  announceLosses,
  attributeWarnings,
  LOSS_OPTIONS,
  type LossOptions,
} from '../../queries/loss-warning.ts'
import { leadersOf } from '../../queries/queries.ts'
import {
  strandingWarnings,
  topicSettingsAt,
  warningSections,
} from '../../queries/topic-settings.ts'
import { currentConfig } from '../consumers/consumer-group-change.ts'

const MAX_CONCURRENT_REQUESTS = 16

interface Options extends LossOptions {
  readonly filename: string
  readonly brokerAddr?: string
  readonly clusterName?: string
}

export const updateTopicList: AdminCommand<Options> = fromFile({
  name: 'updateTopicList',
  what: 'topics',
  code: RequestCode.UPDATE_AND_CREATE_TOPIC_LIST,
  list: 'topicConfigList',
  nameField: 'topicName',
  fields: '[{"topicName":"T1","readQueueNums":8,"writeQueueNums":8,"perm":6}]',
  complete: completeTopic,
  lossesOf: topicLosses,
})

export const updateSubGroupList: AdminCommand<Options> = fromFile({
  name: 'updateSubGroupList',
  what: 'consumer groups',
  code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST,
  list: 'groupConfigList',
  nameField: 'groupName',
  fields: '[{"groupName":"G1","retryMaxTimes":16}]',
  complete: completeConsumerGroup,
})

interface Kind {
  readonly name: string
  readonly what: string
  readonly code: number
  readonly list: string
  readonly nameField: string
  readonly fields: string
  complete(admin: Admin, address: string, entry: JsonObject): Promise<Completed>
  /** Absent if such a change deletes no message. */
  readonly lossesOf?: typeof topicLosses
}

interface Completed {
  /** With the current settings where the file has none. */
  readonly entry: JsonObject
  readonly warnings: readonly string[]
}

async function completeTopic(admin: Admin, address: string, given: JsonObject): Promise<Completed> {
  const topic = String(given.topicName)
  const before = await topicSettingsAt(admin, address, topic)
  if (before === undefined) return { entry: given, warnings: [] }
  const entry = completed(given, before)
  return {
    entry,
    warnings: await strandingWarnings(admin, address, topic, before, topicSettingsIn(entry)),
  }
}

async function topicLosses(
  admin: Admin,
  brokers: readonly string[],
  entries: readonly JsonObject[],
  options: LossOptions,
): Promise<string[]> {
  const losses = await inParallel(entries, MAX_CONCURRENT_REQUESTS, (entry) => {
    // A file may name an attribute without its sign.
    const attributes = Object.entries(entry.attributes ?? {})
      .map(([name, value]) =>
        name.startsWith('-') ? name : `+${name.replace(/^\+/, '')}=${value}`,
      )
      .join()
    return attributeWarnings(
      admin,
      brokers,
      { topic: String(entry.topicName), attributes },
      options,
    )
  })
  return losses.flat()
}

async function completeConsumerGroup(
  admin: Admin,
  address: string,
  given: JsonObject,
): Promise<Completed> {
  try {
    // The broker keeps the attributes that are not listed.
    const { attributes: _, ...current } = await currentConfig(
      admin,
      address,
      String(given.groupName),
    )
    return { entry: completed(given, current), warnings: [] }
  } catch (error) {
    if (!(error instanceof RejectedError)) throw error
    const warning = `the settings that the file omits for ${given.groupName} get their defaults: ${error.message}`
    return { entry: given, warnings: [warning] }
  }
}

function completed(given: JsonObject, current: object): JsonObject {
  const omitted = Object.entries(current).filter(([name]) => memberOf(given, name) === undefined)
  return { ...given, ...Object.fromEntries(omitted) }
}

function fromFile({
  name,
  what,
  code,
  list,
  nameField,
  fields,
  complete,
  lossesOf,
}: Kind): AdminCommand<Options> {
  return {
    name,
    summary: `Create or update the ${what} that a file lists: ${fields}`,
    options: [
      { flags: '-f, --filename <path>', description: 'JSON file', required: true },
      ...ON_BROKERS,
      ...(lossesOf ? LOSS_OPTIONS : []),
    ],
    example: `${name} -c RaftCluster -f ${what.replace(/ .*/, '')}.json`,
    async run(admin, options, progress) {
      const entries = entriesIn(options.filename, nameField)
      const brokers = await leadersOf(admin, options)
      const losses = (await lossesOf?.(admin, brokers, entries, options)) ?? []
      const preview = announceLosses(losses, options, progress)
      if (preview !== undefined) return preview
      const warnings: string[] = []
      await changeEach(brokers, async (broker) => {
        const all = await inParallel(entries, MAX_CONCURRENT_REQUESTS, (entry) =>
          complete(admin, broker, entry),
        )
        await admin.invokeBroker(broker, {
          code,
          body: jsonBody({ [list]: all.map(({ entry }) => entry) }),
        })
        pushAll(
          warnings,
          all.flatMap((one) => one.warnings),
        )
      })
      const names = entries.map((entry) => String(entry[nameField]))
      const text = `${names.length} ${what} at ${brokers.join(', ')}: ${names.join(', ')}`
      return {
        json: { names, brokers, warnings },
        sections: [{ kind: 'text', text }, ...warningSections(warnings)],
      }
    },
  }
}

/** @throws UsageError when it is not such a list */
function entriesIn(path: string, nameField: string): Record<string, unknown>[] {
  let bytes: Buffer
  try {
    bytes = readFileSync(path)
  } catch (error) {
    throw new UsageError(`cannot read ${path}: ${(error as Error).message}`)
  }
  const text = new TextDecoder().decode(bytes)
  if (isMisdecoded(text)) throw new UsageError(`${path} ${NOT_UTF8}`)
  try {
    const list = parseLenientJson(text)
    if (!Array.isArray(list) || list.length === 0) throw new Error('expected a non-empty list')
    return list.map((value, at) => {
      const entry = asJsonObject(value, `entry ${at + 1}`)
      if (typeof entry[nameField] === 'string' && entry[nameField] !== '') return entry
      throw new Error(`entry ${at + 1} has no ${nameField}`)
    })
  } catch (error) {
    throw new UsageError(`${path}: ${(error as Error).message}`)
  }
}
