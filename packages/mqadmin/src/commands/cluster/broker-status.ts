/** brokerStatus, getBrokerConfig and updateBrokerConfig: runtime statistics and broker settings. */

import { RequestCode, ResponseCode } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { changeEach } from '../../client/change.ts'
import { type AdminCommand, brokerOrCluster, trueOrFalse } from '../../client/command.ts'
import type { View } from '../../client/view.ts'
import {
  announceLosses,
  LOSS_OPTIONS,
  type LossOptions,
  settingWarnings,
} from '../../queries/loss-warning.ts'
import { type Broker, clusterBrokers, onlyBrokerGroup } from '../../queries/queries.ts'
import { statusAt } from '../../queries/replica-states.ts'
import { brokerConfig } from '../../queries/server-settings.ts'
import { replicasToChange } from './missing-broker-groups.ts'

interface Options {
  readonly brokerAddr?: string
  readonly clusterName?: string
  readonly brokerName?: string
}

const WHICH = [
  { flags: '-b, --brokerAddr <address>', description: 'one broker, host:port' },
  { flags: '-c, --clusterName <cluster>', description: 'every broker of the cluster' },
] as const

export const brokerStatus: AdminCommand<Options> = {
  name: 'brokerStatus',
  summary: "Show a broker's runtime statistics.",
  options: WHICH,
  example: 'brokerStatus -b 127.0.0.1:30911',
  run: (admin, options) =>
    fieldsOfEach(admin, options, async (_, address) => (await statusAt(admin, address)).toJSON()),
}

export const getBrokerConfig: AdminCommand<Options> = {
  name: 'getBrokerConfig',
  summary: "Show a broker's effective configuration.",
  options: WHICH,
  example: 'getBrokerConfig -c RaftCluster',
  run: (admin, options) => fieldsOfEach(admin, options, brokerConfig),
}

/** The broker applied the value, but could not write it to its configuration file. */
const UNTIL_RESTART = ResponseCode.FLUSH_DISK_TIMEOUT

interface ChangeOptions extends Options, LossOptions {
  readonly key: string
  readonly value: string
}

export const updateBrokerConfig: AdminCommand<ChangeOptions> = {
  name: 'updateBrokerConfig',
  summary: 'Change a setting of running brokers, and write it to their configuration files.',
  options: [
    ...WHICH,
    { flags: '--brokerName <name>', description: 'every replica of this broker group' },
    {
      flags: '-k, --key <setting>',
      description: 'name of the setting, as in broker.conf',
      required: true,
    },
    { flags: '-v, --value <value>', description: 'new value', required: true },
    {
      flags: '-a, --updateAllBroker <flag>',
      description: 'has no effect: -c always changes every broker',
      parse: trueOrFalse,
    },
    ...LOSS_OPTIONS,
  ],
  example: 'updateBrokerConfig -c RaftCluster -k fileReservedTime -v 48',
  async run(admin, options, progress) {
    if (options.brokerName === undefined) brokerOrCluster(options)
    const { key, value } = options
    const { addresses, unregistered } = await replicasToChange(
      admin,
      options.brokerAddr ?? (await brokersOf(admin, options)),
    )
    for (const reason of unregistered.values()) {
      progress?.write(
        `warning: ${reason}, and is not included: run this command again when it is back\n`,
      )
    }
    const losses = await settingWarnings(admin, addresses, options)
    const preview = announceLosses(losses, options, progress)
    if (preview !== undefined) return preview
    const question = {
      code: RequestCode.UPDATE_BROKER_CONFIG,
      body: Buffer.from(`${key}=${value}\n`),
      accept: [UNTIL_RESTART],
    }
    const untilRestart: string[] = []
    const lines = await changeEach(addresses, async (address) => {
      const { code, remark } = await admin.invokeBroker(address, question)
      if (code === UNTIL_RESTART) untilRestart.push(address)
      return `${address}: ${remark || `${key}=${value}`}`
    })
    return {
      json: { key, value, brokers: addresses, untilRestart },
      sections: [{ kind: 'text', text: lines.join('\n') }],
    }
  },
}

async function fieldsOfEach(
  admin: Admin,
  options: Options,
  ask: (admin: Admin, address: string) => Promise<Record<string, string>>,
): Promise<View> {
  brokerOrCluster(options)
  const addresses = await addressesOf(admin, options)
  const responses = await Promise.all(addresses.map((address) => ask(admin, address)))
  return {
    json: Object.fromEntries(addresses.map((address, index) => [address, responses[index]])),
    sections: addresses.map((address, index) => ({
      kind: 'fields',
      title: `${address}:`,
      fields: Object.entries(responses[index] ?? {}).sort(([left], [right]) =>
        left < right ? -1 : 1,
      ),
    })),
  }
}

async function addressesOf(admin: Admin, options: Options): Promise<string[]> {
  if (options.brokerAddr !== undefined) return [options.brokerAddr]
  return (await brokersOf(admin, options)).flatMap((broker) => [...broker.addresses.values()])
}

async function brokersOf(admin: Admin, options: Options): Promise<Broker[]> {
  return options.brokerName === undefined
    ? await clusterBrokers(admin, options.clusterName)
    : [await onlyBrokerGroup(admin, options)]
}
