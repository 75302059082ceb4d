/** The queues of the topics, which grow while consumers may be absent. */
import type { Broker } from '../cluster.ts'

export interface Routes {
  /** The broker groups that have the topics. */
  brokers: readonly Broker[]
  /** Of each topic on each of them. */
  queueCount: number
}
