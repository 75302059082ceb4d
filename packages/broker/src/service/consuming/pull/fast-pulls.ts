/** Takes pulls with an ordinary JSON header past the general decoder and the router. */
import type { ScannedPull } from '../../../shared/pull-header.ts'
import { failureResponse } from '../../common/context/failures.ts'
import type { Caller, Response } from '../../common/context/request.ts'
import type { ConsumingContext } from '../context.ts'
import { beginPull } from './pull.ts'

/** With authentication, a grant has admitted the pull of `caller`. */
export function takePull(
  context: ConsumingContext,
  connectionId: number,
  { code, opaque, language, pull }: ScannedPull,
  caller?: Caller,
): void {
  const receivedMs = context.clock.monotonicMs()
  const ticket = {
    connectionId,
    opaque,
    oneWay: false,
    code,
    ignoresFailure: false,
    receivedMs,
    topic: pull.topic,
    group: pull.group,
  }
  context.requestTimes.handling(ticket)
  let response: Response | undefined
  try {
    response = beginPull({ ticket, language, pull, caller }, context, true)
  } catch (error) {
    response = failureResponse(context, error)
  }
  if (response !== undefined) context.respond(ticket, response)
  context.requestTimes.handled()
}
