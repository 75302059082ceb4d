/** unblockKey: moves the message that blocks a key or a queue to the dead-letter queue. */
import { shellWord } from '@ringledger/base'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { type AdminCommand, count, OPTION } from '../../client/command.ts'
import { AdminError } from '../../client/errors.ts'
import { leaderOf, onlyBrokerGroup } from '../../queries/queries.ts'

interface Options {
  readonly groupName: string
  readonly topic: string
  readonly brokerName: string
  readonly queueId: number
  readonly offset: number
}

export const unblockKey: AdminCommand<Options> = {
  name: 'unblockKey',
  summary:
    'Move the message that blocks a key or queue of an ordered consumer group to the dead-letter queue.',
  options: [
    OPTION.group,
    OPTION.topic,
    { flags: '-b, --brokerName <name>', description: 'broker name', required: true },
    { flags: '-i, --queueId <id>', description: 'queue id', required: true, parse: count(0) },
    {
      flags: '-o, --offset <offset>',
      description: 'queue offset of the message, as consumerProgress -g lists it',
      required: true,
      parse: count(0),
    },
  ],
  example: 'unblockKey -g billing -t orders -b RaftNode00 -i 2 -o 1041',
  async run(admin, { groupName: group, topic, brokerName, queueId, offset }) {
    const leader = leaderOf(await onlyBrokerGroup(admin, { brokerName }))
    const { code, remark } = await admin.invokeBroker(leader, {
      code: RequestCode.DEAD_LETTER_BLOCKING_MESSAGE,
      ext: { consumerGroup: group, topic, queueId, offset },
      accept: [ResponseCode.NO_MESSAGE],
    })
    if (code === ResponseCode.NO_MESSAGE) {
      const hint = `list the blocking messages with: mqadmin consumerProgress -g ${shellWord(group)}`
      throw new AdminError(`nothing was moved: ${remark}`, hint)
    }
    const text = `The message is a dead letter now, and the messages behind it continue. List it with: mqadmin deadLetterList -g ${shellWord(group)}`
    return {
      json: { group, topic, broker: brokerName, queueId, offset },
      sections: [{ kind: 'text', text }],
    }
  },
}
