/** The RocketMQ broker: one complete replica of a broker group, started from a main thread. */

export {
  type BrokerLog,
  type BrokerStatus,
  type RunningBroker,
  startBroker,
} from './process/start-broker.ts'
export type {
  BrokerGroupChange,
  BrokerGroupChanged,
  ChangeBrokerGroups,
} from './shared/broker-group-changes.ts'
export type { TellProgress, TellProgress as TellWork } from './shared/start-progress.ts'
