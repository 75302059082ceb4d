/** Messages on which a leader's background work fails. They stay pending, so no other check fires. */

import { shellWord } from '@ringledger/base'
import { amount } from '../../client/text.ts'
import { type ClusterFacts, type Finding, nameOf } from '../facts/facts.ts'
import { latestOf } from '../facts/group-state.ts'

export function findStuckMessages({ nodes }: ClusterFacts): Finding[] {
  return nodes.flatMap((node) => {
    const status = latestOf(node)
    const count = status?.optional('stuckMessages')
    if (count === undefined) return []
    const id = status?.optional('firstStuckMessageId') ?? ''
    const least = status?.optional('stuckMessagesAreAll') ? '' : 'at least '
    const command = `mqadmin stuckMessages -b ${shellWord(node.address)}`
    return {
      kind: 'messagesStuck',
      problem:
        `${nameOf(node)}: background work fails on ${least}${amount(count, 'message', 'messages')}, ` +
        `first on ${id} with ${status?.optional('firstStuckMessageError')}`,
      advice:
        'the broker keeps trying, so nothing is lost yet. Unless the error names a remedy, report ' +
        `the log event message.stuck as a defect. List the messages with: ${command}. ` +
        `To lose the first one permanently: ${command} --giveUp ${shellWord(id)} --yes`,
    }
  })
}
