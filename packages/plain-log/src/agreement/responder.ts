/**
 * Serves this replica's copy of the old commit log to replicas at their first start. The
 * implementation is loaded on the first request, because most broker groups never need it.
 */
import type { LogPaths } from '../settings.ts'
import type { OldLogExchange, SendCopyMessage } from './exchange.ts'

export async function openOldLogExchange(
  selfId: string,
  paths: LogPaths,
  send: SendCopyMessage,
): Promise<OldLogExchange> {
  const [{ OldLogExchange }, { OldLogCopy }] = await Promise.all([
    import('./exchange.ts'),
    import('./copy.ts'),
  ])
  return new OldLogExchange(selfId, new OldLogCopy(paths), send)
}
