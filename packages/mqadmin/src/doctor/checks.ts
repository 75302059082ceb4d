/** The checks of `doctor`, in the order in which it prints their findings. */

import {
  findExpiredMessages,
  findExpiringMessages,
  findStrandedMessages,
} from './applications/accounting-findings.ts'
import { findInvalidDenials } from './applications/acl-remedies.ts'
import {
  findConsumerLimits,
  findDeadLetters,
  findIdleConsumerGroups,
  findIdleConsumers,
  findLaggingConsumerGroups,
  findMixedSubscriptions,
  findPopLimits,
  findSameClientIds,
} from './applications/consumer-findings.ts'
import { findDifferences } from './applications/difference-findings.ts'
import { findNearLimits } from './applications/limit-findings.ts'
import { findBlockedKeys, findBlockedReaders, findHotKeys } from './applications/order-findings.ts'
import { findRejectedSends } from './applications/quota-findings.ts'
import { findRejectedClients } from './applications/rejected-clients.ts'
import { findSlowClients } from './applications/slow-client-findings.ts'
import { findStuckMessages } from './applications/stuck-findings.ts'
import {
  findAbandonedTransactions,
  findTransactionsWithoutProducer,
} from './applications/transaction-findings.ts'
import type { Check } from './facts/facts.ts'
import { findFailedChecks } from './facts/unchecked.ts'
import { findBackupProblems } from './servers/backup-findings.ts'
import {
  findClocksApart,
  findDifferentAclFiles,
  findDifferentSettings,
  findJoiningReplicas,
  findLaggingReplicas,
  findOutdatedPeers,
} from './servers/broker-group-findings.ts'
import { findExpiringCertificates } from './servers/certificate-findings.ts'
import { findCorruption } from './servers/damage-findings.ts'
import {
  findDeadBrokerGroups,
  findMissingLeaders,
  findMissingReplicas,
  findNoBroker,
} from './servers/down-findings.ts'
import { findRepeatedElections } from './servers/election-findings.ts'
import { findDeadGroupAddresses } from './servers/group-addresses.ts'
import { findHistoryProblems } from './servers/history-findings.ts'
import {
  findOldAddresses,
  findSilentNameServers,
  findUnregisteredBrokers,
  findUnroutedLeaders,
} from './servers/name-server-findings.ts'
import { findOldKeys } from './servers/name-server-keys.ts'
import { findPausedReplicas } from './servers/pause-findings.ts'
import { findRelayGaps } from './servers/relays.ts'
import {
  findDegradedReplicas,
  findReservesInUse,
  findStalledReplication,
  findUnreachableReplicas,
} from './servers/replica-findings.ts'
import { findKeptLogs } from './servers/retention-findings.ts'
import { findSecretMismatches } from './servers/secret-findings.ts'
import {
  findDeadStandbyAddresses,
  findLostPrimarySites,
  findMissingStandbys,
  findSilentPrimaryNameServers,
  findStandbyProblems,
} from './servers/standby-findings.ts'
import { findFillingDisks } from './servers/store-findings.ts'
import {
  findFencedReplicas,
  findMissingSuccessors,
  findSplitBrains,
} from './servers/succession-findings.ts'
import { findSupersededReplicas } from './servers/superseded-findings.ts'
import { findWitnessProblems } from './servers/witness-findings.ts'

const AVAILABILITY_CHECKS: readonly Check[] = [
  findSplitBrains,
  findNoBroker,
  findMissingSuccessors,
  findLostPrimarySites,
  findDeadBrokerGroups,
  findMissingLeaders,
  findSupersededReplicas,
  findUnroutedLeaders,
  findDeadGroupAddresses,
  findMissingReplicas,
  findSecretMismatches,
  findDegradedReplicas,
]

/** The most urgent first. */
export const CHECKS: readonly Check[] = [
  ...AVAILABILITY_CHECKS,
  findPausedReplicas,
  findReservesInUse,
  findStalledReplication,
  findUnreachableReplicas,
  findRelayGaps,
  findRepeatedElections,
  findWitnessProblems,
  findFillingDisks,
  findKeptLogs,
  findCorruption,
  findStuckMessages,
  findHistoryProblems,
  findBackupProblems,
  findLaggingReplicas,
  findJoiningReplicas,
  findStandbyProblems,
  findMissingStandbys,
  findDeadStandbyAddresses,
  findFencedReplicas,
  findOldKeys,
  findExpiringCertificates,
  findSilentNameServers,
  findUnregisteredBrokers,
  findOldAddresses,
  findClocksApart,
  findOutdatedPeers,
  findDifferentSettings,
  findDifferentAclFiles,
  findExpiredMessages,
  findExpiringMessages,
  findStrandedMessages,
  findInvalidDenials,
  findDifferences,
  findRejectedClients,
  findMixedSubscriptions,
  findSlowClients,
  findNearLimits,
  findRejectedSends,
  findPopLimits,
  findSameClientIds,
  findConsumerLimits,
  findBlockedReaders,
  findHotKeys,
  findBlockedKeys,
  findIdleConsumerGroups,
  findIdleConsumers,
  findLaggingConsumerGroups,
  findAbandonedTransactions,
  findTransactionsWithoutProducer,
  findDeadLetters,
  findFailedChecks,
]

/**
 * The checks that must pass before a rolling restart continues. Differing settings are excluded,
 * because a rolling restart is how some settings are changed.
 */
export const SERVER_CHECKS: readonly Check[] = [
  ...AVAILABILITY_CHECKS,
  findStalledReplication,
  findUnreachableReplicas,
  findLaggingReplicas,
  findJoiningReplicas,
  findSilentPrimaryNameServers,
  findFailedChecks,
]
