/** The handlers for administrators' requests about consumers. */

import { RequestCode } from '@ringledger/protocol'
import type { AnyHandler } from '../context.ts'
import { ADMIN_ACCOUNTING_HANDLERS } from './admin-accounting.ts'
import { ADMIN_CLIENT_CALL_HANDLERS } from './admin-client-calls.ts'
import { ADMIN_CLIENT_HANDLERS } from './admin-clients.ts'
import { ADMIN_COLD_READ_HANDLERS } from './admin-cold-reads.ts'
import { ADMIN_CONSUME_STATS_HANDLERS } from './admin-consume-stats.ts'
import { ADMIN_CONSUMER_GROUP_HANDLERS } from './admin-consumer-group.ts'
import { ADMIN_OFFSET_HANDLERS } from './admin-offset.ts'
import { DEAD_LETTER_HANDLERS } from './dead-letters.ts'
import { MESSAGE_REMOVAL_HANDLERS } from './message-removal.ts'
import { OFFSET_DELETION_HANDLERS } from './offset-deletion.ts'
import { handleQueryConsumeQueue } from './queue-units.ts'
import { SUMMARY_HANDLERS } from './summaries.ts'
import { handleDeleteTopic, handleDeleteTopicList } from './topic-deletion.ts'

export const CONSUMER_ADMIN_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map([
  ...ADMIN_ACCOUNTING_HANDLERS,
  ...ADMIN_CLIENT_CALL_HANDLERS,
  ...ADMIN_CLIENT_HANDLERS,
  ...ADMIN_COLD_READ_HANDLERS,
  ...ADMIN_CONSUME_STATS_HANDLERS,
  ...ADMIN_CONSUMER_GROUP_HANDLERS,
  ...ADMIN_OFFSET_HANDLERS,
  ...DEAD_LETTER_HANDLERS,
  ...MESSAGE_REMOVAL_HANDLERS,
  ...OFFSET_DELETION_HANDLERS,
  ...SUMMARY_HANDLERS,
  [RequestCode.DELETE_TOPIC_IN_BROKER, handleDeleteTopic],
  [RequestCode.DELETE_TOPIC_IN_BROKER_LIST, handleDeleteTopicList],
  [RequestCode.QUERY_CONSUME_QUEUE, handleQueryConsumeQueue],
])
