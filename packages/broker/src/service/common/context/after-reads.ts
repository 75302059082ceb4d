/**
 * Requests that may have to wait for a read from disk (docs/design/reads.md). Owns the rule that
 * their number is bounded, and that each gets a response whatever its read throws.
 */
import { PULL_CODES, ResponseCode } from '@ringledger/protocol'
import type { BrokerContext, HandlerOf, Needs } from './context.ts'
import { failureResponse } from './failures.ts'
import { RequestError, type Response, type Ticket } from './request.ts'

const MAX_WAITING = 50_000
/** One for each queue of a large consumer. More would take memory and turns from other clients. */
export const MAX_WAITING_PER_CONNECTION = 2_048

/**
 * Runs `read` until all that it needs is in memory, and then `use`. `read` must be safe to abort at
 * any read of the store, and to repeat. Like a handler, it returns the response or undefined.
 */
export function afterReads<T>(
  context: Needs<'respond' | 'guard' | 'store'>,
  ticket: Ticket,
  read: () => T,
  use: (value: T) => Response | undefined,
): Response | undefined {
  const { reads } = context.store
  const { connectionId } = ticket
  const mayWait =
    reads.waitingCount < MAX_WAITING &&
    reads.waitingCountOf(connectionId) < MAX_WAITING_PER_CONNECTION
  let isLate = false
  let response: Response | undefined
  reads.load({
    read,
    use: (value) => {
      response = use(value)
      if (isLate && response !== undefined) context.respond(ticket, response)
    },
    fail: (error) => context.respond(ticket, failureResponse(context, error)),
    rejection: mayWait ? undefined : tooManyWaiting,
    isSelfContained: PULL_CODES.has(ticket.code),
    connectionId,
  })
  isLate = true
  return response
}

/** For a handler that changes nothing and returns its response: it is repeated as a whole. */
export function readOnly<Context extends BrokerContext>(
  handler: HandlerOf<Context>,
): HandlerOf<Context> {
  return (request, context) => {
    const kept = { ...request, body: Buffer.from(request.body) }
    const read = (): Response | undefined => handler(kept, context)
    return afterReads(context, request.ticket, read, (response) => response)
  }
}

function tooManyWaiting(): RequestError {
  const remark =
    'too many requests are waiting for reads: ' +
    `the limit is ${MAX_WAITING_PER_CONNECTION} per connection, and ${MAX_WAITING} in all`
  return new RequestError(ResponseCode.SYSTEM_BUSY, remark)
}
