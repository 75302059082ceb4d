/**
 * Admin requests that add a broker group to the process or remove one. Only the program that
 * started the process can execute them.
 */
export type BrokerGroupChange =
  | { readonly kind: 'add'; readonly configPath: string }
  | {
      readonly kind: 'remove'
      readonly clusterName: string
      readonly brokerName: string
      /**
       * In RocketMQ's numbering: 0 for `n0`, or any id that a name server lists for this replica.
       */
      readonly brokerId: number
    }

/** A response code of the protocol. */
export interface BrokerGroupChanged {
  readonly code: number
  readonly remark?: string
}

export type ChangeBrokerGroups = (change: BrokerGroupChange) => Promise<BrokerGroupChanged>
