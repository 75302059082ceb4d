/**
 * Cancels a scheduled message by its id. Invariant: every broker group of the topic is asked,
 * because the queue of an id changes with their number, and a send can choose its own.
 */
import { type Cancellation, RequestCode, ResponseCode } from '@ringledger/protocol'
import { type CancelOutcome, MessagingError } from './api.ts'
import { asError, unsupported } from './errors.ts'
import { checkId } from './message.ts'
import type { Route } from './route.ts'

const OUTCOMES: readonly unknown[] = ['cancelled', 'delivered', 'not-found']

export async function cancel(route: Route, id: string): Promise<CancelOutcome> {
  checkId(id)
  // With this handle, a broker without the extension rejects the request, and does not fail on it.
  const ext = { topic: route.topic, uniqKey: id, recallHandle: '-' }
  const responses = await route
    .callEach({ code: RequestCode.RECALL_MESSAGE, ext })
    .catch((error) => Promise.reject(explained(asError(error))))
  const found = [...responses.values()].map(({ ext: { outcome, outcomeMs } }) => {
    if (OUTCOMES.includes(outcome)) return { outcome, outcomeMs: Number(outcomeMs) } as Cancellation
    throw new MessagingError('CORRUPT', `a cancellation has the outcome ${outcome}`)
  })
  return found.reduce((last, one) => (one.outcomeMs > last.outcomeMs ? one : last)).outcome
}

function explained(error: MessagingError): MessagingError {
  const { message, responseCode } = error
  const isUnsupported =
    responseCode === ResponseCode.REQUEST_CODE_NOT_SUPPORTED ||
    /recall handle|operation is forbidden/.test(message)
  return isUnsupported ? unsupported('cancel', message, ' and recallMessageEnable=true') : error
}
