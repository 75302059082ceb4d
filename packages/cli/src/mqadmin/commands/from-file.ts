/**
 * updateTopicList and updateSubGroupList: create or update the topics or consumer groups that a
 * JSON file lists.
 */
import { readFileSync } from 'node:fs'
import { decodeUtf8, decodeUtf16 } from '@ringledger/base/internal'
import { asJsonObject, jsonBody, parseLenientJson, RequestCode } from '@ringledger/protocol'
import { type AdminCommand, ON_BROKERS } from '../command.ts'
import { UsageError } from '../errors.ts'
import { leadersOf } from '../queries.ts'

interface Options {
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
})

export const updateSubGroupList: AdminCommand<Options> = fromFile({
  name: 'updateSubGroupList',
  what: 'consumer groups',
  code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST,
  list: 'groupConfigList',
  nameField: 'groupName',
  fields: '[{"groupName":"G1","retryMaxTimes":16}]',
})

interface Kind {
  readonly name: string
  readonly what: string
  readonly code: number
  readonly list: string
  readonly nameField: string
  readonly fields: string
}

function fromFile({ name, what, code, list, nameField, fields }: Kind): AdminCommand<Options> {
  return {
    name,
    summary: `Create or update the ${what} that a file lists: ${fields}`,
    options: [
      { flags: '-f, --filename <path>', description: 'JSON file', required: true },
      ...ON_BROKERS,
    ],
    example: `${name} -c RaftCluster -f ${what.replace(/ .*/, '')}.json`,
    async run(admin, options) {
      const entries = entriesIn(options.filename, nameField)
      const brokers = await leadersOf(admin, options)
      const body = jsonBody({ [list]: entries })
      for (const broker of brokers) await admin.invokeBroker(broker, { code, body })
      const names = entries.map((entry) => String(entry[nameField]))
      const text = `${names.length} ${what} at ${brokers.join(', ')}: ${names.join(', ')}`
      return { json: { names, brokers }, sections: [{ kind: 'text', text }] }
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
  const text = decodeUtf16(bytes) ?? decodeUtf8(bytes)
  if (text === undefined) throw new UsageError(`${path} is not UTF-8 text`)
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
