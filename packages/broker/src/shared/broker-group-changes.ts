/**
 * Requests of administrators that concern the process, in which several groups may run. Only the
 * program that started it can carry them out.
 */
export type BrokerGroupChange =
  | { readonly kind: 'add'; readonly configPath: string }
  | {
      readonly kind: 'remove'
      readonly clusterName: string
      readonly brokerName: string
      /** As RocketMQ counts: 0 for `n0`, or any that a name server shows for this member. */
      readonly brokerId: number
    }

/** A response code of the protocol. */
export interface BrokerGroupChanged {
  readonly code: number
  readonly remark?: string
}

export type ChangeBrokerGroups = (change: BrokerGroupChange) => Promise<BrokerGroupChanged>
