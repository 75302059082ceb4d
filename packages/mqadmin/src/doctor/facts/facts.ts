/** The cluster state that `mqadmin doctor` checks, and its findings. */

import type { ReplicaView } from '@ringledger/engine/membership-steps'
import type { BrokerStatus, DerivedReport, UncheckedTransactions } from '@ringledger/protocol'
import type { Fact } from '../../client/fact.ts'
import type { Account, BlockedReport, SubscriptionVariant } from '../../queries/consumer-groups.ts'
import type { Joining } from '../../queries/joining-replicas.ts'
import type { KnownBrokers } from '../../queries/known-brokers.ts'
import type { Broker } from '../../queries/queries.ts'
import type { BrokerUsage } from '../../queries/quota-usage.ts'
import { replicaName } from '../../queries/replica-names.ts'
import type { GroupsOfTopics } from '../../queries/topic-consumer-groups.ts'
import type { Topic } from '../../scaling/tables.ts'
import type { FindingKind } from './kinds.ts'

export interface Scope {
  readonly clusterName?: string | undefined
  /** Absent: all broker groups. */
  readonly brokerNames?: readonly string[] | undefined
  /** Asks only the replicas at these client addresses. The facts then have no name servers. */
  readonly addresses?: readonly string[] | undefined
  /** The broker names that must exist. */
  readonly expect?: readonly string[] | undefined
}

/** Settings or attributes by name. */
export type Values = Readonly<Record<string, string>>

export interface ReplicaLocation {
  readonly broker: string
  /** 0: the leader, whether it is registered or not; NOT_LISTED: no name server has it now. */
  readonly id: number
  readonly address: string
  /** `dLegerSelfId`, as far as it is known. */
  readonly selfId?: string | undefined
  readonly siteName?: string | undefined
  /** Of its Raft group, as far as it is known. */
  readonly groupId?: string | undefined
}

export interface NodeFacts extends ReplicaLocation {
  /** Set if the replica has not started: its new broker group is waiting for these replicas. */
  readonly waitsFor?: string | undefined
  /** The latest sample. */
  readonly status: Fact<BrokerStatus>
  /** The first sample, if a second was taken. */
  readonly earlier?: BrokerStatus | undefined
  readonly config: Fact<Values>
  /** The local time of its response. */
  readonly askedAtMs: number
  readonly certificateEndsAtMs?: number | undefined
  /** Of a leader: the replicas that are being added, by `dLegerSelfId`. */
  readonly joining?: ReadonlyMap<string, Joining> | undefined
  /** Of a leader: its view of the replicas at the second sample, and at the first. */
  readonly progress?: readonly ReplicaView[] | undefined
  readonly earlierProgress?: readonly ReplicaView[] | undefined
}

export interface ConsumerGroupFacts {
  readonly broker: string
  readonly group: string
  readonly waiting: number
  /** The second sample of the backlog. */
  readonly waitingLater: number
  /** The age of the oldest unconsumed message; undefined if it cannot be read. */
  readonly oldestMs?: number | undefined
  /** The number of its consumers. */
  readonly members: Fact<number>
  /** Its workers hold no connection, and `oldestMs` leaves out the messages that they process. */
  readonly isSqsQueue?: true
  /** Only of an ordered consumer group. */
  readonly blocked?: BlockedReport
  /** Only with `message.model=broadcasting`. */
  readonly readers?: DerivedReport['readers']
}

export interface MissedFacts {
  readonly broker: string
  readonly group: string
  readonly expired: number
  readonly skipped: number
  readonly isUpperBound: boolean
}

export interface GroupAddressFailure {
  readonly broker: string
  readonly address: string
  readonly cause: string
  /** A broker responds there, but not one of this broker group. */
  readonly isForeign?: boolean
  /** False for the address of another site than the leader's. */
  readonly isRouted: boolean
}

/** A running replica that the relay at a group address cannot use, or all name servers. */
export type RelayGap = { readonly broker: string; readonly relay: string } & (
  | { readonly state: 'unreachable' | 'unsupported'; readonly address: string }
  | { readonly state: 'noNameServer'; readonly problem: string }
)

/** Something that could not be checked on one server. */
export interface Unchecked {
  readonly subject: string
  readonly address: string
  readonly reason: string
  /** A healthy server would have answered. */
  readonly isFailure: boolean
}

export type Fields = Readonly<Record<string, unknown>>

/** The tables of one broker group. One that cannot be read is undefined. */
export interface Metadata extends Broker {
  /** Of the leader. */
  readonly address: string
  readonly config: Values
  readonly topics: ReadonlyMap<string, Topic> | undefined
  readonly groups: ReadonlyMap<string, Fields> | undefined
  readonly readers: GroupsOfTopics | undefined
  readonly users: ReadonlyMap<string, Fields> | undefined
  /** By user: the entries of all its policies. */
  readonly acls: ReadonlyMap<string, readonly Fields[]> | undefined
  readonly quotas: ReadonlyMap<string, Values> | undefined
}

export interface ClusterFacts {
  readonly nameServers: readonly {
    readonly address: string
    /** Undefined if it does not respond. */
    readonly brokers: readonly Broker[] | undefined
    /** The group ids of running replicas that it rejects as superseded. */
    readonly superseded?: readonly string[]
    /** For `parseLimitUsages`. */
    readonly limits?: string | undefined
    readonly certificateEndsAtMs?: number | undefined
  }[]
  /** The name servers' records, including broker groups that are down. */
  readonly known: KnownBrokers
  /** The broker names from `--expect`. */
  readonly expected: readonly string[]
  /** The registered replicas, and those of which name servers have only a record. */
  readonly nodes: readonly NodeFacts[]
  /** Not in `nodes`, because other advice would harm: fenced replicas, and those of a split brain. */
  readonly fenced?: readonly ReplicaLocation[]
  readonly split?: readonly NodeFacts[]
  /** The group addresses that failed in both samples. */
  readonly groupAddresses?: readonly GroupAddressFailure[]
  /** Of the others. A relay or a load balancer may terminate TLS with a certificate of its own. */
  readonly groupCertificates?: readonly {
    readonly address: string
    readonly certificateEndsAtMs: number | undefined
  }[]
  readonly relayGaps?: readonly RelayGap[]
  readonly unchecked?: readonly Unchecked[]
  /** The time between the two samples. */
  readonly lookMs: number
  readonly groups: readonly ConsumerGroupFacts[]
  /** By consumer group. */
  readonly mixed?: ReadonlyMap<string, readonly SubscriptionVariant[]>
  /** Of the consumer groups with stranded, newly expired or soon expiring messages. */
  readonly accounts?: readonly (Account & { readonly group: string; readonly consumers: number })[]
  /** The totals of expired and skipped messages, the largest first. */
  readonly missed?: readonly MissedFacts[]
  /** For each cluster with several broker groups: their tables. */
  readonly metadata?: readonly (readonly Metadata[])[]
  /** Topics with unconsumed messages that a running consumer group does not subscribe to. */
  readonly unsubscribed?: readonly (Account & { readonly group: string })[]
  /** Whom a quota has just delayed or rejected. */
  readonly throttled?: readonly BrokerUsage[]
  readonly oldKeys?: readonly OldKey[]
  readonly abandoned?: readonly AbandonedFacts[]
  readonly withoutProducer?: readonly WithoutProducerFacts[]
  readonly deadLetters: readonly {
    readonly group: string
    readonly messages: number
    readonly isOrdered?: boolean
  }[]
}

/** A name server accepts a secret key that the brokers do not. */
export interface OldKey {
  readonly address: string
  /** Undefined: the user who runs the command. */
  readonly username: string | undefined
}

/** The abandoned transactions of one topic on one broker group. */
export interface AbandonedFacts {
  readonly broker: string
  /** Of the leader. */
  readonly address: string
  readonly topic: string
  readonly messages: number
  readonly isExact: boolean
}

export interface WithoutProducerFacts extends UncheckedTransactions {
  readonly broker: string
  /** Of the leader. */
  readonly address: string
}

export interface Finding {
  /** A stable identifier for scripts. */
  readonly kind: FindingKind
  readonly problem: string
  readonly advice: string
  /** Of a finding about replicas: their broker group, and their ids. */
  readonly broker?: string
  readonly replicas?: readonly string[]
  /** Of degraded replicas, limits and rejections: a stable identifier too, such as `slow_disk`. */
  readonly cause?: string
  /** The topic or consumer group to which the console links. */
  readonly topic?: string
  readonly group?: string
  /** A missing broker group, which may have been removed on purpose. */
  readonly missing?: string
  /** Of `logKept`: the numbers and the command, for scripts and for the console's translation. */
  readonly kept?: {
    readonly keptBytes: number
    readonly command: string
    readonly diskFullInMs?: number
  }
}

export type Check = (facts: ClusterFacts) => Finding[]

/** The replicas of each broker group. */
export function byBroker<Node extends ReplicaLocation>(
  nodes: readonly Node[],
): Map<string, Node[]> {
  return Map.groupBy(nodes, ({ broker }) => broker)
}

/** `broker-a n1 (10.0.0.12)`. */
export function nameOf({ broker, selfId, address }: NodeFacts): string {
  return `${broker} ${replicaName(selfId, address)}`
}
