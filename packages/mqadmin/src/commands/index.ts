/**
 * Every command of mqadmin, in the order of the help text. A command's file is loaded on demand.
 * Invariant: that file exports the command under the command's name.
 */
import { assert } from '@ringledger/base'
import type { AdminCommand } from '../client/command.ts'
import { namingMissingBrokerGroups } from './cluster/missing-broker-groups.ts'

type CommandFile<Name extends string> = () => Promise<Record<Name, AdminCommand>>

const FILES = byName({
  clusterList: () => import('./cluster/cluster-list.ts'),
  doctor: () => import('./cluster/doctor.ts'),
  statsAll: () => import('./cluster/statistics.ts'),
  clusterRT: () => import('./messages/send-latency.ts'),
  brokerStatus: () => import('./cluster/broker-status.ts'),
  brokerConsumeStats: () => import('./cluster/statistics.ts'),
  getBrokerConfig: () => import('./cluster/broker-status.ts'),
  updateBrokerConfig: () => import('./cluster/broker-status.ts'),
  wipeWritePerm: () => import('./topics/permission.ts'),
  addWritePerm: () => import('./topics/permission.ts'),
  spread: () => import('./cluster/spread.ts'),
  drain: () => import('./cluster/drain.ts'),
  migrate: () => import('../upgrade/migrate-command.ts'),
  addBroker: () => import('./cluster/broker-process.ts'),
  removeBroker: () => import('./cluster/broker-process.ts'),
  electMaster: () => import('./cluster/elect-master.ts'),
  addMember: () => import('./cluster/members.ts'),
  removeMember: () => import('./cluster/members.ts'),
  replaceMember: () => import('./cluster/members.ts'),
  forgetBroker: () => import('./cluster/forget-broker.ts'),
  giveUpEntry: () => import('./storage/give-up-entry.ts'),
  stuckMessages: () => import('./messages/stuck-messages.ts'),
  deleteExpiredCommitLog: () => import('./storage/clean-store.ts'),
  deleteConsumedCommitLog: () => import('./storage/delete-consumed.ts'),
  cleanExpiredCQ: () => import('./storage/clean-store.ts'),
  cleanUnusedTopic: () => import('./topics/topic-routes.ts'),
  getNamesrvConfig: () => import('./cluster/name-server-settings.ts'),
  updateNamesrvConfig: () => import('./cluster/name-server-settings.ts'),
  updateKvConfig: () => import('./cluster/name-server-settings.ts'),
  deleteKvConfig: () => import('./cluster/name-server-settings.ts'),
  exportMetadata: () => import('./cluster/exports.ts'),
  exportConfigs: () => import('./cluster/exports.ts'),
  topicList: () => import('./topics/topic-list.ts'),
  topicSummary: () => import('./cluster/summary-lists.ts'),
  topicRoute: () => import('./topics/topic-list.ts'),
  topicStatus: () => import('./topics/topic-list.ts'),
  topicClusterList: () => import('./topics/topic-routes.ts'),
  allocateMQ: () => import('./topics/topic-routes.ts'),
  updateTopic: () => import('./topics/topic-change.ts'),
  updateTopicList: () => import('./cluster/from-file.ts'),
  updateTopicPerm: () => import('./topics/permission.ts'),
  updateOrderConf: () => import('./cluster/name-server-settings.ts'),
  purgeTopic: () => import('./topics/topic-purge.ts'),
  deleteTopic: () => import('./topics/topic-change.ts'),
  groupList: () => import('./consumers/consumer-group-list.ts'),
  groupSummary: () => import('./cluster/summary-lists.ts'),
  getConsumerConfig: () => import('./consumers/consumer-group-list.ts'),
  updateSubGroup: () => import('./consumers/consumer-group-change.ts'),
  updateSubGroupList: () => import('./cluster/from-file.ts'),
  deleteSubGroup: () => import('./consumers/consumer-group-removal.ts'),
  consumerProgress: () => import('./consumers/consumer.ts'),
  consumerConnection: () => import('./consumers/consumer.ts'),
  consumerStatus: () => import('./consumers/clients.ts'),
  producerConnection: () => import('./consumers/clients.ts'),
  producer: () => import('./consumers/clients.ts'),
  resetOffsetByTime: () => import('./consumers/consumer-group-change.ts'),
  skipAccumulatedMessage: () => import('./consumers/consumer-group-removal.ts'),
  unblockKey: () => import('./consumers/unblock-key.ts'),
  cloneGroupOffset: () => import('./consumers/consumer-group-offsets.ts'),
  deleteGroupOffset: () => import('./consumers/offset-deletion.ts'),
  setConsumeMode: () => import('./consumers/consumer-group-offsets.ts'),
  getColdDataFlowCtrInfo: () => import('./consumers/cold-reads.ts'),
  updateColdDataFlowCtrGroupConfig: () => import('./consumers/cold-reads.ts'),
  removeColdDataFlowCtrGroupConfig: () => import('./consumers/cold-reads.ts'),
  quotas: () => import('./access/quotas.ts'),
  updateQuota: () => import('./access/quotas.ts'),
  throughputHistory: () => import('./access/quotas.ts'),
  queryMsgById: () => import('./messages/message-query.ts'),
  queryMsgByKey: () => import('./messages/message-query.ts'),
  queryMsgByTime: () => import('./messages/message-list.ts'),
  queryMsgByOffset: () => import('./messages/print-messages.ts'),
  queryCq: () => import('./messages/print-messages.ts'),
  printMsg: () => import('./messages/print-messages.ts'),
  printMsgByQueue: () => import('./messages/print-messages.ts'),
  queryMsgByUniqueKey: () => import('./messages/message-query.ts'),
  queryMsgTraceById: () => import('./messages/message-trace.ts'),
  messageTimeline: () => import('./messages/message-query.ts'),
  sendMessage: () => import('./messages/message-move.ts'),
  sendMsgStatus: () => import('./messages/send-latency.ts'),
  checkMsgSendRT: () => import('./messages/send-latency.ts'),
  consumeMessage: () => import('./messages/message-move.ts'),
  createUser: () => import('./access/users.ts'),
  updateUser: () => import('./access/users.ts'),
  deleteUser: () => import('./access/users.ts'),
  getUser: () => import('./access/users.ts'),
  listUser: () => import('./access/users.ts'),
  copyUser: () => import('./access/users.ts'),
  createAcl: () => import('./access/acl.ts'),
  updateAcl: () => import('./access/acl.ts'),
  deleteAcl: () => import('./access/acl.ts'),
  getAcl: () => import('./access/acl.ts'),
  listAcl: () => import('./access/acl.ts'),
  copyAcl: () => import('./access/acl.ts'),
  importAcl: () => import('./access/import-acl.ts'),
  deadLetterList: () => import('./messages/dead-letters-bulk.ts'),
  resendDeadLetters: () => import('./messages/dead-letters-bulk.ts'),
  discardDeadLetters: () => import('./messages/dead-letters-bulk.ts'),
  resendDeadLetter: () => import('./messages/dead-letters.ts'),
  abandonedTransactions: () => import('./messages/abandoned-transactions.ts'),
  getBrokerLiteInfo: () => import('./consumers/lite-topics.ts'),
  getParentTopicInfo: () => import('./consumers/lite-topics.ts'),
  getLiteTopicInfo: () => import('./consumers/lite-topics.ts'),
  getLiteClientInfo: () => import('./consumers/lite-topics.ts'),
  getLiteGroupInfo: () => import('./consumers/lite-topics.ts'),
  triggerLiteDispatch: () => import('./consumers/lite-topics.ts'),
})

export const COMMAND_NAMES: readonly string[] = [...FILES.keys()]

/** The command is called with the options that it declares, already checked by commander. */
export async function loadCommand(name: string): Promise<AdminCommand> {
  const command = (await FILES.get(name)?.())?.[name]
  assert(command?.name === name, `no file exports the command ${name}`)
  return namingMissingBrokerGroups(command)
}

/** The compiler rejects a file that lacks its command. */
function byName<Names extends string>(
  files: { [Name in Names]: CommandFile<NoInfer<Name>> },
): ReadonlyMap<string, CommandFile<string>> {
  return new Map(Object.entries(files))
}
