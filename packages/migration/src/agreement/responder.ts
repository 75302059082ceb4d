/**
 * Serves this replica's copy of the old commit log to replicas at their first start. The
 * implementation is loaded on the first request, because most broker groups never need it.
 */
import type { LogPaths } from '@ringledger/plain-log'
import type { LegacyLogExchange, SendCopyMessage } from './exchange.ts'

export type { LegacyLogExchange }

export async function openLegacyLogExchange(
  selfId: string,
  paths: LogPaths,
  send: SendCopyMessage,
): Promise<LegacyLogExchange> {
  const [{ LegacyLogExchange }, { LegacyLogCopy }] = await Promise.all([
    import('./exchange.ts'),
    import('./copy.ts'),
  ])
  return new LegacyLogExchange(selfId, new LegacyLogCopy(paths), send)
}
