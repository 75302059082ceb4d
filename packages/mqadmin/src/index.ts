/** The admin client and its queries. Commands have their own entry points, to load on demand. */
export {
  Admin,
  type AdminOptions,
  type AdminRequest,
  DEFAULT_NAME_SERVER,
  type NameServers,
  nameServersFrom,
} from './client/admin.ts'
export type { AdminCommand, OptionSpec } from './client/command.ts'
export { credentialsFrom, tlsFrom } from './client/credentials.ts'
export {
  AdminError,
  AlreadyExistsError,
  isTemporary,
  NotFoundError,
  RejectedError,
  UsageError,
} from './client/errors.ts'
export { updateSubGroup } from './commands/consumers/consumer-group-change.ts'
export { deleteRoutes, updateTopic } from './commands/topics/topic-change.ts'
export { knownBrokers, promptlyKnownBrokers } from './queries/known-brokers.ts'
export { messageFilter } from './queries/message-filter.ts'
export {
  type Broker,
  clusterBrokers,
  findRoute,
  listedBrokers,
  readBrokers,
  routesAtEach,
} from './queries/queries.ts'
export { statusAt } from './queries/replica-states.ts'
export { tailStep } from './queries/topic-tail.ts'
