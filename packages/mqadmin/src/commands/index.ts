/** Every command of mqadmin, in the order of the help text. */

import type { AdminCommand } from '../client/command.ts'
import { migrate } from '../upgrade/migrate-command.ts'
import { copyAcl, createAcl, deleteAcl, getAcl, listAcl, updateAcl } from './access/acl.ts'
import { importAcl } from './access/import-acl.ts'
import { quotaCommands } from './access/quotas.ts'
import { copyUser, createUser, deleteUser, getUser, listUser, updateUser } from './access/users.ts'
import { addBroker, removeBroker } from './cluster/broker-process.ts'
import { brokerStatus, getBrokerConfig, updateBrokerConfig } from './cluster/broker-status.ts'
import { clusterList } from './cluster/cluster-list.ts'
import { doctor } from './cluster/doctor.ts'
import { drain } from './cluster/drain.ts'
import { electMaster } from './cluster/elect-master.ts'
import { exportConfigs, exportMetadata } from './cluster/exports.ts'
import { forgetBroker } from './cluster/forget-broker.ts'
import { updateSubGroupList, updateTopicList } from './cluster/from-file.ts'
import { addMember, removeMember, replaceMember } from './cluster/members.ts'
import { namingMissingBrokerGroups } from './cluster/missing-broker-groups.ts'
import {
  deleteKvConfig,
  getNamesrvConfig,
  updateKvConfig,
  updateNamesrvConfig,
  updateOrderConf,
} from './cluster/name-server-settings.ts'
import { spread } from './cluster/spread.ts'
import { brokerConsumeStats, statsAll } from './cluster/statistics.ts'
import { groupSummary, topicSummary } from './cluster/summary-lists.ts'
import { consumerStatus, producer, producerConnection } from './consumers/clients.ts'
import { coldReadCommands } from './consumers/cold-reads.ts'
import { consumerConnection, consumerProgress } from './consumers/consumer.ts'
import { resetOffsetByTime, updateSubGroup } from './consumers/consumer-group-change.ts'
import { getConsumerConfig, groupList } from './consumers/consumer-group-list.ts'
import { cloneGroupOffset, setConsumeMode } from './consumers/consumer-group-offsets.ts'
import { deleteSubGroup, skipAccumulatedMessage } from './consumers/consumer-group-removal.ts'
import { liteCommands } from './consumers/lite-topics.ts'
import { deleteGroupOffset } from './consumers/offset-deletion.ts'
import { unblockKey } from './consumers/unblock-key.ts'
import { abandonedTransactions } from './messages/abandoned-transactions.ts'
import { resendDeadLetter } from './messages/dead-letters.ts'
import {
  deadLetterList,
  discardDeadLetters,
  resendDeadLetters,
} from './messages/dead-letters-bulk.ts'
import { queryMsgByTime } from './messages/message-list.ts'
import { consumeMessage, sendMessage } from './messages/message-move.ts'
import {
  messageTimeline,
  queryMsgById,
  queryMsgByKey,
  queryMsgByUniqueKey,
} from './messages/message-query.ts'
import { queryMsgTraceById } from './messages/message-trace.ts'
import { printMsg, printMsgByQueue, queryCq, queryMsgByOffset } from './messages/print-messages.ts'
import { checkMsgSendRT, clusterRT, sendMsgStatus } from './messages/send-latency.ts'
import { stuckMessages } from './messages/stuck-messages.ts'
import { cleanExpiredCQ, deleteExpiredCommitLog } from './storage/clean-store.ts'
import { deleteConsumedCommitLog } from './storage/delete-consumed.ts'
import { giveUpEntry } from './storage/give-up-entry.ts'
import { addWritePerm, updateTopicPerm, wipeWritePerm } from './topics/permission.ts'
import { deleteTopic, updateTopic } from './topics/topic-change.ts'
import { topicList, topicRoute, topicStatus } from './topics/topic-list.ts'
import { purgeTopic } from './topics/topic-purge.ts'
import { allocateMQ, cleanUnusedTopic, topicClusterList } from './topics/topic-routes.ts'

/** Each command is called with the options that it declares, already checked by commander. */
export const commands: readonly AdminCommand[] = [
  clusterList,
  doctor,
  statsAll,
  clusterRT,
  brokerStatus,
  brokerConsumeStats,
  getBrokerConfig,
  updateBrokerConfig,
  wipeWritePerm,
  addWritePerm,
  spread,
  drain,
  migrate,
  addBroker,
  removeBroker,
  electMaster,
  addMember,
  removeMember,
  replaceMember,
  forgetBroker,
  giveUpEntry,
  stuckMessages,
  deleteExpiredCommitLog,
  deleteConsumedCommitLog,
  cleanExpiredCQ,
  cleanUnusedTopic,
  getNamesrvConfig,
  updateNamesrvConfig,
  updateKvConfig,
  deleteKvConfig,
  exportMetadata,
  exportConfigs,
  topicList,
  topicSummary,
  topicRoute,
  topicStatus,
  topicClusterList,
  allocateMQ,
  updateTopic,
  updateTopicList,
  updateTopicPerm,
  updateOrderConf,
  purgeTopic,
  deleteTopic,
  groupList,
  groupSummary,
  getConsumerConfig,
  updateSubGroup,
  updateSubGroupList,
  deleteSubGroup,
  consumerProgress,
  consumerConnection,
  consumerStatus,
  producerConnection,
  producer,
  resetOffsetByTime,
  skipAccumulatedMessage,
  unblockKey,
  cloneGroupOffset,
  deleteGroupOffset,
  setConsumeMode,
  ...coldReadCommands,
  ...quotaCommands,
  queryMsgById,
  queryMsgByKey,
  queryMsgByTime,
  queryMsgByOffset,
  queryCq,
  printMsg,
  printMsgByQueue,
  queryMsgByUniqueKey,
  queryMsgTraceById,
  messageTimeline,
  sendMessage,
  sendMsgStatus,
  checkMsgSendRT,
  consumeMessage,
  createUser,
  updateUser,
  deleteUser,
  getUser,
  listUser,
  copyUser,
  createAcl,
  updateAcl,
  deleteAcl,
  getAcl,
  listAcl,
  copyAcl,
  importAcl,
  deadLetterList,
  resendDeadLetters,
  discardDeadLetters,
  resendDeadLetter,
  abandonedTransactions,
  ...liteCommands,
].map(namingMissingBrokerGroups)
