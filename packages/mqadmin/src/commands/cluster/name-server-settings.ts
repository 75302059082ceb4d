/**
 * getNamesrvConfig, updateNamesrvConfig, updateKvConfig, deleteKvConfig and updateOrderConf: the
 * settings and KV configuration of name servers. These are not replicated, so every change goes to
 * all name servers.
 */

import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { changeNameServers } from '../../client/change.ts'
import { type AdminCommand, OPTION, type OptionSpec, oneOf } from '../../client/command.ts'
import { AdminError, isTemporary, UsageError } from '../../client/errors.ts'
import type { View } from '../../client/view.ts'
import { settingsSection } from '../../queries/consumer-groups.ts'
import { ORDER_NAMESPACE, settingsIn } from '../../queries/server-settings.ts'

function textView(text: string, json: object): View {
  return { json, sections: [{ kind: 'text', text }] }
}

export const getNamesrvConfig: AdminCommand = {
  name: 'getNamesrvConfig',
  summary: 'Show the settings of each name server.',
  options: [],
  example: 'getNamesrvConfig',
  async run(admin) {
    const responses = await admin.invokeEachNameServer({ code: RequestCode.GET_NAMESRV_CONFIG })
    const found = responses.map(({ address, response }) => {
      return { address, settings: response === undefined ? undefined : settingsIn(response.body) }
    })
    return {
      json: Object.fromEntries(found.map(({ address, settings }) => [address, settings ?? null])),
      sections: found.map(({ address, settings }) =>
        settings === undefined
          ? { kind: 'text', text: `${address} does not respond` }
          : settingsSection(address, settings),
      ),
    }
  },
}

interface Pair {
  readonly key: string
  readonly value: string
}

const KEY: OptionSpec = { flags: '-k, --key <key>', description: 'key', required: true }
const VALUE: OptionSpec = { flags: '-v, --value <value>', description: 'value', required: true }

export const updateNamesrvConfig: AdminCommand<Pair> = {
  name: 'updateNamesrvConfig',
  summary: 'Change a setting of every name server.',
  options: [KEY, VALUE],
  example: 'updateNamesrvConfig -k orderMessageEnable -v true',
  async run(admin, { key, value }) {
    if (/[\r\n]/.test(key + value)) throw new UsageError('a setting must not contain a line break')
    const responses = await admin.askEachNameServer({
      code: RequestCode.UPDATE_NAMESRV_CONFIG,
      body: Buffer.from(`${key}=${value}\n`),
      // Applied, but not written to the file; the response's remark explains it.
      accept: [ResponseCode.FLUSH_DISK_TIMEOUT],
    })
    const errors = responses.flatMap(({ fact }) => (fact.kind === 'answered' ? [] : fact.error))
    if (errors.length === responses.length)
      throw errors.find((error) => !isTemporary(error)) ?? errors[0]
    // Scripts read the outcome at each name server from this result, so it is not an error.
    const lines = responses.map(({ address, fact }) => {
      if (fact.kind === 'answered') return `${address}: ${fact.value.remark ?? 'changed'}`
      return `${address}: ${fact.kind === 'silent' ? 'NO RESPONSE' : fact.error.message}`
    })
    const exitCode = errors.length === 0 ? 0 : 1
    return { ...textView(lines.join('\n'), { key, value, answers: lines }), exitCode }
  },
}

const NAMESPACE: OptionSpec = {
  flags: '-s, --namespace <namespace>',
  description: 'namespace of the key',
  required: true,
}

export const updateKvConfig: AdminCommand<Pair & { namespace: string }> = {
  name: 'updateKvConfig',
  summary: 'Set a value in the KV configuration of every name server.',
  options: [NAMESPACE, KEY, VALUE],
  example: 'updateKvConfig -s my_namespace -k colour -v blue',
  async run(admin, { namespace, key, value }) {
    const ext = { namespace, key, value }
    await changeNameServers(admin, { code: RequestCode.PUT_KV_CONFIG, ext })
    return textView(`${namespace}: ${key}=${value}`, ext)
  },
}

export const deleteKvConfig: AdminCommand<{ namespace: string; key: string }> = {
  name: 'deleteKvConfig',
  summary: 'Delete a value from the KV configuration of every name server.',
  options: [NAMESPACE, KEY],
  example: 'deleteKvConfig -s my_namespace -k colour',
  async run(admin, { namespace, key }) {
    const ext = { namespace, key }
    await changeNameServers(admin, { code: RequestCode.DELETE_KV_CONFIG, ext })
    return textView(`${namespace}: ${key} is deleted`, ext)
  },
}

interface OrderOptions {
  readonly topic: string
  readonly method: string
  readonly orderConf?: string
}

export const updateOrderConf: AdminCommand<OrderOptions> = {
  name: 'updateOrderConf',
  summary: 'Set, show or delete the number of queues that each broker has for an ordered topic.',
  options: [
    OPTION.topic,
    {
      flags: '-m, --method <method>',
      description: 'put, get or delete',
      required: true,
      parse: oneOf('put', 'get', 'delete'),
    },
    {
      flags: '-v, --orderConf <queues>',
      description: 'for put: brokerName1:queues;brokerName2:queues',
      parse: queuesOfBrokers,
    },
  ],
  example: 'updateOrderConf -t TopicTest -m put -v "RaftNode00:8;RaftNode01:8"',
  async run(admin, { topic, method, orderConf }) {
    const ext = { namespace: ORDER_NAMESPACE, key: topic }
    if (method === 'put') {
      if (orderConf === undefined) throw new UsageError('-m put needs -v brokerName:queues')
      const value = { ...ext, value: orderConf }
      await changeNameServers(admin, { code: RequestCode.PUT_KV_CONFIG, ext: value })
      return textView(`${topic}: ${orderConf}`, { topic, orderConf })
    }
    if (method === 'delete') {
      await changeNameServers(admin, { code: RequestCode.DELETE_KV_CONFIG, ext })
      return textView(`${topic}: deleted`, { topic })
    }
    const accept = [ResponseCode.QUERY_NOT_FOUND]
    const response = await admin.invokeNameServer({ code: RequestCode.GET_KV_CONFIG, ext, accept })
    const { value } = response.ext
    if (value !== undefined) return textView(`${topic}: ${value}`, { topic, orderConf: value })
    throw new AdminError(`${topic} has no ordered topic configuration`)
  },
}

function queuesOfBrokers(text: string): string {
  if (/^[^:;\s]+:\d+(;[^:;\s]+:\d+)*$/.test(text)) return text
  throw new UsageError(`'${text}' is not brokerName1:queues;brokerName2:queues`)
}
