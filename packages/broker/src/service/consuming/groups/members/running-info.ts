/** Asks a consumer for its subscriptions, with GET_CONSUMER_RUNNING_INFO (307). */
import { LedgerError } from '@ringledger/base'
import {
  asJsonObject,
  memberOf,
  objectsMember,
  optionalTextMember,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import { bodyObject, RequestError } from '../../../common/context/request.ts'
import type { ClientCalls, ClientResponse } from '../../../common/port/client-calls.ts'
import type { OnReport, SubscriptionReport } from './consumer-groups.ts'
import { readSubscription } from './heartbeat.ts'

const TIMEOUT_MS = 3_000
const MAX_SUBSCRIPTIONS = 5_000

/** Calls back once. False: nothing was sent. */
export function askForReport(
  calls: Pick<ClientCalls, 'call'>,
  connectionId: number,
  consumerGroup: string,
  onReport: OnReport,
): boolean {
  const ext = { consumerGroup, clientId: '', jstackEnable: 'false' }
  const call = { code: RequestCode.GET_CONSUMER_RUNNING_INFO, ext, timeoutMs: TIMEOUT_MS }
  return calls.call(connectionId, call, (response) => onReport(response && readReport(response)))
}

/** Undefined for a failure or a malformed body. */
function readReport(response: ClientResponse): SubscriptionReport | undefined {
  if (response.code !== ResponseCode.SUCCESS) return undefined
  try {
    const body = bodyObject(response)
    const listed = objectsMember(body, 'subscriptionSet', MAX_SUBSCRIPTIONS).map(readSubscription)
    const properties = asJsonObject(memberOf(body, 'properties') ?? {}, '"properties"')
    return {
      messageModel: optionalTextMember(properties, 'messageModel'),
      subscriptions: new Map(listed.map((one) => [one.topic, one])),
    }
  } catch (error) {
    if (error instanceof LedgerError || error instanceof RequestError) return undefined
    throw error
  }
}
