/**
 * The VIP channel port, `listenPort` - 2. Java clients up to 4.4.0 send messages and commit offsets
 * there by default (`vipChannelEnabled`). RocketMQ serves all requests but pulls on it; here it
 * equals the main port. Invariant: a broker starts even if this port is unavailable.
 */
import { type LogSink, logEvent } from '@ringledger/base'

const DISTANCE = 2

/** 0: the broker has none. */
export function vipPortOf({ listenPort }: { listenPort: number }): number {
  return Math.max(0, listenPort - DISTANCE)
}

export async function openVipPort(
  listener: { listenAlso(port: number): Promise<void> },
  port: number,
  log: LogSink,
): Promise<void> {
  if (port === 0) return
  try {
    await listener.listenAlso(port)
  } catch (error) {
    logVipPortFailure(log, port, error)
  }
}

export function logVipPortFailure(log: LogSink, port: number, error: unknown): void {
  const reason = error instanceof Error ? error.message : String(error)
  const line = `cannot listen on the VIP channel port ${port}: ${reason}; Java clients up to 4.4.0 must set vipChannelEnabled=false`
  logEvent(log, line, 'network.listen_failed', { port })
}
