/** Settings for tests: the schema's defaults, on a host with the address 127.0.0.1. */
import { defaultValues, formatSettings } from '@ringledger/base'
import type { NodeSettings } from '@ringledger/settings'
import { brokerSchema } from '@ringledger/settings'

export function testSettings(override: Partial<NodeSettings> = {}): NodeSettings {
  const keys = { ...defaultValues(brokerSchema), brokerName: 'broker-a', brokerIP1: '127.0.0.1' }
  return {
    ...keys,
    threads: 'folded',
    directLogWrites: true,
    networkThreads: 1,
    nameServers: [],
    peers: ['n0', 'n1', 'n2'].map((id) => ({ id, host: '127.0.0.1', port: 40_911 })),
    preferredLeaderIds: [],
    oldCommitLogWithoutIds: [],
    storePathRootDir: '',
    commandLineKeys: [],
    configuration: Object.fromEntries(formatSettings(brokerSchema, keys)),
    ...override,
  }
}
