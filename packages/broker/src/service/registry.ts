/**
 * Maps request codes to handlers, with one list per subject. Invariant: each code has one handler.
 */

import { assert } from '@ringledger/base'
import { codesWhere } from '@ringledger/protocol'
import { ACCESS_HANDLERS } from './access/handlers.ts'
import { BROKER_ADMIN_HANDLERS } from './admin/requests/handlers.ts'
import type { BrokerServices } from './broker-services.ts'
import { readOnly } from './common/context/after-reads.ts'
import type { HandlerOf } from './common/context/context.ts'
import type { AnyHandlerOf } from './common/context/sliced-requests.ts'
import { CONSUMER_ADMIN_HANDLERS } from './consuming/admin/handlers.ts'
import { CONSUMER_GROUP_HANDLERS } from './consuming/groups/handlers.ts'
import { PULL_HANDLERS } from './consuming/pull/handlers.ts'
import type { WholeContext } from './create-context.ts'
import { SEND_HANDLERS } from './producing/send/handlers.ts'
import { RECALL_HANDLERS } from './producing/timers/recall.ts'
import { ADMIN_RETENTION_HANDLERS } from './storage/retention/admin-retention.ts'
import { HISTORY_HANDLERS } from './storage/tier/history-requests.ts'
import { VERIFY_HANDLERS } from './storage/tier/verify-requests.ts'

export type Handler = HandlerOf<WholeContext>
type AnyHandler = AnyHandlerOf<WholeContext>

const READ_ONLY = codesWhere(({ reads }) => reads === 'attempt' || reads === 'gate+attempt')
const BLOCKING = codesWhere(({ reads }) => reads === 'blocking')

/** Requests that only administrators and their tools send. */
export const ADMIN_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map<number, AnyHandler>([
  ...BROKER_ADMIN_HANDLERS,
  ...CONSUMER_ADMIN_HANDLERS,
  ...ADMIN_RETENTION_HANDLERS,
])

export function requestHandlers(services: BrokerServices): ReadonlyMap<number, Handler> {
  const subjects: ReadonlyMap<number, AnyHandler>[] = [
    ...services.all.flatMap(({ handlers }) => handlers ?? []),
    SEND_HANDLERS,
    PULL_HANDLERS,
    CONSUMER_GROUP_HANDLERS,
    RECALL_HANDLERS,
    HISTORY_HANDLERS,
    VERIFY_HANDLERS,
    ACCESS_HANDLERS,
    ADMIN_HANDLERS,
  ]
  const listed = subjects.flatMap((handlers) => [...handlers])
  const all = new Map(listed.map(([code, handler]) => [code, services.sliced.adapt(handler)]))
  const codes = subjects.reduce((sum, { size }) => sum + size, 0)
  assert(all.size === codes, 'one handler answers each request code')
  for (const code of READ_ONLY) all.set(code, readOnly(all.get(code) as Handler))
  for (const code of BLOCKING) {
    const handler = all.get(code) as Handler
    all.set(code, (request, context) =>
      context.store.reads.blocking('administration', () => handler(request, context)),
    )
  }
  return all
}
