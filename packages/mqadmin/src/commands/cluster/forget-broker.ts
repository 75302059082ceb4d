import type { AdminCommand } from '../../client/command.ts'
import { AdminError } from '../../client/errors.ts'
import { knownBrokers } from '../../queries/known-brokers.ts'
import { forgetBrokerGroup } from '../../scaling/stop.ts'

export const forgetBroker: AdminCommand<{ brokerName: string }> = {
  name: 'forgetBroker',
  summary: "Delete the name servers' record of a broker group that was removed permanently.",
  options: [{ flags: '-b, --brokerName <name>', description: 'broker name', required: true }],
  example: 'forgetBroker -b broker-a',
  async run(admin, { brokerName }) {
    const known = await knownBrokers(admin)
    if (!known.has(brokerName)) {
      const names = [...known.keys()].sort().join(', ')
      throw new AdminError(
        `no name server has a record of the broker group ${brokerName}`,
        names === '' ? undefined : `known broker groups: ${names}`,
      )
    }
    await forgetBrokerGroup(admin, brokerName)
    const text = `deleted the record of ${brokerName}; running replicas register again within 30 s`
    return { json: { brokerName }, sections: [{ kind: 'text', text }] }
  },
}
