/** Simulated replicas have no broker.conf, but tools such as `doctor` ask for its values. */
import { formatSettings } from '@ringledger/base'
import { brokerSchema } from '../../../packages/settings/src/broker-keys.ts'
import type { NodeSettings } from '../../../packages/settings/src/node-settings.ts'
import { formatPeers } from '../../../packages/settings/src/peers.ts'

/** Makes `mqadmin getBrokerConfig` show these settings from the next start on. */
export function showSettings(settings: NodeSettings): void {
  const { peers, nameServers, preferredLeaderIds } = settings
  const shown = formatSettings(brokerSchema, {
    ...settings,
    dLegerPeers: formatPeers(peers),
    dLegerWitnesses: peers.flatMap(({ id, witness }) => (witness ? id : [])).join(';'),
    namesrvAddr: nameServers.join(';'),
    preferredLeaderId: preferredLeaderIds.join(';'),
  })
  const authenticationEnabled = String(settings.access?.authenticationEnabled ?? false)
  Object.assign(settings, {
    configuration: { ...Object.fromEntries(shown), authenticationEnabled },
  })
}
