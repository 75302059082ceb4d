/** What `mqadmin doctor` knows of a cluster when it looks for problems. */
import type { KnownBrokers } from '../known-brokers.ts'
import type { Broker } from '../queries.ts'
import { replicaName } from '../replica-names.ts'

/** Values by name, as brokers give them. */
export type Values = Readonly<Record<string, string>>

export interface NodeFacts {
  readonly broker: string
  /** 0: the leader; NOT_LISTED: no name server has it now. */
  readonly id: number
  readonly address: string
  /** `dLegerSelfId`, as far as it is known. */
  readonly selfId?: string | undefined
  /** It has not started: its new group waits for these members. */
  readonly waitsFor?: string | undefined
  /** Undefined: it does not answer. */
  readonly runtime: Values | undefined
  readonly config: Values | undefined
  /** Time on this machine when it answered. */
  readonly askedAtMs: number
  readonly certificateEndsAtMs?: number | undefined
  /** The runtime figures a moment later; undefined: they were not needed. */
  readonly later?: Values | undefined
}

export interface BrokerGroupFacts {
  readonly broker: string
  readonly group: string
  readonly waiting: number
  /** A moment later. */
  readonly waitingLater: number
  /** For how long the oldest one waits; undefined: it cannot be read. */
  readonly oldestMs?: number | undefined
  readonly members: number
}

export interface ClusterFacts {
  readonly nameServers: readonly {
    readonly address: string
    /** Undefined: it does not answer. */
    readonly brokers: readonly Broker[] | undefined
    readonly certificateEndsAtMs?: number | undefined
  }[]
  /** What name servers remember, also of groups that are gone. */
  readonly known: KnownBrokers
  /** Names of brokers that the operator wants to be there. */
  readonly expected: readonly string[]
  /** Those that name servers list, and those that they remember. */
  readonly nodes: readonly NodeFacts[]
  /** Time between the two looks. */
  readonly lookMs: number
  readonly groups: readonly BrokerGroupFacts[]
  readonly deadLetters: readonly { readonly group: string; readonly messages: number }[]
}

export interface Finding {
  /** The same for each finding of one kind, for programs. */
  readonly kind: string
  readonly problem: string
  readonly advice: string
  /** Where the console shows more: the messages of a topic, or a consumer group. */
  readonly topic?: string
  readonly group?: string
  /** A broker that is missed, and may have been removed on purpose. */
  readonly missing?: string
}

/** The nodes of each broker name. */
export function byBroker(nodes: readonly NodeFacts[]): Map<string, NodeFacts[]> {
  return Map.groupBy(nodes, ({ broker }) => broker)
}

/** `broker-a n1 (10.0.0.12)`. */
export function nameOf({ broker, selfId, address }: NodeFacts): string {
  return `${broker} ${replicaName(selfId, address)}`
}

export function durationText(seconds: number): string {
  if (seconds < 90) return `${Math.max(1, Math.round(seconds))} s`
  if (seconds < 5_400) return `${Math.round(seconds / 60)} min`
  if (seconds < 172_800) return amount(Math.round(seconds / 3_600), 'hour', 'hours')
  return amount(Math.round(seconds / 86_400), 'day', 'days')
}

export function numberText(value: number): string {
  return Math.round(value).toLocaleString('en-US')
}

export function amount(count: number, one: string, many: string): string {
  return count === 1 ? `1 ${one}` : `${numberText(count)} ${many}`
}
