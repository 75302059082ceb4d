/**
 * deleteGroupOffset: deletes what a consumer group has left in a topic that it has dropped.
 * Invariant: no broker group changes anything before all have accepted the request.
 */
import { shellWord } from '@ringledger/base'
import { type RemotingCommand, RequestCode, retryTopicOf } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { changeBrokers, changeInSteps } from '../../client/change.ts'
import { type AdminCommand, OPTION } from '../../client/command.ts'
import { AdminError, ExitCode, isUnsupported } from '../../client/errors.ts'
import { amount } from '../../client/text.ts'
import { skippedIn, skippedView, totalIn } from '../../queries/accounting.ts'
import { leaderOf, routeOf } from '../../queries/queries.ts'

interface Options {
  readonly group: string
  readonly topic: string
  readonly yes?: boolean
}

const code = RequestCode.DELETE_CONSUMER_OFFSETS

export const deleteGroupOffset: AdminCommand<Options> = {
  name: 'deleteGroupOffset',
  summary: "Delete a consumer group's offsets, unacknowledged pops and POP retries of one topic.",
  options: [
    { flags: '-g, --group <group>', description: 'consumer group name', required: true },
    OPTION.topic,
    { flags: '-y, --yes', description: 'confirm; without it, the messages are only counted' },
  ],
  example: 'deleteGroupOffset -g my_group -t TopicTest --yes',
  async run(admin, { group, topic, yes = false }) {
    const brokers = (await routeOf(admin, topic)).brokers.map(leaderOf)
    const ext = { group, topic }
    let responses: RemotingCommand[] = []
    for (const address of brokers) responses.push(await dryRun(admin, address, ext))
    if (yes) {
      const undo = `set the offsets with mqadmin resetOffsetByTime -g ${shellWord(group)} -t ${shellWord(topic)} -s <time>`
      const change = (): Promise<RemotingCommand[]> => changeBrokers(admin, brokers, { code, ext })
      responses = await changeInSteps(change, () => ({ undo }))
    }
    const hadOffsets = responses.some((response) => response.ext.hadOffsets === 'true')
    const subject = `the offsets of ${group} in ${topic} (${brokers.join(', ')})`
    const outcome = yes ? `deleted ${subject}` : `${subject} would be deleted; confirm with --yes`
    const text = hadOffsets
      ? outcome
      : `${group} has no offsets in ${topic} (${brokers.join(', ')})`
    const retries = totalIn(responses, 'pullRetries')
    const kept = `${retryTopicOf(group)} keeps its ${amount(retries, 'retry', 'retries')}, including any of ${topic}`
    const verb = yes ? 'skipped' : 'this would skip'
    const skipped = skippedView(
      [skippedIn(group, responses)],
      topic,
      retries > 0 ? [kept] : [],
      verb,
    )
    return {
      json: { ...ext, brokers, changed: yes && hadOffsets, ...skipped.json },
      sections: [{ kind: 'text', text }, ...skipped.sections],
      exitCode: yes || !hadOffsets ? ExitCode.OK : ExitCode.FAILURE,
    }
  },
}

/** @throws AdminError */
async function dryRun(admin: Admin, address: string, ext: Options): Promise<RemotingCommand> {
  try {
    return await admin.invokeBroker(address, { code, ext: { ...ext, dryRun: true } })
  } catch (error) {
    if (!isUnsupported(error)) throw error
    throw new AdminError(`${address} does not run RingLedger, so nothing was deleted`)
  }
}
