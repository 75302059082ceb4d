/** The requests for which no response is better than an error. */
import { RequestCode } from './codes.ts'
import type { RemotingCommand } from './command-types.ts'

/** rocketmq-client-go 2.1.2 ignores the response code of these. */
const IGNORED_BY_GO: ReadonlySet<number> = new Set<number>([
  // Its message would be neither retried nor kept.
  RequestCode.CONSUMER_SEND_MSG_BACK,
  // It would give up all of its queues.
  RequestCode.GET_CONSUMER_LIST_BY_GROUP,
  RequestCode.UPDATE_AND_CREATE_TOPIC,
  RequestCode.DELETE_TOPIC_IN_BROKER,
])

export function takesFailureForSuccess({
  code,
  language,
}: Pick<RemotingCommand, 'code' | 'language'>): boolean {
  return language === 'GO' && IGNORED_BY_GO.has(code)
}
