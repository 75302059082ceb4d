/** The handlers for requests that only administrators and their tools send. */

import type { AnyHandler } from '../../common/context/sliced-requests.ts'
import { ADMIN_ACCOUNTING_HANDLERS } from '../../consuming/admin/admin-accounting.ts'
import { ADMIN_CLIENT_CALL_HANDLERS } from '../../consuming/admin/admin-client-calls.ts'
import { ADMIN_CLIENT_HANDLERS } from '../../consuming/admin/admin-clients.ts'
import { ADMIN_COLD_READ_HANDLERS } from '../../consuming/admin/admin-cold-reads.ts'
import { ADMIN_CONSUME_STATS_HANDLERS } from '../../consuming/admin/admin-consume-stats.ts'
import { ADMIN_CONSUMER_GROUP_HANDLERS } from '../../consuming/admin/admin-consumer-group.ts'
import { ADMIN_OFFSET_HANDLERS } from '../../consuming/admin/admin-offset.ts'
import { DEAD_LETTER_HANDLERS } from '../../consuming/admin/dead-letters.ts'
import { MESSAGE_REMOVAL_HANDLERS } from '../../consuming/admin/message-removal.ts'
import { OFFSET_DELETION_HANDLERS } from '../../consuming/admin/offset-deletion.ts'
import { SUMMARY_HANDLERS } from '../../consuming/admin/summaries.ts'
import { ADMIN_RETENTION_HANDLERS } from '../../storage/retention/admin-retention.ts'
import { ADMIN_CONFIG_HANDLERS } from './admin-config.ts'
import { ADMIN_RUNTIME_HANDLERS } from './admin-runtime-info.ts'
import { ADMIN_STATIC_TOPIC_HANDLERS } from './admin-static-topic.ts'
import { ADMIN_STORE_HANDLERS } from './admin-store.ts'
import { ADMIN_TOPIC_HANDLERS } from './admin-topic.ts'
import { ADMIN_USER_QUOTA_HANDLERS } from './admin-user-quota.ts'

export const ADMIN_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map<number, AnyHandler>([
  ...ADMIN_ACCOUNTING_HANDLERS,
  ...ADMIN_CLIENT_CALL_HANDLERS,
  ...ADMIN_CLIENT_HANDLERS,
  ...ADMIN_COLD_READ_HANDLERS,
  ...ADMIN_CONFIG_HANDLERS,
  ...ADMIN_CONSUME_STATS_HANDLERS,
  ...ADMIN_CONSUMER_GROUP_HANDLERS,
  ...ADMIN_OFFSET_HANDLERS,
  ...ADMIN_RETENTION_HANDLERS,
  ...ADMIN_RUNTIME_HANDLERS,
  ...ADMIN_STATIC_TOPIC_HANDLERS,
  ...ADMIN_STORE_HANDLERS,
  ...ADMIN_TOPIC_HANDLERS,
  ...ADMIN_USER_QUOTA_HANDLERS,
  ...DEAD_LETTER_HANDLERS,
  ...MESSAGE_REMOVAL_HANDLERS,
  ...OFFSET_DELETION_HANDLERS,
  ...SUMMARY_HANDLERS,
])
