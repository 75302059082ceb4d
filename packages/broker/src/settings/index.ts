/** The table of settings, for programs that need nothing else of a broker. */
export { accessOf, SignerSchema, usersIn } from './access-keys.ts'
export { type BrokerKeys, brokerSchema } from './broker-keys.ts'
export { findConflicts } from './conflicts.ts'
export { groupListenPortOf } from './group-address.ts'
export { defaultMetricsHost, metricsOf } from './metrics-keys.ts'
export { formatPeers, parsePeers } from './peers.ts'
