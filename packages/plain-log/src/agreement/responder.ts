/**
 * Answers members at their first start that ask for this node's copy of the old commit log. The
 * code for it is loaded when the first one asks: most groups never need it.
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
