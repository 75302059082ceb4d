/** Takes pulls with an ordinary JSON header past the general decoder and the router. */
import type { BrokerContext } from '../context/context.ts'
import { failureResponse } from '../context/failures.ts'
import type { Response } from '../context/request.ts'
import { beginPull } from './pull.ts'
import { scanPull } from './pull-header.ts'

/** Only without authentication. False: the frame is for the router. */
export function takePull(
  context: BrokerContext,
  connectionId: number,
  frame: Buffer,
  start: number,
  end: number,
): boolean {
  const scanned = scanPull(frame, start, end)
  if (scanned === undefined) return false
  const { code, opaque, language, pull } = scanned
  const receivedMs = context.clock.monotonicMs()
  const ticket = { connectionId, opaque, oneWay: false, code, ignoresFailure: false, receivedMs }
  context.requestTimes.handling(ticket)
  let response: Response | undefined
  try {
    response = beginPull({ ticket, language, pull }, context, true)
  } catch (error) {
    response = failureResponse(context, error)
  }
  if (response !== undefined) context.respond(ticket, response)
  context.requestTimes.handled()
  return true
}
