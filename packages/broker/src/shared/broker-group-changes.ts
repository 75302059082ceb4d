/**
 * Admin requests that add a broker group to the process, remove one or restart one. Only the
 * program that started the process can execute them.
 */
import type { PeerAddress } from '@ringledger/settings'

/** The replica that received the request restarts in a broker group that supersedes its own. */
export interface Promotion {
  readonly kind: 'promote'
  /** The committed group id that the operator saw; empty after an unfinished promotion. */
  readonly groupId: string
  readonly voters: readonly PeerAddress[]
}

export type BrokerGroupChange =
  | Promotion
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
