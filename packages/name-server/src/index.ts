/** A RocketMQ name server: routes, cluster table and KV configuration. */
export { liveSchema, type NameServerSettings, startSchema } from './config.ts'
export { knownBrokerAddresses } from './known-brokers.ts'
export { type Log, silentLog } from './log.ts'
export { type NameServerOptions, type RunningNameServer, runNameServer } from './server.ts'
