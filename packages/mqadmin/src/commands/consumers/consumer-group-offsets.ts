/**
 * cloneGroupOffset and setConsumeMode: copy a consumer group's offsets, and switch it between pull
 * mode and POP mode.
 */
import { jsonBody, type RemotingCommand, RequestCode } from '@ringledger/protocol'
import { changeBrokers } from '../../client/change.ts'
import {
  type AdminCommand,
  count,
  ON_BROKERS,
  OPTION,
  oneOf,
  trueOrFalse,
} from '../../client/command.ts'
import { messagesText, skippedIn, skippedView, totalIn } from '../../queries/accounting.ts'
import { leaderOf, leadersOf, routeOf } from '../../queries/queries.ts'

interface CloneOptions {
  readonly srcGroup: string
  readonly destGroup: string
  readonly topic: string
  readonly offline?: boolean
}

export const cloneGroupOffset: AdminCommand<CloneOptions> = {
  name: 'cloneGroupOffset',
  summary: "Copy the offsets of one consumer group to another. Stop the target's consumers first.",
  options: [
    { flags: '-s, --srcGroup <group>', description: 'source consumer group', required: true },
    { flags: '-d, --destGroup <group>', description: 'target consumer group', required: true },
    OPTION.topic,
    { flags: '-o, --offline <flag>', description: 'has no effect', parse: trueOrFalse },
  ],
  example: 'cloneGroupOffset -s old_group -d new_group -t TopicTest',
  async run(admin, { srcGroup, destGroup, topic, offline }) {
    const brokers = (await routeOf(admin, topic)).brokers.map(leaderOf)
    const ext = { srcGroup, destGroup, topic, offline: offline ?? false }
    const request = { code: RequestCode.CLONE_GROUP_OFFSET, ext }
    const responses = await changeBrokers(admin, brokers, request)
    const { leftBehind, warnings } = leftBehindIn(responses, ext)
    const skipped = skippedView([skippedIn(destGroup, responses)], topic, warnings)
    const outcome = responses.every((response) => response.ext.copied === '0')
      ? `copied nothing: ${srcGroup} has no offsets in ${topic}`
      : `copied the offsets in ${topic} from ${srcGroup} to ${destGroup}`
    const text = `${outcome} (${brokers.join(', ')})`
    return {
      json: { ...ext, brokers, ...(leftBehind > 0 && { leftBehind }), ...skipped.json },
      sections: [{ kind: 'text', text }, ...skipped.sections],
    }
  },
}

/** Offsets pass a message when it is popped or sent back, so the target never gets it. */
function leftBehindIn(
  responses: readonly RemotingCommand[],
  { srcGroup, destGroup }: CloneOptions,
): { leftBehind: number; warnings: string[] } {
  // One retry topic has the pull retries of all topics.
  const pullRetries = totalIn(responses, 'pullRetries')
  const leftBehind = totalIn(responses, 'popRetries') + pullRetries
  const warnings: string[] = []
  if (leftBehind > 0) {
    warnings.push(
      `${destGroup} does not get ${messagesText(leftBehind, pullRetries > 0)} that ${srcGroup} has in flight or in retry. ` +
        `Let ${srcGroup} finish and clone again, or move ${destGroup} back with resetOffsetByTime`,
    )
  }
  if (responses.some(({ ext }) => ext.isCounted === 'false')) {
    warnings.push(
      `a broker is still counting the retries of ${srcGroup}, which are not copied: run this command again`,
    )
  }
  return { leftBehind, warnings }
}

interface ModeOptions {
  readonly topicName: string
  readonly groupName: string
  readonly mode: string
  readonly popShareQueueNum?: number
  readonly brokerAddr?: string
  readonly clusterName?: string
}

export const setConsumeMode: AdminCommand<ModeOptions> = {
  name: 'setConsumeMode',
  summary: 'Switch the push consumers of a consumer group between pull mode and POP mode.',
  options: [
    { flags: '-t, --topicName <topic>', description: 'topic name', required: true },
    OPTION.group,
    {
      flags: '-m, --mode <mode>',
      description: 'PULL or POP',
      required: true,
      parse: (text) => oneOf('PULL', 'POP')(text.toUpperCase()),
    },
    {
      flags: '-q, --popShareQueueNum <count>',
      description: 'for POP: consumers that share a queue; 0: all share all queues (default: 0)',
      parse: count(0),
    },
    ...ON_BROKERS,
  ],
  example: 'setConsumeMode -c RaftCluster -t TopicTest -g my_group -m POP',
  async run(admin, options) {
    const { topicName: topic, groupName: consumerGroup, mode, popShareQueueNum = 0 } = options
    const brokers = await leadersOf(admin, options)
    const change = { topic, consumerGroup, mode, popShareQueueNum }
    const question = { code: RequestCode.SET_MESSAGE_REQUEST_MODE, body: jsonBody(change) }
    await changeBrokers(admin, brokers, question)
    const text = `${consumerGroup} consumes ${topic} in ${mode} mode after the next rebalance (${brokers.join(', ')})`
    return { json: { ...change, brokers }, sections: [{ kind: 'text', text }] }
  },
}
