/** addBroker and removeBroker: start and stop brokers in a running mqbroker process. */
import { shellWord } from '@ringledger/base'
import { RequestCode } from '@ringledger/protocol'
import type { AdminCommand, OptionSpec } from '../../client/command.ts'
import { UsageError } from '../../client/errors.ts'

const PROCESS: OptionSpec = {
  flags: '-c, --brokerContainerAddr <address>',
  description: 'any broker of the process, host:port',
  required: true,
}

interface AddOptions {
  readonly brokerContainerAddr: string
  readonly brokerConfigPath: string
}

export const addBroker: AdminCommand<AddOptions> = {
  name: 'addBroker',
  summary: 'Start another broker in a running process, from a configuration file on its host.',
  options: [
    PROCESS,
    {
      flags: '-b, --brokerConfigPath <path>',
      description: 'configuration file on that host',
      required: true,
    },
  ],
  example: 'addBroker -c 10.0.0.1:10911 -b /etc/ringledger/broker-b.conf',
  async run(admin, { brokerContainerAddr, brokerConfigPath }) {
    const ext = { configPath: brokerConfigPath }
    await admin.invokeBroker(brokerContainerAddr, { code: RequestCode.ADD_BROKER, ext })
    const start = `mqbroker -c … -c ${shellWord(brokerConfigPath)}`
    const text = `add broker to ${brokerContainerAddr} success
Add the file to the start command, so that a restart keeps it: ${start}`
    return {
      json: { process: brokerContainerAddr, brokerConfigPath },
      sections: [{ kind: 'text', text }],
    }
  },
}

interface Identity {
  readonly brokerClusterName: string
  readonly brokerName: string
  readonly brokerId: string
}

interface RemoveOptions {
  readonly brokerContainerAddr: string
  readonly brokerIdentity: Identity
}

export const removeBroker: AdminCommand<RemoveOptions> = {
  name: 'removeBroker',
  summary: 'Stop one broker of a running process. The process exits with its last broker.',
  options: [
    PROCESS,
    {
      flags: '-b, --brokerIdentity <identity>',
      description: 'clusterName:brokerName:brokerId',
      required: true,
      parse: identity,
    },
  ],
  example: 'removeBroker -c 10.0.0.1:10911 -b DefaultCluster:broker-b:0',
  async run(admin, { brokerContainerAddr, brokerIdentity }) {
    const ext = { ...brokerIdentity }
    await admin.invokeBroker(brokerContainerAddr, { code: RequestCode.REMOVE_BROKER, ext })
    const text = `remove broker from ${brokerContainerAddr} success`
    return {
      json: { process: brokerContainerAddr, ...brokerIdentity },
      sections: [{ kind: 'text', text }],
    }
  },
}

function identity(text: string): Identity {
  const [, brokerClusterName, brokerName, brokerId] = /^([^:]+):([^:]+):(\d+)$/.exec(text) ?? []
  if (brokerClusterName === undefined || brokerName === undefined || brokerId === undefined) {
    throw new UsageError(`'${text}' is not clusterName:brokerName:brokerId`)
  }
  return { brokerClusterName, brokerName, brokerId }
}
