/** What a reset says about the open pops and retries, which offsets do not govern. */
import { shellWord } from '@ringledger/base'
import { type RemotingCommand, retryTopicOf } from '@ringledger/protocol'
import { ExitCode } from '../../client/errors.ts'
import { amount } from '../../client/text.ts'
import { messagesText, totalIn } from '../../queries/accounting.ts'

export const DROP_RETRIES = {
  flags: '--dropRetries',
  description: 'also drop the retries and unacknowledged pops of the topic',
} as const

interface Reset {
  readonly group: string
  readonly topic: string
  readonly dropRetries: boolean
}

interface RetriesView {
  readonly json: { readonly dropped?: number; readonly leftBehind?: number }
  readonly warnings: string[]
  readonly exitCode: number
}

/** `responses` are those of `targets`, in their order. */
export function retriesAfterReset(
  { group, topic, dropRetries }: Reset,
  targets: readonly string[],
  responses: readonly RemotingCommand[],
): RetriesView {
  const dropped = totalIn(responses, 'dropped')
  const [popped, pulled] = [totalIn(responses, 'popRetries'), totalIn(responses, 'pullRetries')]
  const unable = targets.filter((_, at) => dropRetries && responses[at]?.ext.dropped === undefined)
  const retryTopic = retryTopicOf(group)
  const again = `run this command ${dropRetries ? 'again' : 'with --dropRetries'}`
  const warnings: string[] = []
  if (dropRetries && unable.length < targets.length) {
    warnings.push(`dropped ${messagesText(dropped, false)} in flight or in retry`)
  }
  if (popped > 0) {
    const count = messagesText(popped, false)
    warnings.push(
      `${group} keeps ${count} of ${topic} in flight or in retry. To drop them, ${again}`,
    )
  }
  if (pulled > 0) {
    const kept = `${retryTopic} keeps ${amount(pulled, 'retry', 'retries')}, of any topic of ${group}`
    const skip = `mqadmin skipAccumulatedMessage -g ${shellWord(group)} -t ${shellWord(retryTopic)}`
    warnings.push(`${kept}. To drop all of them, run ${skip} --dropRetries`)
  }
  if (responses.some(({ ext }) => ext.isCounted === 'false')) {
    warnings.push(`a broker is still counting the retries of ${group}, so more may stay`)
  }
  if (unable.length > 0) {
    warnings.push(
      `${unable.join(', ')} reset the offsets, but dropped no retries: that needs RingLedger's brokers`,
    )
  }
  const leftBehind = popped + pulled
  return {
    json: { ...(dropRetries && { dropped }), ...(leftBehind > 0 && { leftBehind }) },
    warnings,
    exitCode: unable.length > 0 ? ExitCode.FAILURE : ExitCode.OK,
  }
}
