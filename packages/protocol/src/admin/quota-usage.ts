/** The bodies of GET_QUOTAS and GET_THROUGHPUT_HISTORY, which only RingLedger has. */

/** What a quota can do to a request, the worst first. */
export const QUOTA_OUTCOMES = ['dropped', 'rejected', 'delayed'] as const
export type QuotaOutcome = (typeof QUOTA_OUTCOMES)[number]

/** What one topic, consumer group or user sends or receives on one replica. Rates are per second. */
export interface QuotaUsage {
  readonly kind: 'topic' | 'consumerGroup' | 'user'
  readonly name: string
  readonly direction: 'send' | 'receive'
  /** Absent: no limit. */
  readonly messageLimit?: number
  readonly byteLimit?: number
  /** During the last 10 to 20 s. */
  readonly messageRate: number
  readonly byteRate: number
  /** The highest rates over 10 s. They are kept for an hour. */
  readonly peakMessageRate: number
  readonly peakByteRate: number
  /** Requests since the replica started. `dropped` counts one-way sends. */
  readonly delayed: number
  readonly rejected: number
  readonly dropped: number
  /** The worst that has happened to a request during the last 10 to 20 s. */
  readonly throttling?: QuotaOutcome
}

export interface QuotaReport {
  readonly rows: readonly QuotaUsage[]
  /** The attributes of the default quota for users. */
  readonly userDefault: Readonly<Record<string, string>>
  /** The attributes of each user that has any. */
  readonly userQuotas: Readonly<Record<string, Readonly<Record<string, string>>>>
}

/** A replica's last hour, oldest first. The latency is the p99 of sends in the minute before. */
export type ThroughputSample = readonly [
  wallMs: number,
  inPerSecond: number,
  outPerSecond: number,
  sendP99Ms: number,
  /** Only a leader counts sends. */
  wasLeader?: boolean,
]
