/** The leader's side of the credit that a forwarded receive carries (`receive-credits.ts`). */
import type { Credit } from '../../shared/response-frames.ts'
import type { GrpcCall } from './grpc-call.ts'

const NO_BODY = Buffer.alloc(0)

/** A receive that is repeated with another credit waits only for the rest of its time. */
export function remainingWaitMs({ request }: GrpcCall, wantedMs: number): number {
  const leftMs = Number(request.ext.waitMs)
  return leftMs >= 0 ? Math.min(leftMs, wantedMs) : wantedMs
}

/** Undefined if the client is connected to this replica. */
export function creditOf(call: GrpcCall, waitMs: number): Credit | undefined {
  const { ext, isForwarded } = call.request
  const sizeBytes = isForwarded === true ? Number(ext.creditBytes) : Number.NaN
  if (!(sizeBytes >= 0)) return undefined
  const { clock } = call.context
  const deadlineMs = clock.monotonicMs() + waitMs
  const ask = (neededBytes: number): void => {
    const leftMs = Math.max(0, Math.floor(deadlineMs - clock.monotonicMs()))
    call.respond(NO_BODY, { neededBytes: String(neededBytes), waitMs: String(leftMs) })
  }
  return { sizeBytes, isReserved: ext.isReserved === 'true', deadlineMs, ask }
}
