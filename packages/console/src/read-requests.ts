/**
 * The requests that the console may send for a GET, which any web page can make a browser issue.
 * Invariant: none of them changes anything on a broker or a name server.
 */
import type { AdminRequest } from '@ringledger/mqadmin'
import { isToolRead, RequestCode } from '@ringledger/protocol'

export const READ_CODES: ReadonlySet<number> = new Set([
  RequestCode.AUTH_LIST_ACL,
  RequestCode.AUTH_LIST_USER,
  RequestCode.GET_ALL_PRODUCER_INFO,
  RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG,
  RequestCode.GET_ALL_TOPIC_CONFIG,
  RequestCode.GET_ALL_TOPIC_LIST_FROM_NAMESERVER,
  RequestCode.GET_BLOCKED_KEYS,
  RequestCode.GET_BROKER_CLUSTER_INFO,
  RequestCode.GET_BROKER_CONFIG,
  RequestCode.GET_BROKER_CONSUME_STATS,
  RequestCode.GET_BROKER_RUNTIME_INFO,
  RequestCode.GET_CONSUMER_CONNECTION_LIST,
  RequestCode.GET_CONSUMER_GROUP_SUMMARIES,
  RequestCode.GET_CONSUMER_RUNNING_INFO,
  RequestCode.GET_CONSUME_STATS,
  RequestCode.GET_DEAD_LETTERS,
  RequestCode.GET_KVLIST_BY_NAMESPACE,
  RequestCode.GET_KV_CONFIG,
  RequestCode.GET_MAX_OFFSET,
  RequestCode.GET_MEMBERS,
  RequestCode.GET_MESSAGE_ACCOUNTING,
  RequestCode.GET_MIN_OFFSET,
  RequestCode.GET_NAMESRV_CONFIG,
  RequestCode.GET_PENDING_MESSAGES,
  RequestCode.GET_QUOTAS,
  RequestCode.GET_RELAY_STATUS,
  RequestCode.GET_ROUTEINFO_BY_TOPIC,
  RequestCode.GET_SUBSCRIPTIONGROUP_CONFIG,
  RequestCode.GET_SYSTEM_TOPIC_LIST_FROM_BROKER,
  RequestCode.GET_THROUGHPUT_HISTORY,
  RequestCode.GET_TOPIC_CONFIG,
  RequestCode.GET_TOPIC_STATS_INFO,
  RequestCode.GET_TOPIC_SUMMARIES,
  RequestCode.PULL_MESSAGE,
  RequestCode.QUERY_HELD_MESSAGES,
  RequestCode.QUERY_MESSAGE,
  RequestCode.QUERY_MESSAGE_TIMELINE,
  RequestCode.QUERY_TOPIC_CONSUME_BY_WHO,
  RequestCode.SEARCH_OFFSET_BY_TIMESTAMP,
  RequestCode.VIEW_MESSAGE_BY_ID,
])

export function isRead({ code, ext }: AdminRequest): boolean {
  if (code !== RequestCode.PULL_MESSAGE) return READ_CODES.has(code)
  return isToolRead(String(ext?.consumerGroup), Number(ext?.sysFlag))
}
