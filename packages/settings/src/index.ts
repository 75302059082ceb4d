/** The settings schema, for programs that need no other part of the broker. */
export {
  type AccessSettings,
  acceptedCredentials,
  accessOf,
  alternateProblem,
  SignerSchema,
  usersIn,
} from './access-keys.ts'
export { type BrokerKeys, brokerSchema } from './broker-keys.ts'
export { findConflicts } from './conflicts.ts'
export { groupListenPortOf, routesListReplicas } from './group-address.ts'
export {
  defaultMetricsHost,
  type MetricsSettings,
  metricsOf,
  type PushSettings,
} from './metrics-keys.ts'
export {
  type AclPaths,
  countReplicas,
  type FileBudgetShared,
  followerBrokerId,
  hasAuthentication,
  hasLightQueues,
  isAlone,
  isPlain,
  isWitness,
  type NodeSettings,
  waitingToJoin,
} from './node-settings.ts'
export { hasBackup, objectStoreOf, parseBucketUrl } from './object-store-keys.ts'
export { dataReplicas, formatPeers, type PeerAddress, parsePeers, withWitnesses } from './peers.ts'
export { keepsUnconsumed } from './retention-keys.ts'
export { checkNodeId } from './value-checks.ts'
